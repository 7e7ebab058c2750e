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
        private let isOrdered: Bool
        /// On the run's clock.
        private let now: UInt64
        fileprivate var ledger: PartitionLedger
        fileprivate var latencies: [UInt64] = []
        fileprivate var (recordCount, byteCount) = (0, 0)
        fileprivate var (repeatedCount, reorderedCount, redeliveredCount, foreignCount) = (0, 0, 0, 0)

        fileprivate init(_ subscription: Subscription, _ ledger: PartitionLedger, now: UInt64) {
            (runID, stampSize, isOrdered) = (
                subscription.run.id, subscription.stampSize, subscription.isOrdered
            )
            (self.ledger, self.now) = (ledger, now)
        }

        /// - Parameter deliveryCount: of a record from a queue.
        mutating func take(_ record: borrowing RecordView, deliveryCount: Int = 1) {
            if stampSize != .none {
                guard let value = record.value, let stamp = Stamp(value, stampSize, runID: runID) else {
                    foreignCount += 1
                    return
                }
                let wasDelivered = isOrdered ? record.offset.rawValue < ledger.nextOffset : deliveryCount > 1
                ledger.nextOffset = max(ledger.nextOffset, record.offset.rawValue &+ 1)
                switch arrival(of: stamp, wasDelivered: wasDelivered) {
                case .repeated:
                    if wasDelivered { redeliveredCount += 1 } else { repeatedCount += 1 }
                    return
                case .reordered: if isOrdered && !wasDelivered { reorderedCount += 1 }
                case .inOrder: break
                }
                latencies.append(stamp.age(at: now))
            }
            recordCount += 1
            byteCount += (record.key?.byteCount ?? 0) + (record.value?.byteCount ?? 0)
        }

        private mutating func arrival(of stamp: Stamp, wasDelivered: Bool) -> PartitionLedger.Arrival {
            if stampSize == .full { return ledger.note(producer: stamp.producer, sequence: stamp.sequence) }
            return wasDelivered ? .repeated : .inOrder
        }
    }

    let run: RunState
    private let stampSize: Stamp.Size
    /// A queue promises no order.
    private let isOrdered: Bool
    private let ledgers: [Locked<PartitionLedger>]

    init(_ run: RunState, partitionCount: Int) {
        (self.run, stampSize, isOrdered) = (run, run.workload.stampSize, run.workload.reading != .queue)
        ledgers = (0..<partitionCount).map { _ in Locked(PartitionLedger()) }
    }

    /// - Parameter read: passes the records to the delivery.
    func receive(
        from partition: TopicPartition, _ tally: Tally, _ read: (inout Delivery) throws -> Void
    ) throws {
        guard ledgers.indices.contains(Int(partition.partition)) else {
            throw LoadError.cluster("partition \(partition) was added during the run")
        }
        let now = SystemClock().monotonicNanoseconds()
        let shared = run.clock.withLock { $0.shared(now) }
        let delivery = try ledgers[Int(partition.partition)].withLock { ledger in
            // The ledger is moved, so that its tables are not copied.
            var delivery = Delivery(self, exchange(&ledger, with: PartitionLedger()), now: shared)
            defer { ledger = delivery.ledger }
            try read(&delivery)
            return delivery
        }
        tally.add(delivery.repeatedCount, to: .repeated)
        tally.add(delivery.reorderedCount, to: .reordered)
        tally.add(delivery.redeliveredCount, to: .redelivered)
        tally.add(delivery.foreignCount, to: .foreign)
        if delivery.recordCount == 0 { return }
        tally.read.withLock { meter in
            meter.count(delivery.recordCount, byteCount: delivery.byteCount, at: now)
            for latency in delivery.latencies { meter.time(latency, at: now) }
        }
    }
}
