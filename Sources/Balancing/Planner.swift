/// Plans the moves that heal and balance a cluster.
public enum Planner {
    /// A pure function: the same state gives the same plan.
    public static func plan(_ cluster: ClusterState, _ options: PlanOptions = PlanOptions()) -> Plan {
        Plan()
    }
}
