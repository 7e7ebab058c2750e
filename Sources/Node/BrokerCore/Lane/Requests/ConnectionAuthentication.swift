internal import KafkaProtocol
internal import Security

/// A connection on its way to a principal, as a state machine without input or output (KIP-152, KIP-368).
///
/// | phase | ApiVersions | SaslHandshake | SaslAuthenticate | other requests |
/// | --- | --- | --- | --- | --- |
/// | connected | serve | begin | close | close |
/// | versions known | close | begin | close | close |
/// | exchanging | refuse | refuse | take token | close |
/// | exchanging frames | take token | take token | take token | take token |
/// | authenticated | serve | begin, if the session may be renewed, else serve | serve | serve |
/// | ended | close | close | close | close |
///
/// After version 0 of SaslHandshake the tokens come as frames without a request around them. So do those of
/// a client that begins with a Kerberos token instead of a handshake.
final class ConnectionAuthentication {
    enum Phase: CaseIterable {
        case connected, versionsKnown, exchanging, exchangingFrames, authenticated, ended
    }

    enum Input: CaseIterable {
        case versions, handshake, authenticate, other

        init(_ key: APIKey?) {
            switch key {
            case .apiVersions: self = .versions
            case .saslHandshake: self = .handshake
            case .saslAuthenticate: self = .authenticate
            default: self = .other
            }
        }
    }

    enum Reaction { case serve, begin, takeToken, refuse, close }

    private let listener: SaslListener
    /// Whether requests are served without authentication: those over HTTP of a PLAINTEXT listener.
    private let isOptional: Bool
    private(set) var phase: Phase
    private var server: (any SaslServer)?
    private var mechanism: LoginMechanism?
    /// Whether the next token is the first of a login with Kerberos.
    private var awaitsTicket = false
    /// Of the session; nil before the first login.
    private(set) var principal: Principal?
    /// See `Caller.formerPrincipal`; only the owner of a delegation token may have one.
    private(set) var formerPrincipal: Principal?
    /// Whether the last login was with a delegation token.
    private(set) var usesDelegationToken = false
    /// The stored user or token of the last login, or of the one under way; see `RevokedLogins`.
    private(set) var basis: ScramServer.Basis?
    /// When the session has to be renewed, in nanoseconds of the monotonic clock.
    private var sessionEnd = UInt64.max
    private var renewedAt: UInt64?

    /// Kafka allows a renewal once a second.
    private static let renewalNanoseconds: UInt64 = 1_000_000_000

    init(_ listener: SaslListener, isOptional: Bool = false) {
        self.listener = listener
        self.isOptional = isOptional
        phase = isOptional ? .authenticated : .connected
    }

    /// Whether requests have to be looked at although the connection is authenticated.
    var mustWatchSession: Bool { phase != .authenticated || isOptional || sessionEnd != .max }

    var requestByteCount: Int { phase == .authenticated ? .max : listener.requestByteCount }

    /// What to do with a request.
    func reaction(to input: Input, now: UInt64) -> Reaction {
        switch (phase, input) {
        case (.connected, .versions): return .serve
        case (.connected, .handshake), (.versionsKnown, .handshake): return .begin
        case (.exchanging, .authenticate), (.exchangingFrames, _): return .takeToken
        case (.exchanging, .versions), (.exchanging, .handshake): return .refuse
        case (.authenticated, .handshake) where mayRenew(now): return .begin
        case (.authenticated, _): return now < sessionEnd ? .serve : .close
        default: return .close
        }
    }

    private func mayRenew(_ now: UInt64) -> Bool {
        if isOptional && principal == nil { return true }
        guard sessionEnd != .max, let renewedAt else { return sessionEnd != .max }
        // Tokens may end within that second.
        return now
            >= min(
                renewedAt + Self.renewalNanoseconds, sessionEnd.subtractingSaturated(Self.renewalNanoseconds))
    }

    /// ApiVersions has been answered.
    func noteVersions() { if phase == .connected { phase = .versionsKnown } }

    /// Takes the mechanism that the client names.
    /// - Parameters:
    ///   - version: of SaslHandshake.
    ///   - makeServer: makes the server's side of the mechanism.
    /// - Returns: false if the listener does not have it.
    func begin(
        _ name: String, version: Int16, now: UInt64,
        _ makeServer: (LoginMechanism, SaslListener) -> any SaslServer
    ) -> Bool {
        guard let chosen = listener.mechanisms.first(where: { $0.name == name }) else {
            phase = .ended
            return false
        }
        if let mechanism, mechanism != chosen {
            server = RefusedMechanism(mechanism: chosen, previous: mechanism)
        } else {
            server = makeServer(chosen, listener)
            mechanism = chosen
            awaitsTicket = chosen == .kerberos
        }
        if phase == .authenticated { renewedAt = now }
        phase = version == 0 ? .exchangingFrames : .exchanging
        return true
    }

    /// Whether a frame before any handshake is the first token of GSSAPI. No API key begins with its tag.
    func isTicketWithoutHandshake(_ frame: RawSpan) -> Bool {
        (phase == .connected || phase == .versionsKnown) && !frame.isEmpty
            && frame.unsafeLoad(as: UInt8.self) == Self.initialTokenTag
    }

    /// RFC 2743, section 3.1.
    private static let initialTokenTag: UInt8 = 0x60

    var usesKerberos: Bool { mechanism == .kerberos }

    var mechanismNames: [String] { listener.mechanisms.map(\.name) }

    /// What checks the client's next token; nil if that needs no keys.
    var tokens: TokenVerifier? { mechanism == .bearer ? listener.tokens : nil }

    /// What has to check the client's next token on another thread; nil if nothing. Each login gets it once.
    func takeAcceptor() -> KerberosAcceptor? {
        defer { awaitsTicket = false }
        return awaitsTicket ? listener.kerberos : nil
    }

    /// Goes on with what the acceptor has made of that token, unless the login has failed meanwhile.
    func noteCheckedTicket(_ checked: KerberosServer) { if server != nil { server = checked } }

    var scramMechanism: ScramMechanism? {
        if case .scram(let scram) = mechanism { scram } else { nil }
    }

    /// Takes a client's token.
    /// - Returns: the server's token, and the time for which the session lasts when the client has
    ///   authenticated; 0: without end.
    func evaluateToken(_ token: [UInt8], now: UInt64) throws(SaslFailure) -> (
        token: [UInt8], milliseconds: Int64?
    ) {
        guard let mechanism else { throw SaslFailure("no mechanism was chosen") }
        let isRenewal = principal != nil
        do throws(SaslFailure) {
            switch try server?.respond(to: token) {
            case .challenge(let challenge):
                basis = (server as? ScramServer)?.basis
                return (challenge, nil)
            case .success(let token, let found, let lifetime):
                if let principal, principal != found {
                    throw SaslFailure(
                        "another user renews the session",
                        message: "Cannot change principals during re-authentication from \(principal.type)."
                            + "\(principal.name): \(found.type).\(found.name)")
                }
                principal = found
                formerPrincipal = (server as? ScramServer)?.formerTokenOwner
                usesDelegationToken = server?.usesDelegationToken ?? false
                server = nil
                phase = .authenticated
                var milliseconds = listener.sessionMilliseconds[mechanism] ?? 0
                if let lifetime {
                    // Less than a millisecond would stand for a session without end.
                    milliseconds = max(1, milliseconds > 0 ? min(milliseconds, lifetime) : lifetime)
                }
                // `.max` stands for a session that cannot be renewed.
                sessionEnd = milliseconds > 0 ? min(now.adding(milliseconds: milliseconds), .max - 1) : .max
                return (token, milliseconds)
            case nil: throw SaslFailure("no login is under way")
            }
        } catch {
            phase = .ended
            server = nil
            throw SaslFailure(
                temporary: error.isTemporary, error.reason,
                message: error.message
                    ?? "Authentication failed during \(isRenewal ? "re-" : "")authentication due"
                    + " to invalid credentials with SASL mechanism \(mechanism.name)",
                challenge: error.challenge)
        }
    }

    /// Nothing more is served.
    func end() {
        phase = .ended
        server = nil
    }
}

/// A session is renewed with the mechanism that it has begun with.
private struct RefusedMechanism: SaslServer {
    let mechanism: LoginMechanism
    let previous: LoginMechanism

    func respond(to token: [UInt8]) throws(SaslFailure) -> SaslStep {
        throw SaslFailure(
            "the session was renewed with another mechanism",
            message: "SASL mechanism '\(mechanism.name)' requested by client is not supported for"
                + " re-authentication of mechanism '\(previous.name)'")
    }
}
