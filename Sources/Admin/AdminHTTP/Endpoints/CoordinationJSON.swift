internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO
internal import TextFormats

/// Sessions, leases and keys as JSON, and what can be said against requests about them.
enum CoordinationJSON {
    static let schemas: [(String, Schema)] = [
        (
            "Session",
            .object([
                SchemaField("sessionId", .text), SchemaField("name", .text, "what its user calls it"),
                SchemaField(
                    "timeoutMs", .count, "it ends when nothing is heard of it for so long, in milliseconds"),
                SchemaField("leases", .list(.text), "the leases that it holds"),
                SchemaField("keys", .list(.text), "the keys that end with it"),
            ])
        ),
        (
            "Lease",
            .object([
                SchemaField("name", .text), SchemaField("sessionId", .text, "who holds it"),
                SchemaField(
                    "token", .count,
                    "greater than that of any holder before: to be sent along with what is done"),
            ])
        ),
        (
            "Key",
            .object([
                SchemaField("name", .text), SchemaField("value", .text),
                SchemaField("version", .count, "greater with each change"),
                SchemaField("sessionId", .orNull(.text), "the session that it ends with; null: it stays"),
            ])
        ),
    ]

    static func write(_ session: CoordinateResponse.Session, _ json: inout JSONText) {
        json.field("sessionId", session.sessionID.description)
        json.field("name", session.name)
        json.field("timeoutMs", session.timeoutMilliseconds)
        json.array("leases") { json in for name in session.leases { json.value(name) } }
        json.array("keys") { json in for name in session.keys { json.value(name) } }
    }

    static func write(_ lease: CoordinateResponse.Lease, _ json: inout JSONText) {
        json.field("name", lease.name)
        json.field("sessionId", lease.sessionID.description)
        json.field("token", lease.token)
    }

    static func write(_ key: CoordinateResponse.Key, _ json: inout JSONText) {
        json.field("name", key.name)
        json.field("value", key.value)
        json.field("version", key.version)
        json.field("sessionId", key.sessionID == .zero ? nil : key.sessionID.description)
    }

    /// The ID of a session as it came in a path, a parameter or a body.
    static func session(_ text: String) throws(RequestRefusal) -> UniqueID {
        if let id = UniqueID(text), id != .zero { return id }
        throw .badRequest(
            "\"\(text)\" is no ID of a session.",
            hint: "It has 22 letters, digits, '-' and '_'; POST /api/v1/coordination/sessions gives one.")
    }
}

extension Call {
    /// Sends a request about sessions, leases or keys to the controller.
    /// - Parameter subject: the prefix of error messages.
    func coordinate(
        _ operation: CoordinateOperation, _ subject: String, _ request: CoordinateRequest
    ) throws(RequestRefusal) -> CoordinateResponse {
        try beginCoordinating(operation, subject, request).waitHere()
    }

    /// The same for a request that may wait for a lease or for a change.
    func beginCoordinating(
        _ operation: CoordinateOperation, _ subject: String, _ request: CoordinateRequest
    ) throws(RequestRefusal) -> CallStep<CoordinateResponse> {
        var request = request
        request.operation = operation.rawValue
        return try begin(request, version: 0).map { answer throws(RequestRefusal) in
            try Self.checked(answer.0, subject)
        }
    }

    private static func checked(
        _ response: CoordinateResponse, _ subject: String
    ) throws(RequestRefusal) -> CoordinateResponse {
        let words = "\(subject): \(response.errorMessage ?? response.errorCode.message)"
        switch response.errorCode {
        case .none: return response
        case .unknownMemberID:
            throw RequestRefusal(
                410, "session_ended", words,
                hint: "Begin another with POST /api/v1/coordination/sessions, and take its leases anew.")
        case .resourceNotFound: throw .notFound(words, hint: "Look at what there is with GET.")
        case .invalidUpdateVersion:
            throw RequestRefusal(
                409, "version_conflict", words, hint: "Read the key, decide anew, and send its version.")
        case .duplicateResource:
            throw RequestRefusal(
                409, "bound_otherwise", words, hint: "A key stays bound to the session that it was made for.")
        default:
            try RequestRefusal.check(response.errorCode, response.errorMessage, subject: subject)
            return response
        }
    }
}
