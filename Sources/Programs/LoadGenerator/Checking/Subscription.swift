import Base
import DMQClient
import RecordFormat
import SystemIO

/// Checks and counts the records that the consumers of one subscription get on this machine.
final class Subscription: Sendable {
    /// The records of one fetch from one partition.
    struct Delivery {
        private let runID: UInt64
        private let stampSize: Stamp.Size
        /// On the run's clock.
        private let now: UInt64
        /// Whether only the offsets of its records become known, and not those between them.
        private let hasHoles: Bool
        fileprivate var ledger: PartitionLedger
        fileprivate var latencies: [UInt64] = []
        fileprivate var (recordCount, byteCount) = (0, 0)
        fileprivate var (repeatedCount, reorderedCount, truncatedCount) = (0, 0, 0)
        fileprivate var (redeliveredCount, foreignCount) = (0, 0)

        fileprivate init(_ subscription: Subscription, _ ledger: PartitionLedger, now: UInt64, hasHoles: Bool)
        {
            (runID, stampSize) = (subscription.run.id, subscription.stampSize)
            (self.ledger, self.now, self.hasHoles) = (ledger, now, hasHoles)
        }

        mutating func take(_ record: borrowing RecordView) {
            if stampSize != .none {
                let offset = record.offset.rawValue
                defer { if hasHoles { ledger.offsets.insert(offset..<offset.addingSaturated(1)) } }
                guard let value = record.value, let stamp = Stamp(value, stampSize, runID: runID) else {
                    foreignCount += 1
                    return
                }
                guard isNew(stamp, at: offset) else { return }
                latencies.append(stamp.age(at: now))
            }
            recordCount += 1
            byteCount += (record.key?.byteCount ?? 0) + (record.value?.byteCount ?? 0)
        }

        private mutating func isNew(_ stamp: Stamp, at offset: Int64) -> Bool {
            let arrival =
                stampSize == .full
                ? ledger.note(producer: stamp.producer, sequence: stamp.sequence, offset: offset)
                : ledger.arrival(at: offset)
            switch arrival {
            case .new: break
            case .reordered: reorderedCount += 1
            case .repeated: repeatedCount += 1
            case .redelivered: redeliveredCount += 1
            case .replacing: truncatedCount += 1
            }
            return arrival != .repeated && arrival != .redelivered
        }
    }

    let run: RunState
    private let stampSize: Stamp.Size
    private let isCompacted: Bool
    private let ledgers: [Locked<PartitionLedger>]

    init(_ run: RunState, _ cluster: ClusterFacts) {
        (self.run, stampSize, isCompacted) = (run, run.workload.stampSize, cluster.compacts)
        ledgers = (0..<cluster.partitionCount).map { _ in Locked(PartitionLedger()) }
    }

    /// For each partition, the offsets whose content it knows.
    var knownOffsets: [NumberSet] { ledgers.map { $0.withLock { $0.offsets } } }

    /// - Parameters:
    ///   - offsets: those that the fetch covers.
    ///   - hasGaps: whether no batch has some of them.
    ///   - read: passes the records to the delivery.
    func receive(
        from partition: TopicPartition, offsets: some Sequence<Range<Int64>>,
        hasGaps: @autoclosure () -> Bool,
        _ tally: Tally, _ read: (inout Delivery) throws -> Void
    ) throws {
        guard ledgers.indices.contains(Int(partition.partition)) else {
            throw LoadError.cluster("partition \(partition) was added during the run")
        }
        let now = SystemClock().monotonicNanoseconds()
        let shared = run.clock.withLock { $0.shared(now) }
        // Only compaction explains a gap. Any other one stays open, so that the audit looks at it.
        let hasHoles = stampSize != .none && !isCompacted && hasGaps()
        try ledgers[Int(partition.partition)].withLock { ledger in
            // The ledger is moved, so that its tables are not copied.
            var delivery = Delivery(
                self, exchange(&ledger, with: PartitionLedger()), now: shared, hasHoles: hasHoles)
            defer { ledger = delivery.ledger }
            try read(&delivery)
            if !hasHoles { for range in offsets { delivery.ledger.offsets.insert(range) } }
            // Under the lock, so that an audit finds no known offset whose record is not counted yet.
            count(delivery, tally, at: now)
        }
    }

    private func count(_ delivery: Delivery, _ tally: Tally, at now: UInt64) {
        tally.add(delivery.repeatedCount, to: .repeated)
        tally.add(delivery.reorderedCount, to: .reordered)
        tally.add(delivery.redeliveredCount, to: .redelivered)
        tally.add(delivery.truncatedCount, to: .truncated)
        tally.add(delivery.foreignCount, to: .foreign)
        if delivery.recordCount == 0 { return }
        tally.read.withLock { meter in
            meter.count(delivery.recordCount, byteCount: delivery.byteCount, at: now)
            for latency in delivery.latencies { meter.time(latency, at: now) }
        }
    }
}
