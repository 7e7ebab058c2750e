internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import Security
internal import TextFormats

/// Users with SCRAM credentials.
enum UserEndpoints {
    private static let mechanismNames = ScramMechanism.allCases.map(\.name)

    static let all = [
        Endpoint(
            "GET", "/api/v1/users", "listUsers", "All users with SCRAM credentials, by name.",
            answer: .json(.object([SchemaField("users", .list(.named("User")))])), run: list),
        Endpoint(
            "POST", "/api/v1/users", "setUser", "Adds a user, or sets its password.", body: .named("NewUser"),
            answer: .json(.named("ChangedUser")), run: setPassword),
        Endpoint(
            "DELETE", "/api/v1/users/{name}", "deleteUser", "Removes the credentials of a user.",
            parameters: [
                .path("name", .text, "the user"),
                .query("mechanism", .choice(mechanismNames), "only this one"),
            ], answer: .json(.named("ChangedUser")), refusals: [404], run: delete),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "User",
            .object([SchemaField("name", .text), SchemaField("credentials", .list(.named("Credential")))])
        ),
        (
            "Credential",
            .object([SchemaField("mechanism", .choice(mechanismNames)), SchemaField("iterations", .count)])
        ),
        (
            "NewUser",
            .object([
                SchemaField("name", .text), SchemaField("password", .text),
                SchemaField(
                    "mechanism", .choice(mechanismNames), isOptional: true,
                    "else those of the user; both for a new one"),
                SchemaField("iterations", .count, isOptional: true, "4096 to 16384; else as before, or 4096"),
            ])
        ),
        (
            "ChangedUser",
            .object([SchemaField("name", .text), SchemaField("mechanisms", .list(.choice(mechanismNames)))])
        ),
    ]

    private typealias Credential = (mechanism: ScramMechanism, iterations: Int)

    private static let saltByteCount = 24

    /// - Parameter name: nil for all users. An unknown one has no credentials.
    private static func describe(
        _ name: String?, _ call: Call
    ) throws(RequestRefusal) -> [(name: String, credentials: [Credential])] {
        let request = DescribeUserScramCredentialsRequest(users: name.map { [.init(name: $0)] })
        let response = try call.ask(request, version: 0)
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "users")
        return response.results.map { user in
            let credentials = user.credentialInfos.compactMap { found -> Credential? in
                ScramMechanism(rawValue: found.mechanism).map { ($0, Int(found.iterations)) }
            }
            return (user.user, credentials)
        }
    }

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let users = try describe(nil, call)
        return HTTPAnswer.json { json in
            json.objects("users", users) { user, json in
                json.field("name", user.name)
                json.objects("credentials", user.credentials) { credential, json in
                    json.field("mechanism", credential.mechanism.name)
                    json.field("iterations", credential.iterations)
                }
            }
        }
    }

    private static func setPassword(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let body = try BodyReader(call.body, fields: ["name", "password", "mechanism", "iterations"])
        let (name, password) = (try body.name("name"), try body.name("password"))
        let bounds = ScramMechanism.iterations
        let given = try body.integerIfGiven("iterations", Int64(bounds.lowerBound)...Int64(bounds.upperBound))
        let chosen = try body.choiceIfGiven("mechanism", ScramMechanism.allCases.map { ($0.name, $0) })
        let known = try describe(name, call).first?.credentials ?? []
        var mechanisms = known.isEmpty ? ScramMechanism.allCases : known.map(\.mechanism)
        if let chosen { mechanisms = [chosen] }
        // Kafka allows one change of a user in each request.
        for mechanism in mechanisms {
            let before = known.first { $0.mechanism == mechanism }?.iterations
            let iterations: Int = given.map { Int($0) } ?? before ?? ScramMechanism.standardIterations
            let salt = SecretBytes.random(count: saltByteCount)
            let salted = mechanism.hash.stretchedKey(
                password: Array(password.utf8), salt: salt, iterations: iterations)
            let upsertion = AlterUserScramCredentialsRequest.ScramCredentialUpsertion(
                name: name, mechanism: mechanism.rawValue, iterations: Int32(iterations), salt: salt,
                saltedPassword: salted)
            try alter(.init(upsertions: [upsertion]), of: name, call)
        }
        return answer(name, mechanisms)
    }

    private static func delete(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let (name, chosen) = (call.text("name"), call.textIfGiven("mechanism"))
        let known = try describe(name, call).first?.credentials ?? []
        let mechanisms = known.map(\.mechanism).filter { chosen == nil || $0.name == chosen }
        if mechanisms.isEmpty {
            throw .notFound(
                "User \(quotedText(name)) has no \(chosen ?? "SCRAM") credential.",
                hint: "GET /api/v1/users lists all users.")
        }
        for mechanism in mechanisms {
            try alter(.init(deletions: [.init(name: name, mechanism: mechanism.rawValue)]), of: name, call)
        }
        return answer(name, mechanisms)
    }

    private static func alter(
        _ request: AlterUserScramCredentialsRequest, of name: String, _ call: Call
    ) throws(RequestRefusal) {
        let result = try call.ask(request, version: 0).results.first
        try RequestRefusal.check(
            result?.errorCode ?? .unknownServerError, result?.errorMessage, subject: "user \(name)")
    }

    private static func answer(_ name: String, _ mechanisms: [ScramMechanism]) -> HTTPAnswer {
        HTTPAnswer.json { json in
            json.field("name", name)
            json.array("mechanisms") { json in for mechanism in mechanisms { json.value(mechanism.name) } }
        }
    }
}
