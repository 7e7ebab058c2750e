public import RecordFormat

/// What a node knows about damage to its files: what remains, what was repaired, and how far the scrubber is.
public struct IntegrityStatus: Sendable {
    /// Records that a replica of this node should have and cannot read.
    public struct Damage: Sendable, Equatable {
        public let partition: TopicPartition
        /// Empty if all records are intact, and only an index waits to be rebuilt.
        public let offsets: Range<Offset>
        public let path: String
        public let reason: String
        /// Why the last attempt to repair it has failed; nil during the first attempts.
        public let obstacle: String?
    }

    /// A file that was damaged and is whole again.
    public struct Repair: Sendable, Equatable {
        /// Milliseconds since the Unix epoch.
        public let timeMilliseconds: Int64
        public let path: String
        /// What was wrong.
        public let reason: String
    }

    /// The progress of the scrubber.
    public struct Scrub: Sendable, Equatable {
        /// Whether a pass is under way. The two byte counts belong to that pass, or else to the last one.
        public var isRunning = false
        public var verifiedByteCount: Int64 = 0
        public var totalByteCount: Int64 = 0
        /// When the last complete pass ended, in milliseconds since the Unix epoch; survives a restart.
        public var finishedMilliseconds: Int64?
    }

    /// The damage that remains, ordered by partition and offset.
    public var damage: [Damage] = []
    /// The latest repairs since the node started, oldest first.
    public var recentRepairs: [Repair] = []
    public var scrub = Scrub()

    /// The damaged files that were found, and those that were repaired, since the node started.
    public var foundCount = 0
    public var repairedCount = 0
    /// The bytes that repairs have fetched from replicas and the bucket since the node started.
    public var copiedByteCount: Int64 = 0
    /// The offsets that an operator has given up since the node started.
    public var givenUpOffsetCount: Int64 = 0
    /// The bytes that the scrubber has read since the node started.
    public var scrubbedByteCount: Int64 = 0
}
