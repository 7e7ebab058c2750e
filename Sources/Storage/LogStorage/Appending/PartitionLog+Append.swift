public import RecordFormat
public import SystemIO

/// The offsets and the timestamp that an append was assigned.
public struct LogAppendResult: Sendable {
    /// Offset of the first record.
    public let firstOffset: Offset
    /// Offset of the last record.
    public let lastOffset: Offset
    /// The timestamp that the broker gave the records; `none` if the topic uses CreateTime.
    public let logAppendTime: Timestamp
    /// True if the batch is a retry that is already in the log; the offsets are the original ones (KIP-98).
    public let isDuplicate: Bool
}

/// Options of an append: transaction verification, marker version and sync delay.
public struct AppendOptions: Sendable {
    /// Whether the transaction coordinator must have confirmed a batch that opens a transaction (KIP-890). If
    /// so, this also holds the token of that confirmation.
    public let verification: TransactionVerification.Requirement
    /// For a transaction marker, the transaction protocol version (KIP-890); see
    /// `ProducerStates.checkMarker`.
    public let markerVersion: Int16
    /// Whether the append's sync may be delayed to share it with later appends; see `SyncPolicy`.
    public let mayDelaySync: Bool
    /// Whether a producer that the log does not know may begin with any sequence number.
    public var mayFollowGap = true
    /// The result of the `CodecWork` for a client's batch. If nil, the append does that work itself.
    public var verdict: RecordsVerdict?

    @inlinable public init(
        verification: TransactionVerification.Requirement = .none, markerVersion: Int16 = 0,
        mayDelaySync: Bool = false
    ) {
        self.verification = verification
        self.markerVersion = markerVersion
        self.mayDelaySync = mayDelaySync
    }
}

extension PartitionLog {
    /// Begins to load the fields that an append uses into the processor's cache.
    public func prefetchForAppend() {
        Prefetch.object(ObjectIdentifier(self), byteCount: 704)
        // The addresses come first, because Swift would retain the objects around each call.
        let (ownWriter, durability) = (ObjectIdentifier(writer), ObjectIdentifier(writer.durability))
        let (active, segment) = (ObjectIdentifier(writer.active), ObjectIdentifier(writer.active.segment))
        let journaled = writer.durability.journaled.map(ObjectIdentifier.init)
        Prefetch.object(ownWriter, byteCount: 448)
        Prefetch.object(durability, byteCount: 320)
        Prefetch.object(active, byteCount: 64)
        Prefetch.object(segment, byteCount: 256)
        if let journaled { Prefetch.object(journaled, byteCount: 256) }
    }

    /// Appends record batches as the partition's leader: checks them, gives them offsets and the leader epoch
    /// in place, and queues them. See `LogWriter` for what happens next.
    ///
    /// - Parameters:
    ///   - batches: one whole batch from a client; one or more from a coordinator. Retained, and not to be
    ///     touched, until `writtenEndOffset` has passed them. Their offsets, leader epoch and, with
    ///     LogAppendTime, time are set.
    ///   - durably: requests a sync, shared with all other waiting appends.
    ///   - mayDeferWrite: lets the batches stay in the `MemoryTail`. They then survive the end of the process
    ///     only when they are synced.
    /// - Throws: if the batches are rejected; nothing has been appended then.
    public func appendAsLeader(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch, origin: AppendOrigin = .client,
        options: AppendOptions = AppendOptions(), durably: Bool, mayDeferWrite: Bool = false
    ) throws(LogError) -> LogAppendResult {
        try LogAppender(log: self).appendAsLeader(
            batches, leaderEpoch: leaderEpoch, origin: origin, options: options, durably: durably,
            mayDeferWrite: mayDeferWrite)
    }

    /// Appends record batches exactly as the leader sent them, with their offsets and epochs. If they do not
    /// fit into one segment, they are spread over several. If the disk fills up, only the first batches may
    /// be appended.
    ///
    /// - Parameters:
    ///   - leaderEpoch: the current leader epoch; batches of a later epoch are rejected.
    ///   - leaderHighWatermark: only used if the batches have offset gaps; see `inheritPurge`.
    ///   - mayDeferWrite: as for `appendAsLeader`.
    /// - Returns: the log end offset.
    public func appendAsFollower(
        _ batches: BufferSlice, leaderEpoch: LeaderEpoch? = nil, leaderHighWatermark: Offset = .zero,
        durably: Bool, mayDeferWrite: Bool = false
    ) throws(LogError) -> Offset {
        try LogAppender(log: self).appendAsFollower(
            batches, leaderEpoch: leaderEpoch, leaderHighWatermark: leaderHighWatermark, durably: durably,
            mayDeferWrite: mayDeferWrite)
    }
}
