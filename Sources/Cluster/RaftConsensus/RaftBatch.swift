/// The content of a batch in the Raft log.
public enum RaftPayload: Hashable, Sendable {
    /// Encoded records, exactly as proposed or fetched. Raft does not parse them.
    case records([UInt8])
    /// The leader change record that starts an epoch. The code that writes the log encodes it. If the batch's
    /// `voters` is set, two more records follow: kraft.version and the voter set.
    case leaderChange(leaderID: Int32, grantingVoters: [Int32])
    /// A record that holds the voter set in `RaftBatch.voters`. The code that writes the log encodes it.
    case voters
    /// The two records that upgrade the quorum to kraft.version 1: the new version, followed by the voter set
    /// with each voter's directory ID.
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
