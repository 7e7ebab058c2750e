internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Sessions of users: what is bound to one ends with it.
enum SessionEndpoints {
    private static let path = "/api/v1/coordination/sessions"
    private static let id = Parameter.path("id", .text, "the session")

    static let all = [
        Endpoint(
            "POST", path, "beginSession", "Begins a session.", body: .named("NewSession"), status: 201,
            answer: .json(.named("Session")), refusals: [429], run: begin),
        Endpoint(
            "GET", path, "listSessions", "All sessions, by their IDs.",
            parameters: [.query("start", .text, standard: "", "the ID after which to begin")],
            answer: .json(
                .object([
                    SchemaField("sessions", .list(.named("Session"))),
                    SchemaField("isComplete", .boolean, "whether none come after these"),
                ])), run: list),
        Endpoint(
            "GET", path + "/{id}", "getSession", "A session with what it has.", parameters: [id],
            answer: .json(.named("Session")), refusals: [410]
        ) { call throws(RequestRefusal) in
            try one(.readSessions, call)
        },
        Endpoint(
            "POST", path + "/{id}/renew", "renewSession",
            "Says that the session's user is there: it lasts for its time-out from now on.",
            parameters: [id], answer: .json(.named("Session")), refusals: [410, 429]
        ) { call throws(RequestRefusal) in
            try one(.renewSession, call)
        },
        Endpoint(
            "DELETE", path + "/{id}", "endSession",
            "Ends a session: its leases are free, and the keys that are bound to it are gone.",
            parameters: [id], answer: .json(.named("Session")), refusals: [410, 429]
        ) { call throws(RequestRefusal) in
            try one(.endSession, call)
        },
    ]

    static let schemas: [(String, Schema)] = [
        (
            "NewSession",
            .object([
                SchemaField(
                    "timeoutMs", .integer(minimum: 1000), isOptional: true,
                    "how long it lasts when nothing is heard of it, up to an hour; else 10000"),
                SchemaField("name", .text, isOptional: true, "for people who look at who holds what"),
            ])
        )
    ]

    /// Three renewals in it leave room for a lost one and for a controller that takes over.
    static let standardMilliseconds: Int32 = 10_000

    private static func begin(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let body = try BodyReader(call.body, fields: ["timeoutMs", "name"])
        let timeout = try body.integerIfGiven("timeoutMs", 0...Int64(Int32.max), .milliseconds)
        let response = try call.coordinate(
            .beginSession, "session",
            CoordinateRequest(
                name: try body.textIfGiven("name") ?? "",
                sessionTimeoutMilliseconds: timeout.map { Int32($0) } ?? standardMilliseconds))
        return try answer(response, status: 201, "")
    }

    private static func one(
        _ operation: CoordinateOperation, _ call: Call
    ) throws(RequestRefusal) -> HTTPAnswer {
        let id = call.text("id")
        let request = CoordinateRequest(sessionID: try CoordinationJSON.session(id))
        return try answer(try call.coordinate(operation, "session \(id)", request), status: 200, id)
    }

    private static func answer(
        _ response: CoordinateResponse, status: Int, _ id: String
    ) throws(RequestRefusal) -> HTTPAnswer {
        guard let session = response.sessions.first else {
            throw RequestRefusal(
                410, "session_ended", "There is no session \(id), or no more.",
                hint: "GET \(path) lists what there is.")
        }
        return HTTPAnswer.json(status) { CoordinationJSON.write(session, &$0) }
    }

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let start = call.text("start")
        if !start.isEmpty { _ = try CoordinationJSON.session(start) }
        let response = try call.coordinate(
            .readSessions, "sessions", CoordinateRequest(startAfter: start))
        return HTTPAnswer.json { json in
            json.array("sessions") { json in
                for session in response.sessions { json.object { CoordinationJSON.write(session, &$0) } }
            }
            json.field("isComplete", response.isComplete)
        }
    }
}
