internal import RecordFormat

/// Finds out that a consumer does not go to its preferred replica, and would never get records. It may not
/// reach that broker, and aiokafka and kafka-go ignore the field unless they have named a rack themselves.
struct RedirectWatch {
    /// A consumer may well come back once or twice, for instance when its metadata lack the follower.
    private static let attemptLimit = 3
    private static let pauseNanoseconds: UInt64 = 60_000_000_000
    /// Every consumer asks the leader again after five minutes, at the same offset if the partition is idle.
    private static let memoryNanoseconds: UInt64 = 120_000_000_000
    /// Bounds the memory of a connection. A response adds at most one partition.
    private static let partitionLimit = 1_024

    private var attempts: [TopicPartition: (offset: Offset, count: Int, time: UInt64)] = [:]
    private var pauseEnd: UInt64 = 0

    /// Whether the leader serves the consumer itself for now.
    func isPaused(now: UInt64) -> Bool { now < pauseEnd }

    /// A response sends the consumer elsewhere for the records from `offset` on.
    mutating func note(_ partition: TopicPartition, at offset: Offset, now: UInt64) {
        var count = 1
        if let last = attempts[partition], last.offset == offset, now < last.time + Self.memoryNanoseconds {
            count += last.count
        }
        attempts[partition] = (offset, count, now)
        if count == Self.attemptLimit { pauseEnd = now + Self.pauseNanoseconds }
        if count == Self.attemptLimit || attempts.count > Self.partitionLimit { attempts = [:] }
    }
}
