/// What a `BalanceRequest` asks for. Each operation may be repeated when its outcome is unknown.
public enum BalanceOperation: Int8, Sendable, CaseIterable {
    case describe = 0
    /// Balances now, also while the balancer is off, until nothing is left to move. Ends a pause.
    case start = 1
    /// No new moves begin.
    case pause = 2
    case resume = 3
    /// Reverts the balancer's copies where that is safe, and pauses.
    case cancel = 4
    /// Moves all replicas off a broker, and keeps new ones away from it.
    case drain = 5
    case endDrain = 6
    /// Lets the balancer move partitions that were placed by hand.
    case release = 7
}

/// The values of `BalanceResponse.state`.
public enum BalancerState: String, Sendable, CaseIterable {
    /// `dmq.balancer.enable` is false, and nothing was asked for.
    case off
    case paused
    /// Moves are held up by something that passes, such as a broker that restarts.
    case waiting
    case moving
    /// Moves are needed, and held up until an operator acts.
    case blocked
    case balanced
}

/// The values of `BalanceResponse.Broker.state`. A broker has the first of them that applies.
public enum BalancedBrokerState: String, Sendable, CaseIterable {
    /// Absent for so long that its replicas are restored elsewhere, or no longer registered.
    case lost
    /// Fenced or shutting down.
    case absent
    case demoted
    case draining
    case cordoned
    /// It is getting its share of replicas.
    case filling
    case active
}
