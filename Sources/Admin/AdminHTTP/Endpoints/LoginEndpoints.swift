internal import Base
internal import TextFormats

/// Login sessions, with which a browser stays signed in without storing a password.
enum LoginEndpoints {
    static let all = [
        Endpoint(
            "POST", "/api/v1/login", "logIn", "Begins a session for the user in the Authorization header.",
            status: 201, answer: .json(.named("Login")), run: logIn),
        Endpoint(
            "DELETE", "/api/v1/login", "logOut", "Ends the session in the Authorization header.",
            answer: .json(.object([])), run: logOut),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Login",
            .object([
                SchemaField("token", .text, "for the header Authorization: Session TOKEN, at this listener"),
                SchemaField("user", .orNull(.text), "null after a login with a bearer token"),
                SchemaField("expiresAt", .count, "milliseconds since 1970; a bearer token may end sooner"),
            ])
        )
    ]

    private static func logIn(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        // A session that could begin another one would never end.
        guard let header = call.request.authorization, LoginSessions.token(in: header) == nil else {
            throw .unauthorized("A login needs a user and a password, or a bearer token.")
        }
        // The owner is not the header, which has many spellings.
        let user: String?
        let owner: String
        switch try HTTPLogin(header) {
        case .password(let name, _): (user, owner) = (name, name)
        case .token(let text): (user, owner) = (nil, text)
        }
        let (listener, now) = (call.connection.listener, call.server.timeSource.monotonicNanoseconds())
        let token = call.server.logins.withLock {
            $0.begin(header, owner: owner, listener: listener, now: now)
        }
        return HTTPAnswer.json(201) { json in
            json.field("token", token)
            json.field("user", user)
            json.field("expiresAt", call.timestamp + LoginSessions.lifetimeMilliseconds)
        }
    }

    private static func logOut(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        guard let token = call.request.authorization.flatMap(LoginSessions.token) else {
            throw .badRequest("The request has no session.", hint: "Send Authorization: Session TOKEN.")
        }
        call.server.logins.withLock { $0.end(token) }
        return HTTPAnswer.json { _ in }
    }
}
