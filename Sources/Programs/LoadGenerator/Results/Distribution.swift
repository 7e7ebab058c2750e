import Base

/// The used buckets of a `LatencyHistogram`, in nanoseconds. They take little room, and merge without loss.
struct Distribution: Sendable {
    var buckets: [LatencyHistogram.Bucket] = []

    var isEmpty: Bool { buckets.isEmpty }

    var histogram: LatencyHistogram { [self].histogram }
}

extension Distribution {
    init(_ histogram: LatencyHistogram) { buckets = histogram.buckets }

    mutating func merge(_ other: Distribution) {
        if other.isEmpty { return }
        self = isEmpty ? other : Distribution([self, other].histogram)
    }
}

extension [Distribution] {
    /// All of them together.
    var histogram: LatencyHistogram {
        var all = LatencyHistogram()
        for distribution in self {
            for bucket in distribution.buckets { all.record(bucket.value, times: bucket.count) }
        }
        return all
    }
}
