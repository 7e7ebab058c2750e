internal import Base
internal import Transport

extension RequestContext {
    /// A client that asks once, such as a command-line tool, keeps its connection.
    private static let briefMilliseconds: Int64 = 200
    /// For a client that this broker still serves in other partitions.
    private static let longMilliseconds: Int64 = 5_000

    /// Closes the connection after the response if its client keeps asking for leaders that this broker
    /// cannot know, because it is cut off. librdkafka and Kafka's Java client ask a broker to which they are
    /// connected, so they would stay with this one. Call it before responding.
    ///
    /// - Parameters:
    ///   - withholdsLeader: the response lacks a leader because this broker has stepped down.
    ///   - namesThisBroker: it names this broker as the leader of other partitions.
    package func sendAwayIfStuck(withholdsLeader: Bool, namesThisBroker: Bool) {
        guard withholdsLeader, let state = connection.context as? ConnectionState else { return }
        let now = core.lane.now
        let since = state.lacksLeadersSince ?? now
        state.lacksLeadersSince = since
        let patience = namesThisBroker ? Self.longMilliseconds : Self.briefMilliseconds
        if now >= since.adding(milliseconds: patience) { connection.drain() }
    }
}
