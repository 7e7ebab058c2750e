internal import Base
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// Takes the requests of connections that are not authenticated, or whose session can end. On one lane, for
/// one listener.
package final class AuthenticationGate {
    /// What the gates of all lanes share.
    package struct Shared: Sendable {
        package let users = ScramUsers()
        let limiter = LoginLimiter()
        package let workers = LoginWorkers()

        package init() {}
    }

    private let broker: BrokerLane
    private let listener: String
    private let shared: Shared

    init(_ broker: BrokerLane, listener: String, _ shared: Shared) {
        self.broker = broker
        self.listener = listener
        self.shared = shared
    }

    private var now: UInt64 { broker.core.lane.now }

    /// - Returns: whether the request is to be served as usual; otherwise it is dealt with.
    func admits(_ frame: BufferSlice, _ ticket: ResponseTicket, _ state: ConnectionState) -> Bool {
        guard let authentication = state.authentication else { return true }
        if frame.byteCount > authentication.requestByteCount {
            close(ticket, "a request of \(frame.byteCount) bytes before authentication")
            return false
        }
        if authentication.isTicketWithoutHandshake(frame.bytes), !beginKerberos(ticket, state, authentication)
        {
            return false
        }
        if authentication.phase == .exchangingFrames {
            let token = [UInt8](copying: frame.bytes)
            afterPreparing(for: token, ticket, authentication) { [self] in
                takeFrame(token, ticket, state, authentication)
            }
            return false
        }
        // The router refuses what it cannot parse.
        guard let parsed = try? RequestFrame(parsing: frame.bytes) else { return true }
        let context = RequestContext(
            broker: broker, listener: listener, caller: state.caller(of: parsed.header),
            header: parsed.header, ticket: ticket, byteCount: frame.byteCount, client: state.clientNumber)
        let input = ConnectionAuthentication.Input(parsed.apiKey)
        let reaction = authentication.reaction(to: input, now: now)
        if reaction != .serve {
            broker.core.metrics.clients.noteRequest(
                parsed.apiKey, byteCount: frame.byteCount, state.clientNumber)
        }
        do throws(ProtocolError) {
            switch reaction {
            case .serve:
                if input == .versions, APIVersionsRequest.versions.contains(parsed.header.apiVersion) {
                    authentication.noteVersions()
                }
                return true
            case .begin: begin(try decode(parsed, frame), context, authentication)
            case .takeToken:
                let request: SaslAuthenticateRequest = try decode(parsed, frame)
                afterPreparing(for: request.authBytes, ticket, authentication) { [self] in
                    takeToken(request, context, state, authentication)
                }
            case .refuse: refuse(input, context, authentication)
            case .close:
                let isOver = authentication.phase == .authenticated
                close(
                    ticket, isOver ? "the session has ended" : "\(parsed.header.name) before authentication")
            }
        } catch {
            close(ticket, "\(error)")
        }
        return false
    }

    /// Requests for authentication have no long lists.
    private static let elementCount = 100

    private func decode<Request: RequestMessage>(
        _ parsed: RequestFrame, _ frame: BufferSlice
    ) throws(ProtocolError) -> Request {
        try parsed.decode(Request.self, from: frame.bytes, maximumElementCount: Self.elementCount)
    }

    /// Begins a login whose first frame is a Kerberos token, as Kafka does before version 4.
    /// - Returns: false if the connection is closed.
    private func beginKerberos(
        _ ticket: ResponseTicket, _ state: ConnectionState, _ authentication: ConnectionAuthentication
    ) -> Bool {
        guard shared.limiter.admits(state.caller.host) else {
            close(ticket, Self.tooManyFailures)
            return false
        }
        let isOffered = authentication.begin(LoginMechanism.kerberos.name, version: 0, now: now) { _, _ in
            KerberosServer.unchecked
        }
        if !isOffered {
            close(ticket, "a Kerberos token without SaslHandshake, and the listener has no GSSAPI")
        }
        return isOffered
    }

    private static let tooManyFailures = "too many failed logins from this address"

    private func begin(
        _ request: SaslHandshakeRequest, _ context: RequestContext, _ authentication: ConnectionAuthentication
    ) {
        guard shared.limiter.admits(context.caller.host) else {
            return close(context.ticket, Self.tooManyFailures)
        }
        let (users, core) = (shared.users, broker.core)
        let clock = core.lane.timeSource
        let isKnown = authentication.begin(request.mechanism, version: context.version, now: now) {
            mechanism, listener in
            switch mechanism {
            case .plain: return PlainServer(passwords: listener.users)
            case .scram(let scram):
                return ScramServer(
                    scram,
                    lookUpToken: {
                        core.configuration.security.delegationTokens?.login(
                            $0, scram, core.metadata.credentials, now: clock.wallClockMilliseconds())
                    }, lookUp: { users.lookUp($0, scram, core) })
            case .bearer:
                guard let tokens = listener.tokens else { invariantFailed("OAUTHBEARER without keys") }
                return BearerServer(tokens) { clock.wallClockMilliseconds() }
            case .kerberos: return KerberosServer.unchecked
            }
        }
        let names = authentication.mechanismNames
        if isKnown { return context.respond(SaslHandshakeResponse(mechanisms: names)) }
        fail(context.ticket, SaslFailure("the listener does not have the client's mechanism")) {
            context.respond(
                SaslHandshakeResponse(errorCode: .unsupportedSaslMechanism, mechanisms: names))
        }
    }

    /// Goes on when other threads have done what a client's token needs; for most logins at once.
    private func afterPreparing(
        for token: [UInt8], _ ticket: ResponseTicket, _ authentication: ConnectionAuthentication,
        _ goOn: @escaping () -> Void
    ) {
        if let acceptor = authentication.takeAcceptor() {
            if token.count > KerberosAcceptor.maximumTokenByteCount {
                return close(ticket, "a Kerberos ticket of \(token.count) bytes")
            }
            let isTaken = shared.workers.perform(
                in: .acceptor(ObjectIdentifier(acceptor)), { acceptor.server(for: token) }, broker.core
            ) { server in
                authentication.noteCheckedTicket(server)
                if !ticket.connection.isClosed { goOn() }
            }
            if !isTaken { goOn() }
            return
        }
        if let mechanism = authentication.scramMechanism, let tokenID = newDelegationToken(token, mechanism) {
            let secrets = broker.core.configuration.security.delegationTokens
            let isTaken = shared.workers.perform(
                in: .delegationTokens, { secrets?.derive(tokenID, mechanism) }, broker.core
            ) { _ in
                if !ticket.connection.isClosed { goOn() }
            }
            if !isTaken { goOn() }
            return
        }
        guard let verifier = authentication.tokens else { return goOn() }
        let demand = verifier.demand(of: token, now: now)
        if demand == .none { return goOn() }
        let waits = demand == .loadAndWait
        let isTaken = shared.workers.load(verifier, for: token, broker.core) {
            if waits && !ticket.connection.isClosed { goOn() }
        }
        if !waits || !isTaken { goOn() }
    }

    /// The delegation token that a client logs in with, if its credential has to be derived first.
    private func newDelegationToken(_ token: [UInt8], _ mechanism: ScramMechanism) -> String? {
        guard let secrets = broker.core.configuration.security.delegationTokens,
            let tokenID = ScramServer.delegationTokenID(in: token),
            broker.core.metadata.credentials.delegationToken(tokenID) != nil,
            secrets.needsCredential(tokenID, mechanism)
        else { return nil }
        return tokenID
    }

    private func takeToken(
        _ request: SaslAuthenticateRequest, _ context: RequestContext, _ state: ConnectionState,
        _ authentication: ConnectionAuthentication
    ) {
        // SCRAM looks the user up at the first token, and fails at the second.
        let isUncertain = state.hasEarlyLogin || mayLackUser(context, authentication)
        do throws(SaslFailure) {
            let answer = try authentication.evaluateToken(request.authBytes, now: now)
            if answer.milliseconds != nil {
                state.noteAuthentication(context.connection)
                // Whether the caller is a node depends on its new principal, which its next request has.
                if context.caller.nodeID == nil { context.nameClient(state) }
            }
            state.hasEarlyLogin = isUncertain && answer.milliseconds == nil
            context.respond(
                SaslAuthenticateResponse(
                    errorMessage: nil, authBytes: answer.token,
                    sessionLifetimeMilliseconds: answer.milliseconds ?? 0))
        } catch {
            if isUncertain { return putOff(Self.duringStart(error), context, state) }
            if error.isTemporary { return putOff(error, context, state) }
            fail(context.ticket, error) {
                context.respond(
                    SaslAuthenticateResponse(
                        errorCode: .saslAuthenticationFailed, errorMessage: error.message))
            }
        }
    }

    /// The users of SCRAM are in the metadata. HTTP chooses the mechanism by the user, so PLAIN must not
    /// answer differently there. Other nodes try again after any refusal.
    private func mayLackUser(_ context: RequestContext, _ authentication: ConnectionAuthentication) -> Bool {
        if broker.hasMetadata || context.caller.nodeID != nil { return false }
        return authentication.scramMechanism != nil
            || context.connection.isWithinProcess && authentication.tokens == nil
    }

    /// The failure of a login at a node whose metadata may be empty or outdated.
    private static func duringStart(_ failure: SaslFailure) -> SaslFailure {
        SaslFailure(
            "\(failure.reason), while the node starts",
            message: "the node is starting, and does not know this user and password yet, or they are wrong")
    }

    /// Ends a failed login so that the client tries again. Kafka's clients take every error code for final,
    /// and only a closed connection for temporary.
    private func putOff(_ failure: SaslFailure, _ context: RequestContext, _ state: ConnectionState) {
        let reason = failure.message ?? "authentication failed"
        fail(context.ticket, failure) {
            guard state.software?.name == "dmq" || context.connection.isWithinProcess else {
                return context.connection.close(because: reason)
            }
            context.respond(SaslAuthenticateResponse(errorCode: .brokerNotAvailable, errorMessage: reason))
        }
    }

    /// A token after version 0 of SaslHandshake, which has no way to say that it is wrong.
    private func takeFrame(
        _ token: [UInt8], _ ticket: ResponseTicket, _ state: ConnectionState,
        _ authentication: ConnectionAuthentication
    ) {
        do throws(SaslFailure) {
            let answer = try authentication.evaluateToken(token, now: now)
            if answer.milliseconds != nil { state.noteAuthentication(ticket.connection) }
            // With GSSAPI the last token is the client's, which would take a further frame for a response.
            if answer.milliseconds != nil, authentication.usesKerberos {
                return ticket.completeWithoutResponse()
            }
            ticket.complete(copying: answer.token.span.bytes)
        } catch {
            fail(ticket, error) {
                guard !error.challenge.isEmpty else {
                    return ticket.connection.close(because: "authentication failed")
                }
                ticket.complete(copying: error.challenge.span.bytes)
            }
        }
    }

    /// Answers a request that must not come during the exchange of tokens with ILLEGAL_SASL_STATE.
    private func refuse(
        _ input: ConnectionAuthentication.Input, _ context: RequestContext,
        _ authentication: ConnectionAuthentication
    ) {
        authentication.end()
        fail(context.ticket, SaslFailure("\(context.header.name) came in the middle of a login")) {
            if input == .versions {
                context.respond(APIVersionsResponse(errorCode: .illegalSaslState, apiKeys: []))
            } else {
                context.respond(SaslHandshakeResponse(errorCode: .illegalSaslState))
            }
        }
    }

    /// Answers after a while, and reads nothing meanwhile. The connection then stays open for a moment: some
    /// clients drop an answer that comes together with the end of the connection.
    private func fail(_ ticket: ResponseTicket, _ failure: SaslFailure, _ answer: @escaping () -> Void) {
        let (connection, limiter, lane) = (ticket.connection, shared.limiter, broker.core.lane)
        let host = connection.peer.host
        logFailure(connection, failure.reason)
        // A temporary failure is no guess, and must not lock out the clients at its address.
        let isCounted = !failure.isTemporary
        let usual = broker.core.configuration.security.failureMilliseconds
        let delay = isCounted ? limiter.noteFailure(of: host, milliseconds: usual, now: now) : usual
        connection.pauseReading(milliseconds: delay)
        lane.schedule(afterMilliseconds: delay) {
            if isCounted { limiter.noteAnswer(to: host) }
            if connection.isClosed { return }
            answer()
            lane.schedule(afterMilliseconds: Self.farewellMilliseconds) {
                connection.close(because: "authentication failed")
            }
        }
    }

    /// How long a client may take to close a connection on which it has failed to authenticate.
    private static let farewellMilliseconds: Int64 = 1_000

    private func close(_ ticket: ResponseTicket, _ reason: String) {
        logFailure(ticket.connection, reason)
        ticket.connection.close(because: reason)
    }

    private func logFailure(_ connection: Connection, _ reason: String) {
        broker.refusals.write(
            .warn, "authentication failed", now: now,
            [
                LogField("peer", connection.peer), LogField("listener", listener), LogField("reason", reason),
            ])
    }
}
