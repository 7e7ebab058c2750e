internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Transport

/// What the broker knows about a connection, kept in `Connection.context`.
package final class ConnectionState {
    private(set) var caller: Caller
    /// It is not known yet whether the client reaches the advertised address, see `BootstrapWatch`.
    var isWatched: Bool
    /// The broker whose heartbeats arrive on this connection.
    package var heartbeatBrokerID: Int32?
    /// Its entry in `NodeConnections`.
    var node: ConnectedNodes.Node?
    /// Identifies the connection in the share sessions that end with it.
    package var shareNumber: Int?
    /// The client has sent a Metadata request on this connection.
    package var hasAskedForMetadata = false
    /// Since when its responses lack leaders because this broker has stepped down, on the lane's clock.
    package var lacksLeadersSince: UInt64?
    /// Brokers that its Metadata responses leave out for a moment, see `GroupListers`.
    package var unlistedBrokers: [Int32] = []
    /// The client library, as ApiVersions names it.
    package var software: (name: String, version: String)? { didSet { isNamed = false } }
    /// Where the lane counts what the connection sends and receives.
    private(set) var clientNumber: ClientNumber
    /// Whether that number is the one of its present client ID, user and library.
    private(set) var isNamed = false
    /// What the telemetry service knows about the client.
    package var clientInstance: AnyObject?
    var rack = ClientRack()
    var redirects = RedirectWatch()
    var producer = BulkProducer()
    var stalls = ProducerStalls()
    /// The leader's end of the replication streams that end with the connection.
    var replicaFeed: (any TicketHolder)?
    /// Nil on listeners without SASL.
    let authentication: ConnectionAuthentication?
    /// The login that is under way began before the node knew its users.
    var hasEarlyLogin = false
    /// Requests pass the `AuthenticationGate`.
    private(set) var isGuarded: Bool

    /// - Parameter principals: of the client's certificate; a login with SASL replaces them.
    init(
        _ connection: Connection, openedAt time: UInt64, isWatched: Bool, clientNumber: ClientNumber,
        principals: (current: Principal, former: Principal?) = (.anonymous, nil),
        _ authentication: ConnectionAuthentication? = nil
    ) {
        self.authentication = authentication
        isGuarded = authentication != nil
        caller = Caller(
            principal: principals.current, formerPrincipal: principals.former, host: connection.peer.host,
            clientID: "", connectionTime: time)
        self.isWatched = isWatched
        self.clientNumber = clientNumber
        if let authentication { connection.limitFrames(byteCount: authentication.requestByteCount) }
    }

    /// The client has authenticated, or renewed its session.
    func noteAuthentication(_ connection: Connection) {
        guard let authentication, let principal = authentication.principal else { return }
        connection.limitFrames(byteCount: authentication.requestByteCount)
        connection.noteLogin()
        isGuarded = authentication.mustWatchSession
        caller = Caller(
            principal: principal, formerPrincipal: authentication.formerPrincipal, host: caller.host,
            clientID: caller.clientID, usesDelegationToken: authentication.usesDelegationToken,
            connectionTime: caller.connectionTime)
        isNamed = false
    }

    /// Counts the connection under its present name from now on. Other nodes are no clients.
    func name(isNode: Bool, in metrics: LaneMetrics) {
        let name = isNode ? nil : ClientName(caller, software: software)
        clientNumber = metrics.clients.assign(clientNumber, to: name)
        isNamed = true
    }

    /// The sender of a request on this connection.
    func caller(of header: RequestHeader) -> Caller {
        let clientID = header.clientID ?? ""
        if clientID != caller.clientID { (caller, isNamed) = (caller.with(clientID: clientID), false) }
        return caller
    }
}
