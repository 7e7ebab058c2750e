/// The content of a batch in the Raft log.
public enum RaftPayload: Hashable, Sendable {
    /// Encoded records, exactly as proposed or fetched. Raft does not parse them.
    case records([UInt8])
    /// The leader change record that starts an epoch, which the driver encodes. If the batch has `voters`,
    /// two more records follow: kraft.version and the voter set.
    case leaderChange(leaderID: Int32, grantingVoters: [Int32])
    /// A record with the voter set in `RaftBatch.voters`, which the driver encodes.
    case voters
    /// Two records: kraft.version 1, from which on voters have directory IDs, then the voter set.
    case firstVoters
}

/// Records of one epoch that are appended and replicated together.
public struct RaftBatch: Hashable, Sendable {
    public var baseOffset: RaftOffset
    /// The number of offsets that the batch occupies, at least 1.
    public var recordCount: Int64
    public var epoch: RaftEpoch
    /// The new voter set, if the batch contains a voters record.
    public var voters: Quorum?
    public var payload: RaftPayload

    public init(
        baseOffset: RaftOffset, recordCount: Int64, epoch: RaftEpoch, voters: Quorum? = nil,
        payload: RaftPayload
    ) {
        self.baseOffset = baseOffset
        self.recordCount = recordCount
        self.epoch = epoch
        self.voters = voters
        self.payload = payload
    }

    /// The offset after the batch's last record.
    public var endOffset: RaftOffset { baseOffset + recordCount }
}
