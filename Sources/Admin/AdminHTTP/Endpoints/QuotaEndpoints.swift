internal import AdminViews
internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import Security
internal import TextFormats

/// Quotas of users, client IDs and addresses.
enum QuotaEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/quotas", "listQuotas", "All quotas.",
            answer: .json(.object([SchemaField("quotas", .list(.named("Quota")))])), run: list),
        Endpoint(
            "POST", "/api/v1/quotas", "changeQuotas", "Sets quotas of one entity; null removes one.",
            body: .named("Quota"), answer: .json(.named("Quota")), run: change),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Quota",
            .object([
                SchemaField("entity", .object(entityFields)),
                SchemaField("values", .map(.orNull(.number)), "by Kafka's names, such as producer_byte_rate"),
                SchemaField(
                    "warnings", .list(.text), isOptional: true,
                    "only in the answer to a change: what clients cannot do with these values"),
            ])
        )
    ]

    private static let parts: [(field: String, type: String)] = [
        ("user", "user"), ("clientId", "client-id"), ("ip", "ip"),
    ]
    private static let entityFields = parts.map {
        SchemaField($0.field, .orNull(.text), isOptional: true, "null: the default")
    }

    private struct Quota {
        var entity: [(type: String, name: String?)] = []
        var values: [(key: String, value: Double?)] = []
    }

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let quotas = try describe(call)
        return HTTPAnswer.json { $0.objects("quotas", quotas, write) }
    }

    private static func describe(_ call: Call) throws(RequestRefusal) -> [Quota] {
        let response = try call.ask(DescribeClientQuotasRequest(components: [], strict: false), version: 1)
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "quotas")
        return (response.entries ?? []).map { entry in
            Quota(
                entity: entry.entity.map { ($0.entityType, $0.entityName) },
                values: entry.values.map { ($0.key, $0.value) })
        }
    }

    /// `User:bob` means the user bob, except to remove the quotas that are stored under exactly that name.
    private static func resolvingUser(of given: Quota, _ call: Call) throws(RequestRefusal) -> Quota {
        guard let index = given.entity.firstIndex(where: { $0.type == "user" }),
            let text = given.entity[index].name, Principal(user: text).name != text
        else { return given }
        if given.values.allSatisfy({ $0.value == nil }),
            try describe(call).contains(where: { $0.entity.contains { $0 == given.entity[index] } })
        {
            return given
        }
        var quota = given
        quota.entity[index].name = Principal(user: text).name
        return quota
    }

    private static func change(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let quota = try resolvingUser(of: try read(call), call)
        let entry = AlterClientQuotasRequest.EntryData(
            entity: quota.entity.map { .init(entityType: $0.type, entityName: $0.name) },
            ops: quota.values.map { .init(key: $0.key, value: $0.value ?? 0, remove: $0.value == nil) })
        let result = try call.ask(AlterClientQuotasRequest(entries: [entry]), version: 1).entries.first
        try RequestRefusal.check(
            result?.errorCode ?? .unknownServerError, result?.errorMessage, subject: "quotas")
        let warnings = quota.values.flatMap { key, value in
            value.map { ChangeCheck(.quota(key, value: $0)).consequences.map(\.text) } ?? []
        }
        return HTTPAnswer.json { json in
            write(quota, &json)
            if warnings.isEmpty { return }
            json.array("warnings") { json in for text in warnings { json.value(text) } }
        }
    }

    private static func read(_ call: Call) throws(RequestRefusal) -> Quota {
        let body = try BodyReader(call.body, fields: ["entity", "values"])
        let entity = try BodyReader(
            body.valueIfGiven("entity") ?? .null, at: "entity", fields: parts.map(\.field))
        var quota = Quota()
        for part in parts where entity.valueIfGiven(part.field) != nil {
            quota.entity.append((part.type, try entity.textIfGiven(part.field)))
        }
        guard case .object(let values)? = body.valueIfGiven("values"), !values.isEmpty else {
            throw body.wrong("values", "is not an object with quotas")
        }
        for (key, value) in values.sorted(by: { $0.key < $1.key }) {
            switch value {
            case .null: quota.values.append((key, nil))
            case .number: quota.values.append((key, value.double))
            default: throw body.wrong("values", "has no number for \(quotedText(key))")
            }
        }
        return quota
    }

    private static func write(_ quota: Quota, _ json: inout JSONText) {
        json.object("entity") { json in
            for part in parts {
                if let found = quota.entity.first(where: { $0.type == part.type }) {
                    json.field(part.field, found.name)
                }
            }
        }
        json.object("values") { json in for (key, value) in quota.values { json.field(key, value) } }
    }
}
