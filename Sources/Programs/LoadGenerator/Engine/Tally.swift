import Base
import DMQClient
internal import KafkaProtocol
import RecordFormat
import SystemIO

/// What the clients of one thread have measured.
final class Tally: Sendable {
    let written = Locked(FlowMeter())
    let read = Locked(FlowMeter())
    private let others = Locked(Counts())
    private let error = Locked<String?>(nil)
    /// On the monotonic clock.
    private let throttleEnd = Locked<UInt64>(0)

    func add(_ number: Int, to name: Counts.Name) {
        if number != 0 { others.withLock { $0[name] += number } }
    }

    func add(_ number: Int, to name: Counts.Name, because cause: some Error) {
        add(number, to: name)
        error.withLock { if $0 == nil { $0 = "\(cause)" } }
    }

    func throttleConsumers(milliseconds: Int64) {
        let end = SystemClock().monotonicNanoseconds().adding(milliseconds: milliseconds)
        throttleEnd.withLock { $0 = max($0, end) }
    }

    func takeFirstError() -> String? { error.withLock { $0.take() } }

    /// Since the run began.
    var counts: Counts {
        var counts = others.withLock { $0 }
        counts[.written] = written.withLock { $0.totalRecordCount }
        counts[.read] = read.withLock { $0.totalRecordCount }
        counts[.throttledConsumers] =
            throttleEnd.withLock { $0 } > SystemClock().monotonicNanoseconds() ? 1 : 0
        return counts
    }
}

/// Counts records batch by batch, when the brokers have answered.
struct TallyObserver: ClientObserver {
    /// Consumers count as throttled for so long after a pause, since the next one usually follows. Kafka
    /// leaves the records of a queue's throttled fetch locked.
    private static let echoMilliseconds: (group: Int64, queue: Int64) = (5_000, 40_000)

    let tally: Tally
    let recordByteCount: Double
    /// Such records count when they are committed.
    let isTransactional: Bool
    /// Nil for a consumer.
    let budget: RecordBudget?

    func requestThrottled(_ api: APIKey, broker: String, milliseconds: Int64) {
        tally.add(1, to: .throttledRequests)
        guard budget == nil else { return }
        let echo = api == .shareFetch ? Self.echoMilliseconds.queue : Self.echoMilliseconds.group
        tally.throttleConsumers(milliseconds: milliseconds + echo)
    }

    func recordsDelivered(
        to partition: TopicPartition, count: Int, byteCount: Int, nanoseconds: UInt64, error: ClientError?
    ) {
        budget?.giveBack(count)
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
