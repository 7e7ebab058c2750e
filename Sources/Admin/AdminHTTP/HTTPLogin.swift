internal import Base
internal import KafkaProtocol
internal import Security
internal import TextFormats

/// The user of a request, from its `Authorization` header.
enum HTTPLogin: Equatable {
    case password(user: String, password: String)
    case token(String)

    /// - Parameter header: `Basic` and Base64 of `user:password` (RFC 7617), or `Bearer` and a token
    ///   (RFC 6750).
    init(_ header: String) throws(RequestRefusal) {
        let parts = header.split(separator: " ", maxSplits: 1)
        if parts.count == 2, parts[0].lowercased() == "bearer" {
            self = .token(parts[1].filter { $0 != " " })
            return
        }
        guard parts.count == 2, parts[0].lowercased() == "basic",
            let bytes = Base64.bytes(parts[1].filter { $0 != " " }),
            let text = String(validating: bytes, as: UTF8.self), let colon = text.firstIndex(of: ":"),
            colon != text.startIndex, text.index(after: colon) != text.endIndex
        else { throw .unauthorized("The Authorization header cannot be read.") }
        self = .password(user: String(text[..<colon]), password: String(text[text.index(after: colon)...]))
    }
}

extension AdminServer {
    /// Authenticates the user of a request, before anything is done for it.
    func authenticate(
        _ request: HTTPRequest, _ endpoint: Endpoint, on connection: HTTPConnection
    ) throws(RequestRefusal) {
        if endpoint.isOpen { return }
        var authorization = request.authorization
        let token = authorization.flatMap(LoginSessions.token)
        let now = timeSource.monotonicNanoseconds()
        if let token {
            authorization = logins.withLock {
                $0.authorization(for: token, listener: connection.listener, now: now)
            }
            if authorization == nil { throw .unauthorized("The session has ended, or is of another node.") }
        }
        if connection.authorization != authorization {
            // Requests of different users may come over one connection, as from a proxy.
            connection.node = nil
            connection.authorization = authorization
        }
        if let known = connection.node, now >= known.recheckTime { connection.node = nil }
        if request.authorization != nil {
            do throws(RequestRefusal) {
                _ = try nodeConnection(of: connection)
            } catch {
                // The session must not come back with a new user of the same name and password.
                if let token, error.status == 401 { logins.withLock { $0.end(token) } }
                throw error
            }
        } else if let node, node.needsLogin(listener: connection.listener) {
            guard node.takesPasswords(listener: connection.listener) else { throw .needsToken }
            throw .unauthorized("This listener needs a user and a password, or a token.")
        }
    }
}

extension NodeConnection {
    /// Authenticates with one of the listener's mechanisms, on the thread of the request.
    /// - Returns: after how many milliseconds the session ends; 0: never.
    func logIn(_ login: HTTPLogin, at node: any ServedNode, listener: String) throws(RequestRefusal) -> Int64
    {
        let credentials: SaslLogin
        switch login {
        case .password(let user, let password):
            guard let mechanism = node.passwordMechanism(of: user, listener: listener) else {
                throw .needsToken
            }
            credentials = SaslLogin(mechanism, user: user, password: password)
        case .token(let token): credentials = SaslLogin(TokenSource(.text(token)))
        }
        let begun = try ask(SaslHandshakeRequest(mechanism: credentials.mechanism.name), version: 1).0
        if begun.errorCode != .none {
            throw credentials.mechanism == .bearer
                ? .wrongToken("This listener accepts no tokens.") : .wrongLogin
        }
        var client = credentials.makeClient()
        var milliseconds: Int64 = 0
        var token = try Self.next(&client, after: nil)
        while let sent = token {
            let answer = try ask(SaslAuthenticateRequest(authBytes: sent), version: 2).0
            if answer.errorCode == .brokerNotAvailable {
                throw .unavailable(
                    "The node is starting. It does not know this user and password yet, or they are wrong.",
                    hint: "Try again, or ask another node.")
            }
            if answer.errorCode != .none {
                throw credentials.mechanism == .bearer
                    ? .wrongToken("The token is not accepted: \(Self.reason(answer.errorMessage)).")
                    : .wrongLogin
            }
            milliseconds = answer.sessionLifetimeMilliseconds
            token = try Self.next(&client, after: answer.authBytes)
        }
        return milliseconds
    }

    /// The words in the server's answer, which is JSON (RFC 7628).
    private static func reason(_ message: String?) -> String {
        let json = message.flatMap { OrderedJSON(parsing: Array($0.utf8)) }
        return json?["error_description"]?.text ?? "it cannot be read"
    }

    private static func next(
        _ client: inout any SaslClient, after token: [UInt8]?
    ) throws(RequestRefusal) -> [UInt8]? {
        do throws(SaslFailure) {
            return try client.respond(to: token)
        } catch {
            throw .wrongLogin
        }
    }
}
