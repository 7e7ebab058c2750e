internal import Base
internal import KafkaProtocol

/// A consumer group or a streams group. Both have an epoch for each member, and the same rules for offsets.
protocol HeartbeatGroup: AnyObject {
    var id: String { get }
    var isEmpty: Bool { get }
    /// When the group's epoch or a member last changed, in milliseconds since the Unix epoch. For an empty
    /// group, that is when its last member left. A new coordinator takes it from the records' timestamps.
    var changeTimestamp: Int64 { get }
    /// The tombstones that delete the empty group, without those of its offsets.
    var deletion: [GroupRecord] { get }
    /// Whether a transactional commit needs the member to hold its partitions even in the current epoch.
    var limitsTransactionsToOwners: Bool { get }

    func isSubscribed(to topic: String) -> Bool

    /// A member's epoch, and whether it uses the classic protocol; nil for an unknown member.
    func standing(of member: String) -> (epoch: Int32, isClassic: Bool)?

    /// Whether the member has held all partitions of a commit ever since the commit's epoch.
    func hasHeldAll(of one: Committer, in environment: any GroupEnvironment) -> Bool
}

extension HeartbeatGroup {
    /// Validates the member and epoch of an offset commit, transactional or not. Returns nil if it is
    /// allowed.
    func commitProblem(_ one: Committer, in environment: any GroupEnvironment) -> ErrorCode? {
        // Two kinds of commit need no member: an administrator's commit to an empty group, and a
        // transactional commit that names no member.
        if one.epoch < 0 && isEmpty || one.isInTransaction && !one.isNamed { return nil }
        if let member = standing(of: one.member) {
            if let version = one.version, version < 9, !member.isClassic { return .unsupportedVersion }
            // A commit may cross the heartbeat that raises the member's epoch (KIP-1251).
            if SerialNumber.precedes(one.epoch, member.epoch), hasHeldAll(of: one, in: environment) {
                return nil
            }
            if one.isInTransaction, limitsTransactionsToOwners, !hasHeldAll(of: one, in: environment) {
                return .staleMemberEpoch
            }
        }
        return epochProblem(of: one.member, one.epoch)
    }

    /// Validates the member and epoch of an OffsetFetch request. A request without a member is always
    /// allowed.
    func fetchProblem(_ request: OffsetFetchRequest.OffsetFetchRequestGroup) -> ErrorCode? {
        if request.memberID == nil && request.memberEpoch < 0 { return nil }
        return epochProblem(of: request.memberID ?? "", request.memberEpoch)
    }

    private func epochProblem(of id: String, _ epoch: Int32) -> ErrorCode? {
        guard let member = standing(of: id) else { return .unknownMemberID }
        if epoch == member.epoch { return nil }
        return member.isClassic ? .illegalGeneration : .staleMemberEpoch
    }
}

extension ConsumerGroup: HeartbeatGroup {
    var isEmpty: Bool { members.isEmpty }

    var deletion: [GroupRecord] { tombstones.map { .consumer($0) } }

    /// A consumer may commit offsets of any partition.
    var limitsTransactionsToOwners: Bool { false }

    func standing(of member: String) -> (epoch: Int32, isClassic: Bool)? {
        members[member].map { ($0.epoch, $0.isClassic) }
    }

    func hasHeldAll(of one: Committer, in environment: any GroupEnvironment) -> Bool {
        one.topics().allSatisfy { name, partitions in
            let since =
                environment.topic(named: name).flatMap { members[one.member]?.heldSince[$0.id] } ?? [:]
            return partitions.allSatisfy { one.hasReached(since[$0]) }
        }
    }
}
