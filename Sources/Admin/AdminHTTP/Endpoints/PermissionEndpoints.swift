internal import KafkaProtocol
internal import Security
internal import TextFormats

/// The caller's own permissions, so that a user interface offers only what will work.
enum PermissionEndpoints {
    /// The fields of the response, in the order of `PermissionsField`.
    private static let fields: [(name: String, type: ResourceType, meaning: String)] = [
        ("cluster", .cluster, "on the cluster"),
        ("someTopic", .topic, "on at least one topic, existing or not"),
        ("topic", .topic, "on the topic with that name"),
        ("group", .group, "on the group with that name"),
        ("transactionalId", .transactionalID, "on the transactional ID with that name"),
    ]

    static let all = [
        Endpoint(
            "GET", "/api/v1/permissions", "listPermissions", "The operations that the caller may perform.",
            parameters: [.query("name", .text, "of a topic, group or transactional ID; it need not exist")],
            answer: .json(.object(fields.map { SchemaField($0.name, .list(.text), $0.meaning) })), run: list)
    ]

    private static func list(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        var allowed = fields.map { _ in AccessOperations.all }
        if try call.node().hasAuthorizer {
            var request = DescribeClusterRequest()
            request.unknownTaggedFields = [PermissionQuestionField.make(text: call.textIfGiven("name") ?? "")]
            let response = try call.ask(request, version: 0)
            try RequestRefusal.check(response.errorCode, subject: "the cluster")
            let numbers = PermissionsField.numbers(in: response.unknownTaggedFields) ?? []
            allowed = numbers.map { AccessOperations(rawValue: UInt32(truncatingIfNeeded: $0)) }
        }
        return HTTPAnswer.json { json in
            for (field, operations) in zip(fields, allowed) {
                json.array(field.name) { json in
                    for operation in field.type.operations where operations.contains(operation) {
                        json.value(operation.name)
                    }
                }
            }
        }
    }
}
