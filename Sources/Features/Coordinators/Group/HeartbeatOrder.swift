/// Recognizes heartbeats that a member's later ones have overtaken, in consumer groups and streams groups.
///
/// A request on a connection that the client has given up can still arrive. What it reports as owned may
/// lack partitions or tasks that the member has started since, so it must free none. A fenced member's new
/// join looks like a late copy of its first one; it frees them with its next heartbeat.
struct HeartbeatOrder {
    /// The highest epoch that the member has sent. A new coordinator knows only the stored epochs.
    private var highestEpoch: Int32 = 0

    /// Notes the epoch of an accepted heartbeat.
    /// - Parameter stored: the member's epochs before that heartbeat.
    /// - Returns: the highest epoch that the member has sent. A heartbeat with a lower one may be late.
    mutating func note(_ sent: Int32, stored: (current: Int32, previous: Int32)) -> Int32 {
        // A member that is new, or returns from a pause, has no positive epoch and starts afresh.
        highestEpoch = max(sent, min(max(highestEpoch, stored.previous), stored.current))
        return highestEpoch
    }
}
