import Base

/// Builds a `Flow` from events in the order of their times, which are nanoseconds of the monotonic clock.
package struct FlowMeter: Sendable {
    private var start: UInt64
    private var finished: Flow
    /// The current interval, whose latencies are in `latencies`.
    private var point = Flow.Point()
    private var latencies = LatencyHistogram()
    private var interval: Range<UInt64>
    private var last: UInt64
    /// Since the meter was made, also before a restart.
    private(set) var totalRecordCount = 0

    package init(start: UInt64 = 0, intervalNanoseconds: UInt64 = 1_000_000_000) {
        (self.start, last) = (start, start)
        finished = Flow(intervalNanoseconds: intervalNanoseconds)
        interval = start..<start + intervalNanoseconds
    }

    mutating func restart(at start: UInt64, intervalNanoseconds: UInt64) {
        let total = totalRecordCount
        self = FlowMeter(start: start, intervalNanoseconds: intervalNanoseconds)
        totalRecordCount = total
    }

    mutating func count(_ recordCount: Int, byteCount: Int, at now: UInt64) {
        advance(to: now)
        point.recordCount += recordCount
        point.byteCount += byteCount
        totalRecordCount += recordCount
    }

    mutating func countBatch(byteCount: Int) {
        finished.batchCount += 1
        finished.batchByteCount += byteCount
    }

    package mutating func time(_ latency: UInt64, at now: UInt64) {
        advance(to: now)
        latencies.record(latency)
    }

    private mutating func advance(to now: UInt64) {
        last = max(last, now)
        if now < interval.upperBound { return }
        finished = flow
        point = Flow.Point()
        latencies.removeAll()
        let length = finished.intervalNanoseconds
        let begin = start + (now - start) / length * length
        interval = begin..<begin + length
    }

    /// The latencies of the last interval that has ended.
    var recentLatency: Distribution { finished.points.last?.latency ?? Distribution() }

    package var flow: Flow {
        var (flow, point) = (finished, point)
        point.latency = Distribution(latencies)
        if point.recordCount > 0 || !point.latency.isEmpty {
            flow.add(point, at: interval.lowerBound - start)
        }
        flow.nanoseconds = last - start
        return flow
    }
}
