import Base
import DMQClient
import RecordFormat

/// The latencies and deliveries of a run, second by second. A short stall hardly moves the percentiles of a
/// whole run, but shows in its worst second.
final class TrafficTimeline: ClientObserver {
    private struct State {
        /// In nanoseconds of the monotonic clock; nothing earlier is counted.
        var start = UInt64.max
        /// By the second in which a record was due.
        var latencies: [LatencyHistogram]
        /// By the second in which a record was acknowledged.
        var recordCounts: [Int]
        var batchCount = 0
    }

    /// A second, or the whole of a shorter run.
    private let periodNanoseconds: UInt64
    private let empty: State
    private let state: Locked<State>
    private let clock: any TimeSource

    init(durationNanoseconds: UInt64, clock: any TimeSource) {
        periodNanoseconds = max(1, min(durationNanoseconds, 1_000_000_000))
        let count = max(1, Int(durationNanoseconds / periodNanoseconds))
        empty = State(
            latencies: Array(repeating: LatencyHistogram(), count: count),
            recordCounts: Array(repeating: 0, count: count))
        state = Locked(empty)
        self.clock = clock
    }

    func restart(at now: UInt64) {
        state.withLock { state in
            state = empty
            state.start = now
        }
    }

    /// Records of an incomplete last second count for the second before it.
    func record(_ latency: UInt64, due: UInt64) {
        state.withLock { state in
            guard let second = second(of: due, state) else { return }
            state.latencies[min(second, state.latencies.count - 1)].record(latency)
        }
    }

    func recordsDelivered(
        to partition: TopicPartition, count: Int, byteCount: Int, nanoseconds: UInt64, error: ClientError?
    ) {
        let now = clock.monotonicNanoseconds()
        state.withLock { state in
            guard error == nil, let second = second(of: now, state) else { return }
            state.batchCount += 1
            if second < state.recordCounts.count { state.recordCounts[second] += count }
        }
    }

    private func second(of moment: UInt64, _ state: State) -> Int? {
        moment < state.start ? nil : Int((moment - state.start) / periodNanoseconds)
    }

    /// Acknowledged batches.
    var batchCount: Int { state.withLock { $0.batchCount } }

    /// The highest p99 of any second, in nanoseconds.
    var worstLatency: UInt64 { state.withLock { $0.latencies.map { $0.percentile(99) }.max() ?? 0 } }

    /// The records that were acknowledged in the slowest second.
    var worstRecordsPerSecond: Double {
        Double(state.withLock { $0.recordCounts.min() ?? 0 }) * 1e9 / Double(periodNanoseconds)
    }
}
