internal import RecordFormat

/// How the leader of a classic group divides the partitions among the members. The names are those of Kafka's
/// clients, so groups can have members in several languages.
public enum PartitionAssignor: String, Sendable, CaseIterable {
    /// Consecutive partitions of each topic for each member.
    case range
    /// Partition after partition for member after member.
    case roundRobin = "roundrobin"
    /// Equal numbers of partitions, of which each member keeps as many as possible. All members stop reading
    /// during a rebalance.
    case sticky
    /// As `sticky`, but members go on reading the partitions that they keep (KIP-429). All members of the
    /// group have to support it.
    case cooperativeSticky = "cooperative-sticky"

    /// Whether members keep their partitions during a rebalance.
    var isCooperative: Bool { self == .cooperativeSticky }

    /// Divides the partitions among the members.
    /// - Parameter partitionCounts: of each topic; topics that do not exist are missing.
    func assign(_ members: [GroupSubscriber], _ partitionCounts: NameDictionary<Int>) -> GroupPartitions {
        switch self {
        case .range: RangeAssignor.assign(members, partitionCounts)
        case .roundRobin: RoundRobinAssignor.assign(members, partitionCounts)
        case .sticky: StickyAssignor.assign(members, partitionCounts)
        case .cooperativeSticky:
            StickyAssignor.withoutMoves(StickyAssignor.assign(members, partitionCounts), members)
        }
    }
}
