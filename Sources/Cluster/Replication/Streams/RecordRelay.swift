public import LogStorage
internal import RecordFormat
public import SystemIO

/// Another way for records from a leader to its in-sync followers, such as a bucket. The replication stream
/// then carries a `RecordReference` in their place.
///
/// A relay may fail at any time, because the records are still in the leader's log. It must end each task
/// well within `replica.lag.time.max.ms`, in a later turn of the lane that has given it.
public protocol RecordRelay: AnyObject {
    /// Whether the relay works. It is asked only when there are records for it.
    func checkAvailability() -> Bool

    /// Whether this broker wants the records of a leader through the relay.
    func takesRecords(from leader: Int32) -> Bool

    /// Records for the relay were fetched, because streams are switched off or no further one may open.
    func noteMissingStream(from leader: Int32)

    /// Takes the first batches of a range, and calls `RelayedRange.finish` later.
    func send(_ batches: LogSlice, as range: RelayedRange)

    /// Adds the batches that follow a range to it.
    /// - Returns: false if the range has already left.
    func extend(_ range: RelayedRange, by batches: LogSlice) -> Bool

    /// - Parameter then: gets the verified batches; nil after a failure.
    func receive(
        _ reference: RecordReference, from leader: Int32,
        then: @escaping (BufferSlice?, _ now: Duration) -> Void)
}

/// Where a follower finds consecutive batches of one partition.
public struct RecordReference: Sendable, Equatable {
    /// Names an object among those of one leader.
    public struct Object: Sendable, Hashable {
        /// The leader's wall clock when it began the object, since the Unix epoch.
        public let milliseconds: UInt64
        public let nonce: UInt32

        public init(milliseconds: UInt64, nonce: UInt32) {
            self.milliseconds = milliseconds
            self.nonce = nonce
        }
    }

    public let object: Object
    /// The part of the object that the follower reads at once. It also has batches of other partitions.
    public let span: Range<Int>
    /// The positions of the batches in the object, within `span`.
    public let batches: Range<Int>
    /// The CRC-32C of these bytes. The checksums of batches would not reveal those of another partition.
    public let checksum: UInt32

    public init(object: Object, span: Range<Int>, batches: Range<Int>, checksum: UInt32) {
        self.object = object
        self.span = span
        self.batches = batches
        self.checksum = checksum
    }
}

extension ReplicaManager {
    /// Sets the relay for partitions with `PartitionAssignment.isRelayed`.
    public func useRelay(_ relay: any RecordRelay) { context.relay = relay }

    /// Replicates directly from now on. Followers fetch what they still await from the relay.
    public func endRelay() {
        guard context.relay.take() != nil else { return }
        for leader in leaders where leader.relayed != nil { leader.endFeeds() }
    }
}
