internal import AdminViews
internal import Base
internal import KafkaProtocol
internal import Security
internal import TextFormats

/// Access control entries (ACLs).
enum AccessControlEndpoints {
    static let all = [
        Endpoint(
            "GET", "/api/v1/acls", "listAcls", "All ACLs, by principal.",
            answer: .json(
                .object([
                    SchemaField("isEnforced", .boolean, "false: the node has no authorizer"),
                    SchemaField("acls", .list(.named("Acl"))),
                ])), run: list),
        Endpoint(
            "POST", "/api/v1/acls", "createAcl", "Adds an ACL.", body: .named("Acl"), status: 201,
            answer: .json(.named("Acl")), refusals: [409], run: create),
        Endpoint(
            "POST", "/api/v1/acls/delete", "deleteAcl", "Deletes exactly this ACL.", body: .named("Acl"),
            answer: .json(.named("Acl")), refusals: [404, 409], run: delete),
    ]

    static let schemas: [(String, Schema)] = [("Acl", .object(fields))]

    private static let fields = [
        SchemaField("principal", .text, "such as User:alice, or a user's name"),
        SchemaField("host", .text, isOptional: true, "an address or a network; else * for all"),
        SchemaField("permission", .choice(permissions.map(\.0)), isOptional: true, "else Allow"),
        SchemaField("operation", .choice(operations.map(\.0))),
        SchemaField("resourceType", .choice(types.map(\.0))),
        SchemaField("resourceName", .text, isOptional: true, "* for all; only Cluster needs none"),
        SchemaField("patternType", .choice(kinds.map(\.0)), isOptional: true, "else Literal"),
    ]

    private static let permissions = [("Allow", false), ("Deny", true)]
    private static let operations: [(String, Int8)] =
        [("All", AccessControlCode.allOperations)] + AccessOperation.allCases.map { ($0.name, $0.rawValue) }
    private static let types = ResourceType.allCases.map { ($0.name, $0) }
    private static let kinds: [(String, AccessControlEntry.Pattern.Kind)] = [
        ("Literal", .literal), ("Prefixed", .prefixed),
    ]

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let isEnforced = try call.node().hasAuthorizer
        let entries = isEnforced ? try describe(call) : []
        let sorted = entries.map { (text: $0.description, entry: $0) }.sorted { $0.text < $1.text }
        return HTTPAnswer.json { json in
            json.field("isEnforced", isEnforced)
            json.objects("acls", sorted.map(\.entry), write)
        }
    }

    private static func describe(_ call: Call) throws(RequestRefusal) -> [AccessControlEntry] {
        let every = AccessControlCode.any
        let request = DescribeACLsRequest(
            resourceTypeFilter: every, resourceNameFilter: nil, patternTypeFilter: every,
            principalFilter: nil,
            hostFilter: nil, operation: every, permissionType: every)
        let response = try call.ask(request, version: 3)
        try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "ACLs")
        return response.resources.flatMap { resource in
            resource.aCLs.compactMap {
                AccessControlEntry(
                    resourceType: resource.resourceType, resourceName: resource.resourceName,
                    patternType: resource.patternType, principal: $0.principal, host: $0.host,
                    operation: $0.operation, permissionType: $0.permissionType)
            }
        }
    }

    private static func create(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let entry = try read(call)[0]
        guard entry.host.isValid else {
            throw .badRequest(
                "host cannot be \(quotedText(entry.host.text)): the ACL would match no client.",
                hint: "Give an address, a network such as 10.0.0.0/8, or *.")
        }
        let request = CreateACLsRequest(creations: [
            .init(
                resourceType: entry.pattern.type.rawValue, resourceName: entry.pattern.name,
                resourcePatternType: entry.pattern.kind.rawValue, principal: entry.principal.description,
                host: entry.host.text, operation: entry.operationCode, permissionType: entry.permissionCode)
        ])
        let result = try call.ask(request, version: 3).results.first
        try RequestRefusal.check(
            result?.errorCode ?? .unknownServerError, result?.errorMessage, subject: "ACLs")
        return HTTPAnswer.json(201) { write(entry, &$0) }
    }

    private static func delete(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let entries = try read(call)
        for entry in entries.reversed() where try delete(entry, call) {
            return HTTPAnswer.json { write(entry, &$0) }
        }
        throw .notFound("No ACL says: \(entries[0]).", hint: "GET /api/v1/acls lists all ACLs.")
    }

    /// - Returns: whether the entry existed.
    private static func delete(_ entry: AccessControlEntry, _ call: Call) throws(RequestRefusal) -> Bool {
        let request = DeleteACLsRequest(filters: [
            .init(
                resourceTypeFilter: entry.pattern.type.rawValue, resourceNameFilter: entry.pattern.name,
                patternTypeFilter: entry.pattern.kind.rawValue, principalFilter: entry.principal.description,
                hostFilter: entry.host.text, operation: entry.operationCode,
                permissionType: entry.permissionCode)
        ])
        let result = try call.ask(request, version: 3).filterResults.first
        try RequestRefusal.check(
            result?.errorCode ?? .unknownServerError, result?.errorMessage, subject: "ACLs")
        return result?.matchingACLs.isEmpty == false
    }

    /// The entry that is meant, then that with the principal's exact spelling if it differs.
    private static func read(_ call: Call) throws(RequestRefusal) -> [AccessControlEntry] {
        let body = try BodyReader(call.body, fields: fields.map(\.name))
        let principals = Principal.spellings(of: try body.name("principal"))
        let type = try body.choice("resourceType", types)
        let standardName = type == .cluster ? ResourceType.clusterName : nil
        guard let name = try body.nameIfGiven("resourceName") ?? standardName else {
            throw body.wrong("resourceName", "is missing")
        }
        let host = try body.nameIfGiven("host")
        let isDenial = try body.choiceIfGiven("permission", permissions)
        let kind = try body.choiceIfGiven("patternType", kinds)
        let operation = AccessOperation(rawValue: try body.choice("operation", operations))
        return principals.map { principal in
            AccessControlEntry(
                principal, from: host.map { HostPattern($0) } ?? .any, isDenial: isDenial ?? false, operation,
                on: AccessControlEntry.Pattern(type, name, kind ?? .literal))
        }
    }

    private static func write(_ entry: AccessControlEntry, _ json: inout JSONText) {
        json.field("principal", entry.principal.description)
        json.field("host", entry.host.text)
        json.field("permission", permissions.first { $0.1 == entry.isDenial }?.0)
        json.field("operation", operations.first { $0.1 == entry.operationCode }?.0)
        json.field("resourceType", entry.pattern.type.name)
        json.field("resourceName", entry.pattern.name)
        json.field("patternType", kinds.first { $0.1 == entry.pattern.kind }?.0)
    }
}
