/// The settings of the planner.
public struct PlanOptions: Hashable, Sendable {
    /// If false, only drains are planned, because an operator has asked for those.
    public var isAutomatic = true
    /// Whether replicas are copied to other brokers to even out traffic, sizes and counts per topic.
    public var copiesForLoad = false
    /// Whether leaderships are spread.
    public var movesLeaders = true
    /// A broker that is absent for this time counts as lost; nil: never.
    public var lostBrokerMilliseconds: Int64? = 15 * 60_000

    public init() {}
}
