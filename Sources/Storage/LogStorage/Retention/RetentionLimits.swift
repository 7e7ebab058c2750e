internal import Base
public import RecordFormat

/// The age and the size at which the oldest segments are deleted. Negative numbers stand for no limit.
public struct RetentionLimits: Sendable, Equatable {
    public var milliseconds: Int64
    public var byteCount: Int64

    public init(milliseconds: Int64 = -1, byteCount: Int64 = -1) {
        self.milliseconds = milliseconds
        self.byteCount = byteCount
    }

    /// Whether the oldest segment has to go.
    /// - Parameter laterByteCount: the size of the segments after it.
    public func deletes(newestMilliseconds: Int64, laterByteCount: Int64, now: Timestamp) -> Bool {
        let age = now.rawValue.subtractingSaturated(newestMilliseconds)
        return (milliseconds >= 0 && age > milliseconds) || (byteCount >= 0 && laterByteCount >= byteCount)
    }
}

extension LogConfiguration {
    /// The limits of the partition, over both tiers.
    public var retention: RetentionLimits {
        guard cleanupPolicy.contains(.delete) else { return RetentionLimits() }
        return RetentionLimits(milliseconds: retentionMilliseconds, byteCount: retentionByteCount)
    }

    /// The limits of the segments on this disk.
    var localRetention: RetentionLimits { remoteTier?.localRetention ?? retention }
}
