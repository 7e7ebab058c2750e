internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Keys: small values with versions, for settings and lists of members that programs share.
enum KeyEndpoints {
    private static let path = "/api/v1/coordination/keys"
    private static let name = Parameter.path("name", .text, "the key")
    private static let wait = Parameter.query(
        "waitMs", .integer(0...30_000, .milliseconds), standard: "0",
        "how long to wait for a change of what is known")

    static let all = [
        Endpoint(
            "PUT", path + "/{name}", "putKey", "Sets a key, perhaps only if nobody has changed it.",
            parameters: [name], body: .named("NewKey"), answer: .json(.named("Key")),
            refusals: [409, 410, 429], run: put),
        Endpoint(
            "GET", path + "/{name}", "getKey", "A key, or the next change of it.",
            waiting: get,
            parameters: [
                name,
                .query("known", .integer(0...Int64.max), "the version that is known; 0: there was no key"),
                wait,
            ], answer: .json(.named("Key")), refusals: [404]),
        Endpoint(
            "DELETE", path + "/{name}", "deleteKey", "Deletes a key.",
            parameters: [name, .query("version", .integer(1...Int64.max), "that it must have")],
            answer: .json(.named("Key")), refusals: [404, 409, 429], run: delete),
        Endpoint(
            "GET", path, "listKeys", "All keys by name, or the next change of them.",
            waiting: list,
            parameters: [
                .query("prefix", .text, standard: "", "how the names begin"),
                .query("start", .text, standard: "", "the name after which to begin"),
                .query("known", .text, "the state that is known, as an answer before had it"), wait,
            ],
            answer: .json(
                .object([
                    SchemaField("keys", .list(.named("Key"))),
                    SchemaField("isComplete", .boolean, "whether none come after these"),
                    SchemaField("state", .text, "another one whenever a key with this prefix changes"),
                ]))),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "NewKey",
            .object([
                SchemaField("value", .text, "up to 16384 bytes"),
                SchemaField(
                    "version", .integer(minimum: 0), isOptional: true,
                    "that the key must have: 0, it must not be there; else any"),
                SchemaField(
                    "sessionId", .orNull(.text), isOptional: true, "the session that a new key ends with"),
            ])
        )
    ]

    private static func put(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let name = call.text("name")
        let body = try BodyReader(call.body, fields: ["value", "version", "sessionId"])
        var request = CoordinateRequest(name: name, value: try body.text("value"))
        request.expectedVersion = try body.integerIfGiven("version", 0...Int64.max) ?? -1
        if let session = try body.textIfGiven("sessionId") {
            request.sessionID = try CoordinationJSON.session(session)
        }
        return try answer(try call.coordinate(.putKey, "key \(name)", request), name)
    }

    private static func delete(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let name = call.text("name")
        let request = CoordinateRequest(name: name, expectedVersion: call.integerIfGiven("version") ?? -1)
        return try answer(try call.coordinate(.deleteKey, "key \(name)", request), name)
    }

    private static func get(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        let name = call.text("name")
        var request = CoordinateRequest(name: name)
        if let known = call.integerIfGiven("known") {
            request.knownVersion = known
            request.knownCount = known == 0 ? 0 : 1
            request.maxWaitMilliseconds = Int32(call.integer("waitMs"))
        }
        return try call.beginCoordinating(.readKey, "key \(name)", request)
            .map { response throws(RequestRefusal) in try answer(response, name) }
    }

    private static func answer(
        _ response: CoordinateResponse, _ name: String
    ) throws(RequestRefusal) -> HTTPAnswer {
        guard let key = response.keys.first else {
            throw .notFound("key \(name): there is none.", hint: "PUT to the same path makes it.")
        }
        return HTTPAnswer.json { CoordinationJSON.write(key, &$0) }
    }

    // MARK: Several

    private static func list(_ call: Call) throws(RequestRefusal) -> CallStep<HTTPAnswer> {
        var request = CoordinateRequest(name: call.text("prefix"), startAfter: call.text("start"))
        if let known = call.textIfGiven("known") {
            (request.knownVersion, request.knownCount) = try state(known)
            request.maxWaitMilliseconds = Int32(call.integer("waitMs"))
        }
        return try call.beginCoordinating(.readKeys, "keys", request)
            .map { response throws(RequestRefusal) in page(response) }
    }

    private static func page(_ response: CoordinateResponse) -> HTTPAnswer {
        HTTPAnswer.json { json in
            json.array("keys") { json in
                for key in response.keys { json.object { CoordinationJSON.write(key, &$0) } }
            }
            json.field("isComplete", response.isComplete)
            json.field("state", "\(response.lastVersion)-\(response.count)")
        }
    }

    /// The greatest version and the number of keys together are others after each change: a key that is set
    /// has a greater version than all, and one that is deleted is missing.
    private static func state(_ text: String) throws(RequestRefusal) -> (Int64, Int32) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false)
        if parts.count == 2, let version = Int64(parts[0]), let count = Int32(parts[1]) {
            return (version, count)
        }
        throw .badRequest(
            "known cannot be \"\(text)\".", hint: "It is the state of an answer that GET \(path) gave before."
        )
    }
}
