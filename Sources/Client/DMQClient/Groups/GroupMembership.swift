internal import KafkaProtocol
internal import RecordFormat

/// What a member has to do.
enum MembershipChange: Equatable, Sendable {
    case none
    /// Call `synchronize`.
    case rebalance
    /// The partitions of the member are gone. Call `synchronize` to get new ones.
    case lost(PartitionLoss)

    var loss: PartitionLoss? {
        if case .lost(let loss) = self { return loss }
        return nil
    }

    /// Takes over what has happened. A loss that the reader does not know yet counts more than a rebalance.
    /// - Returns: whether this has changed.
    mutating func mergeChange(_ other: MembershipChange) -> Bool {
        if loss != nil || self == other { return false }
        self = other
        return true
    }
}

/// The answer to `synchronize`.
enum GroupAssignment: Sendable {
    case partitions(Set<TopicPartition>)
    case lost(PartitionLoss)
}

/// How a member is known to the coordinator, for commits.
struct GroupMemberIdentity: Sendable, Hashable {
    var memberID = ""
    var instanceID: String?
    /// The generation of a classic group, or the member epoch.
    var generation: Int32 = -1
}

/// A member of a group with one of the two protocols. It sends heartbeats in the background; the reader does
/// the rest, between two records.
protocol GroupMembership: AnyObject, Sendable {
    /// Whether the member has to release its partitions before `synchronize`.
    var releasesFirst: Bool { get }
    var identity: GroupMemberIdentity { get }
    /// The connection to the coordinator.
    var coordinator: CoordinatorLink { get }

    /// Tells that the reader is alive, and asks whether something has happened.
    func poll(now: UInt64) -> MembershipChange
    /// Takes part in a rebalance. May wait for the other members. Heartbeats are sent afterwards.
    func synchronize(
        topics: [String], owned: Set<TopicPartition>
    ) async throws(ClientError) -> GroupAssignment
    /// Tells that the member has released and taken partitions as `synchronize` has told it.
    func confirm(_ owned: Set<TopicPartition>, hasReleased: Bool) async throws(ClientError)
    /// Has the next `poll` return `rebalance`, because topics have changed.
    func requestRebalance()
    /// The coordinator refuses the member's ID or generation.
    func lose(_ loss: PartitionLoss)
    /// Has a `synchronize` that waits throw `closed`. Call `leave` afterwards.
    func interrupt()
    /// Leaves the group. `synchronize` joins again.
    func leave() async
}

extension PartitionLoss {
    /// What error codes say about a member; nil for other errors.
    init?(_ code: ErrorCode) {
        switch code {
        case .unknownMemberID, .illegalGeneration, .fencedMemberEpoch: self = .removed
        case .fencedInstanceID: self = .replaced
        default: return nil
        }
    }
}
