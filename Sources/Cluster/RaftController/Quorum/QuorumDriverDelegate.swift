internal import RaftConsensus
internal import RecordFormat

/// Receives the events of a `QuorumDriver`, on the driver's lane.
protocol QuorumDriverDelegate: AnyObject {
    /// Called when all records below `offset` are committed.
    func quorumCommitted(upTo offset: Offset)
    /// Called when this node's role, epoch or leader changes; `leaderID` is nil while no leader is known. A
    /// deposed leader is not told whether the records that it proposed were committed.
    func quorumRoleChanged(isLeader: Bool, epoch: LeaderEpoch, leaderID: Int32?)
    /// Called when a snapshot from the leader replaces the log. The whole snapshot is committed.
    func quorumInstalled(_ snapshot: LoadedMetadata)
    /// Called when a full disk may have lost uncommitted records. The node leaves the quorum until `resume`.
    func quorumLost(because reason: String)
    /// Called when this node has left the quorum because its files are damaged, until `resumeAfterRepair`.
    func quorumLeft(becauseOf damage: String)
    /// Called when the log has all records again that it had before it was damaged.
    func quorumRegainedRecords()
    /// Called when this node leaves the quorum for good, after a disk failure or a violation of Raft's rules.
    func quorumFailed(because reason: String)
}

/// Sends Raft messages to the other members of the quorum. Any message may be lost.
protocol QuorumMessenger: AnyObject {
    func send(_ message: RaftMessage)
}
