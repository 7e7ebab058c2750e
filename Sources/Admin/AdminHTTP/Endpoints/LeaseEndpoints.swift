internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Leases: names that one session at a time may hold, as locks that end with their holder.
enum LeaseEndpoints {
    private static let path = "/api/v1/coordination/leases"
    private static let name = Parameter.path("name", .text, "the lease")

    static let all = [
        Endpoint(
            "POST", path + "/{name}", "acquireLease",
            "Takes a lease, or waits for it. Who holds it already is told so.", waiting: acquire,
            parameters: [name],
            body: .named("NewLease"), answer: .json(.named("Lease")), refusals: [409, 410, 429]),
        Endpoint(
            "DELETE", path + "/{name}", "releaseLease", "Gives a lease back.",
            parameters: [name, .query("sessionId", .text, "the session that holds it")],
            answer: .json(.named("Lease")), refusals: [404, 410, 429], run: release),
        Endpoint(
            "GET", path + "/{name}", "getLease", "Who holds a lease.", parameters: [name],
            answer: .json(.named("Lease")), refusals: [404], run: look),
        Endpoint(
            "GET", path, "listLeases", "All leases that are held, by name.",
            parameters: [
                .query("prefix", .text, standard: "", "how the names begin"),
                .query("start", .text, standard: "", "the name after which to begin"),
            ],
            answer: .json(
                .object([
                    SchemaField("leases", .list(.named("Lease"))),
                    SchemaField("isComplete", .boolean, "whether none come after these"),
                ])), run: list),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "NewLease",
            .object([
                SchemaField("sessionId", .text, "who is to hold it"),
                SchemaField(
                    "waitMs", .integer(minimum: 0), isOptional: true,
                    "how long to wait while another holds it, up to 30000; else not at all"),
            ])
        )
    ]

    private static func acquire(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        let name = call.text("name")
        let body = try BodyReader(call.body, fields: ["sessionId", "waitMs"])
        let session = try CoordinationJSON.session(try body.text("sessionId"))
        let wait = try body.integerIfGiven("waitMs", 0...30_000, .milliseconds) ?? 0
        let request = CoordinateRequest(sessionID: session, name: name, maxWaitMilliseconds: Int32(wait))
        return try call.beginCoordinating(.acquireLease, "lease \(name)", request)
            .map { response throws(RequestRefusal) in try acquired(response, name, by: session) }
    }

    private static func acquired(
        _ response: CoordinateResponse, _ name: String, by session: UniqueID
    ) throws(RequestRefusal) -> HTTPAnswer {
        guard let lease = response.leases.first, lease.sessionID == session else {
            let holder = response.leases.first?.sessionID.description ?? "another"
            throw RequestRefusal(
                409, "lease_held", "lease \(name): session \(holder) holds it.",
                hint: "Wait for it with waitMs, or try again later.")
        }
        return HTTPAnswer.json { CoordinationJSON.write(lease, &$0) }
    }

    private static func release(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let name = call.text("name")
        guard let text = call.textIfGiven("sessionId") else {
            throw .badRequest(
                "sessionId is missing.", hint: "Only the session that holds a lease can give it back.")
        }
        let response = try call.coordinate(
            .releaseLease, "lease \(name)",
            CoordinateRequest(sessionID: try CoordinationJSON.session(text), name: name))
        return try answer(response, name)
    }

    private static func look(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let name = call.text("name")
        return try answer(
            try call.coordinate(.readLease, "lease \(name)", CoordinateRequest(name: name)), name)
    }

    private static func answer(
        _ response: CoordinateResponse, _ name: String
    ) throws(RequestRefusal) -> HTTPAnswer {
        guard let lease = response.leases.first else {
            throw .notFound("lease \(name): nobody holds it.", hint: "POST to the same path takes it.")
        }
        return HTTPAnswer.json { CoordinationJSON.write(lease, &$0) }
    }

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let response = try call.coordinate(
            .readLeases, "leases",
            CoordinateRequest(name: call.text("prefix"), startAfter: call.text("start")))
        return HTTPAnswer.json { json in
            json.array("leases") { json in
                for lease in response.leases { json.object { CoordinationJSON.write(lease, &$0) } }
            }
            json.field("isComplete", response.isComplete)
        }
    }
}
