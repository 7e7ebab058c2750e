internal import Base
internal import KafkaProtocol

/// Recognizes heartbeats that a member's later ones have overtaken, in consumer groups and streams groups.
///
/// A request on a connection that the client has given up can still arrive. What it reports as owned may
/// lack partitions or tasks that the member has started since, so it must free none. Heartbeats have no
/// sequence numbers, but a late one has an older epoch or an older connection.
struct HeartbeatOrder<Report> {
    struct Verdict {
        /// The highest epoch that the member has sent. A heartbeat with a lower one may be late. That
        /// includes a fenced member's new join, which looks like a late copy of its first one.
        let highestEpoch: Int32
        /// Whether the client may have given up the heartbeat's connection.
        var isOnOldConnection = false
        /// The member's latest report, if this heartbeat brings it or proves that it was not late.
        var report: Report?
        /// The same, if it may also free partitions or tasks.
        var owned: Report?
    }

    /// A new coordinator knows only the stored epochs.
    private var highestEpoch: Int32 = 0
    /// Connections are known by the time at which they were opened. Those before this one are old.
    private var currentConnection: Int64
    /// Old connections that have brought one heartbeat. A second one shows that the client still uses the
    /// connection, but does not repeat an unchanged report.
    private var doubted: [(connection: Int64, report: Report?)] = []
    private static var doubtLimit: Int { 8 }

    /// - Parameter since: the time before which the member may have sent heartbeats that were not noted.
    init(since: Int64 = .min) { currentConnection = since }

    /// Notes an accepted heartbeat.
    /// - Parameter stored: the member's state before that heartbeat.
    mutating func note(
        epoch: Int32, _ report: Report?, from caller: GroupCaller,
        stored: (epoch: Int32, previousEpoch: Int32, isRevoking: Bool)
    ) throws(GroupRefusal) -> Verdict {
        // A member that is new, or returns from a pause, has no positive epoch and starts afresh.
        let known = SerialNumber.earlier(SerialNumber.later(highestEpoch, stored.previousEpoch), stored.epoch)
        highestEpoch = SerialNumber.later(epoch, known)
        var verdict = Verdict(highestEpoch: highestEpoch)
        let (connection, report) = (caller.connectionTime, epoch == highestEpoch ? report : nil)
        let earlier = doubted.firstIndex { $0.connection == connection }.map { doubted.remove(at: $0) }
        if connection < currentConnection, earlier == nil {
            doubted = doubted.suffix(Self.doubtLimit - 1) + [(connection, report)]
            verdict.isOnOldConnection = true
            return verdict
        }
        let isNew = exchange(&currentConnection, with: connection) < connection
        if isNew, report == nil, earlier == nil, stored.isRevoking, !doubted.isEmpty {
            // The confirmation may be on a connection that has closed. Clients repeat it after an error.
            doubted = []
            throw GroupRefusal(.coordinatorLoadInProgress, "The member must report its assignment again.")
        }
        if report != nil { doubted = [] }
        verdict.report = report ?? earlier?.report
        // Except during a revocation, the response to the earlier report may have given the member more.
        verdict.owned = stored.isRevoking ? verdict.report : report
        return verdict
    }
}
