/// The offsets and epoch assigned to proposed records. The records are committed once the high watermark
/// reaches `endOffset`, provided that the node has been the leader of `epoch` all along.
public struct Proposal: Hashable, Sendable {
    public let baseOffset: RaftOffset
    public let endOffset: RaftOffset
    public let epoch: RaftEpoch
}

/// A change of one voter (KIP-853).
public enum VoterChange: Hashable, Sendable {
    /// Adds a replica that has caught up with the log as a voter.
    case add(Voter)
    case remove(ReplicaKey)
    /// Changes a voter's endpoints or supported versions. Its directory ID stays the same.
    case update(Voter)
}

/// The reason why a proposal was refused. A refused proposal changes nothing.
public enum RaftRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    case notLeader(leaderID: Int32?)
    /// The number of uncommitted records has reached `maximumUncommittedRecords`.
    case tooManyUncommitted(Int64)
    /// The leader has committed nothing in its epoch yet.
    case epochNotCommitted(RaftEpoch)
    /// The previous voter change, at this offset, is not committed yet.
    case changeInProgress(RaftOffset)
    /// The directory ID of this voter is unknown, as in kraft.version 0, where voters have only node IDs.
    case unknownDirectory(Int32)
    case alreadyVoter(Int32)
    case notVoter(ReplicaKey)
    /// The replica to be added has not caught up. `logEndOffset` is nil if it has not fetched.
    case notCaughtUp(ReplicaKey, logEndOffset: RaftOffset?)
    case lastVoter(ReplicaKey)

    public var description: String {
        switch self {
        case .notLeader(let leader):
            "this node does not lead the quorum; "
                + (leader.map { "node \($0) does" } ?? "no leader is known")
        case .tooManyUncommitted(let count): "\(count) records wait to be committed"
        case .epochNotCommitted(let epoch): "nothing is committed in epoch \(epoch) yet; try again"
        case .changeInProgress(let offset): "the voters at offset \(offset) are not committed yet; try again"
        case .unknownDirectory(let id):
            "the directory ID of voter \(id) is not known before kraft.version is 1"
        case .alreadyVoter(let id): "node \(id) is a voter already"
        case .notVoter(let key): "\(key) is not a voter"
        case .notCaughtUp(let key, let offset):
            "\(key) does not have the log yet, "
                + (offset.map { "only up to offset \($0)" } ?? "it does not fetch")
        case .lastVoter(let key): "\(key) is the last voter"
        }
    }
}

/// Proposals: the records and voter changes that the controller asks the leader to append.
extension RaftNode {
    /// Appends records, as one batch.
    ///
    /// - Returns: the offsets of the records. The append is only queued, neither synced nor committed.
    public mutating func propose(
        _ records: [UInt8], recordCount: Int64, now: Duration
    ) throws(RaftRefusal) -> Proposal {
        try requireLeadership(now)
        let uncommitted = log.endOffset - highWatermark
        if uncommitted >= configuration.maximumUncommittedRecords {
            throw .tooManyUncommitted(uncommitted)
        }
        return append(recordCount: recordCount, .records(records), voters: nil)
    }

    /// Appends a voter set that differs in one voter. It takes effect at once, before it is committed.
    public mutating func propose(_ change: VoterChange, now: Duration) throws(RaftRefusal) -> Proposal {
        let leadership = try requireLeadership(now)
        let voters = log.voters
        if highWatermark <= leadership.epochStart, !ignores(.committedBeforeVoterChange) {
            throw .epochNotCommitted(promise.epoch)
        }
        if voters.offset >= highWatermark, !ignores(.oneVoterChange) {
            throw .changeInProgress(voters.offset)
        }
        let quorum = try Self.quorum(voters.quorum, after: change)
        if case .add(let voter) = change {
            try requireCaughtUp(voter.key, leadership)
            // The node's earlier disks would be listed as observers for minutes.
            self.leadership?.progress = leadership.progress.filter {
                $0.key.id != voter.key.id || $0.key == voter.key
            }
        }
        return append(recordCount: 1, .voters, voters: quorum)
    }

    /// Resigns as leader, in favour of the voter with the longest log. Has no effect on other roles.
    public mutating func resign(now: Duration) {
        tick(now: now)
        if fault == nil { becomeResigned() }
    }

    @discardableResult
    private mutating func requireLeadership(_ now: Duration) throws(RaftRefusal) -> Leadership {
        tick(now: now)
        guard fault == nil, let leadership else { throw .notLeader(leaderID: leaderID) }
        return leadership
    }

    private mutating func append(
        recordCount: Int64, _ payload: RaftPayload, voters: Quorum?
    ) -> Proposal {
        let proposal = Proposal(
            baseOffset: log.endOffset, endOffset: log.endOffset + recordCount, epoch: promise.epoch)
        appendAsLeader(recordCount: recordCount, payload, voters: voters)
        return proposal
    }

    private func requireCaughtUp(_ key: ReplicaKey, _ leadership: Leadership) throws(RaftRefusal) {
        let progress = leadership.progress[key]
        // The replica must have been caught up recently, and must also have fetched recently. A replica that
        // has stopped since it caught up could block commits once it is a voter.
        guard let caughtUp = progress?.lastCaughtUp, now <= caughtUp + configuration.caughtUpWithin,
            let lastFetch = progress?.lastFetch, now <= lastFetch + configuration.checkQuorumTimeout
        else {
            throw .notCaughtUp(key, logEndOffset: progress?.endOffset)
        }
    }

    /// Returns the voter set after `change`, or throws if the change is invalid.
    static func quorum(_ quorum: Quorum, after change: VoterChange) throws(RaftRefusal) -> Quorum {
        if let unknown = quorum.voters.first(where: { $0.key.directoryID == nil }) {
            throw .unknownDirectory(unknown.key.id)
        }
        switch change {
        case .add(let voter):
            if voter.key.directoryID == nil { throw .unknownDirectory(voter.key.id) }
            if quorum.voter(voter.key.id) != nil { throw .alreadyVoter(voter.key.id) }
            return quorum.replacing(voter.key.id, with: voter)
        case .remove(let key):
            if !quorum.contains(key) { throw .notVoter(key) }
            if quorum.voters.count == 1 { throw .lastVoter(key) }
            return quorum.replacing(key.id, with: nil)
        case .update(let voter):
            if !quorum.contains(voter.key) { throw .notVoter(voter.key) }
            return quorum.replacing(voter.key.id, with: voter)
        }
    }
}
