import Base
import DMQClient
import RecordFormat
import SystemIO

/// What the clients of one thread have measured.
final class Tally: Sendable {
    let written = Locked(FlowMeter())
    let read = Locked(FlowMeter())
    private let others = Locked(Counts())
    private let error = Locked<String?>(nil)

    func add(_ number: Int, to name: Counts.Name) {
        if number != 0 { others.withLock { $0[name] += number } }
    }

    func add(_ number: Int, to name: Counts.Name, because cause: some Error) {
        add(number, to: name)
        error.withLock { if $0 == nil { $0 = "\(cause)" } }
    }

    func takeFirstError() -> String? { error.withLock { $0.take() } }

    /// Since the run began.
    var counts: Counts {
        var counts = others.withLock { $0 }
        counts[.written] = written.withLock { $0.totalRecordCount }
        counts[.read] = read.withLock { $0.totalRecordCount }
        return counts
    }
}

/// Counts records batch by batch, when the brokers have answered.
struct TallyObserver: ClientObserver {
    let tally: Tally
    let recordByteCount: Double
    /// Such records count when they are committed.
    let isTransactional: Bool

    func recordsDelivered(
        to partition: TopicPartition, count: Int, byteCount: Int, nanoseconds: UInt64, error: ClientError?
    ) {
        if error == nil { tally.written.withLock { $0.countBatch(byteCount: byteCount) } }
        if !isTransactional { recordsEnded(count, error: error) }
    }

    func recordsEnded(_ count: Int, error: (any Error)?) {
        if let error { return tally.add(count, to: .failed, because: error) }
        let (byteCount, now) = (
            Int((Double(count) * recordByteCount).rounded()), SystemClock().monotonicNanoseconds()
        )
        tally.written.withLock { $0.count(count, byteCount: byteCount, at: now) }
    }

    func assignmentChanged(inGroup group: String, _ change: Rebalance) {
        // The first assignment is no rebalance. Every later one takes partitions from a member.
        if case .assigned = change { return }
        tally.add(1, to: .rebalances)
    }
}
