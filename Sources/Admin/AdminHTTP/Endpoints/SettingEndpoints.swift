internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// Settings of topics, queues and brokers with their sources, and changes to those of topics and queues.
enum SettingEndpoints {
    private static let topic = Parameter.path("name", .text, "the topic")
    private static let answer = Endpoint.Content.json(
        .object([SchemaField("settings", .list(.named("Setting")))]))
    private static let group = Parameter.path("group", .text, "the share group")
    static let preview = Parameter.query(
        "preview", .choice(["true", "false"]), standard: "false",
        "true: checks the change and tells its effect, but changes nothing")
    private static let values = Schema.map(.orNull(.oneOf([.text, .integer, .boolean])))
    private static let changes = Endpoint.Content.json(
        .object([
            SchemaField("changes", .list(.named("SettingChange"))),
            SchemaField(
                "effect",
                .object([
                    SchemaField("deletedRecords", .count, "by the next retention check"),
                    SchemaField("compactedRecords", .count, "that become subject to compaction"),
                    SchemaField("uncountedPartitions", .count, "whose leaders have not answered"),
                ]), isOptional: true, "in the preview of a topic's retention, cleanup policy or tiering"),
        ]))

    static let all = [
        Endpoint(
            "GET", "/api/v1/metadata/topics/{name}/settings", "listTopicSettings",
            "All settings of a topic, and where their values come from.", parameters: [topic],
            answer: answer, refusals: [404]
        ) { call throws(RequestRefusal) in
            let name = call.text("name")
            return write(try settings(ofTopic: name, call))
        },
        Endpoint(
            "POST", "/api/v1/metadata/topics/{name}/settings", "changeTopicSettings",
            "Changes settings of a topic; null gives a setting its default value again.",
            parameters: [topic, preview], body: values, answer: changes, refusals: [404, 429]
        ) { call throws(RequestRefusal) in try change(topicType, call.text("name"), call) },
        Endpoint(
            "GET", "/api/v1/queues/{group}/settings", "listQueueSettings",
            "All settings of a share group, and where their values come from.", parameters: [group],
            answer: answer
        ) { call throws(RequestRefusal) in
            let names = GroupSetting.ofShareGroups.map(\.name)
            return write(try settings(ofGroup: call.text("group"), call).filter { names.contains($0.name) })
        },
        Endpoint(
            "POST", "/api/v1/queues/{group}/settings", "changeQueueSettings",
            "Changes settings of a share group; null gives a setting its default value again.",
            parameters: [group, preview], body: values, answer: changes, refusals: [429]
        ) { call throws(RequestRefusal) in try change(groupType, call.text("group"), call) },
        Endpoint(
            "GET", "/api/v1/metadata/brokers/{id}/settings", "listBrokerSettings",
            "All settings of a broker, and where their values come from.",
            parameters: [.path("id", .integer(0...Int64(Int32.max)), "its node.id")], answer: answer,
            refusals: [404], run: ofBroker),
    ]

    static let schemas: [(String, Schema)] = [
        (
            "Setting",
            .object([
                SchemaField("name", .text),
                SchemaField("value", .orNull(.text), "null: not told, or none"),
                SchemaField("source", .choice(sources.map(\.name)), "where the value comes from"),
                SchemaField("isReadOnly", .boolean, "whether it changes with a restart only"),
                SchemaField("isSensitive", .boolean, "whether its value is not told"),
                SchemaField("meaning", .orNull(.text)),
            ])
        ),
        (
            "SettingChange",
            .object([
                SchemaField("name", .text), SchemaField("from", .orNull(.text)),
                SchemaField("to", .orNull(.text), "null: its default value"),
            ])
        ),
    ]

    private static let topicType: Int8 = 2
    static let brokerType: Int8 = 4
    private static let groupType: Int8 = 32
    static let groupSource: Int8 = 8

    /// How DescribeConfigs numbers where values come from.
    private static let sources: [(number: Int8, name: String)] = [
        (1, "TOPIC"), (2, "BROKER"), (3, "CLUSTER"), (4, "FILE"), (5, "DEFAULT"), (0, "UNKNOWN"),
        (groupSource, "GROUP"),
    ]

    typealias Entry = DescribeConfigsResponse.DescribeConfigsResourceResult

    // MARK: Reading

    private static func request(_ type: Int8, _ name: String) -> DescribeConfigsRequest {
        DescribeConfigsRequest(
            resources: [.init(resourceType: type, resourceName: name, configurationKeys: nil)],
            includeDocumentation: true)
    }

    private static func settings(
        _ type: Int8, _ name: String, _ subject: String, _ call: Call
    ) throws(RequestRefusal) -> [Entry] {
        let response = try call.ask(request(type, name), version: 4)
        guard let result = response.results.first else { return [] }
        try RequestRefusal.check(result.errorCode, result.errorMessage, subject: subject)
        return result.configs
    }

    static func settings(ofTopic name: String, _ call: Call) throws(RequestRefusal) -> [Entry] {
        try settings(topicType, name, "topic \(name)", call)
    }

    static func settings(ofGroup id: String, _ call: Call) throws(RequestRefusal) -> [Entry] {
        try settings(groupType, id, "group \(id)", call)
    }

    /// Only a broker itself knows the settings in its file.
    private static func ofBroker(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        let id = Int32(call.integer("id"))
        let own = try call.node().nodeID
        // This node checks the caller's permission, which another broker cannot.
        let settings = try settings(brokerType, "\(own)", "settings of broker \(id)", call)
        if id == own { return write(settings) }
        let question = request(brokerType, "\(id)")
        let others = try call.askOthers(version: 4) { $0 == id ? question : nil }
        guard let found = others.answers.first(where: { $0.broker == id })?.response.results.first else {
            if others.missing.contains(id) {
                throw .unavailable("Broker \(id) does not answer.", hint: "Look whether it is running.")
            }
            throw .notFound(
                "There is no broker \(id).", hint: "GET /api/v1/metadata/brokers lists all brokers.")
        }
        try RequestRefusal.check(found.errorCode, found.errorMessage, subject: "settings of broker \(id)")
        return write(found.configs)
    }

    private static func write(_ settings: [Entry]) -> HTTPAnswer {
        HTTPAnswer.json { json in
            json.array("settings") { json in
                for setting in settings.sorted(by: { $0.name < $1.name }) {
                    json.object { json in
                        json.field("name", setting.name)
                        json.field("value", setting.value)
                        json.field(
                            "source", sources.first { $0.number == setting.configSource }?.name ?? "UNKNOWN")
                        json.field("isReadOnly", setting.readOnly)
                        json.field("isSensitive", setting.isSensitive)
                        json.field("meaning", setting.documentation)
                    }
                }
            }
        }
    }

    // MARK: Changing

    /// What IncrementalAlterConfigs does with a value.
    private enum Operation {
        static let set: Int8 = 0
        static let delete: Int8 = 1
    }

    /// Nil if these settings remove no records, or the caller may not describe the topic.
    private static func effect(_ changes: [(name: String, value: String?)], _ name: String, _ call: Call)
        throws(RequestRefusal) -> EndangeredRecords?
    {
        let changes = changes.filter { RemovalPolicy.dependsOn($0.name) }
        guard !changes.isEmpty, let topic = try TopicEndpoints.describe(existing: [name], call).first else {
            return nil
        }
        let partitions = topic.partitions.map { TopicPartition(topic: name, partition: $0.partitionIndex) }
        let reports = try OffsetQuestion.askLeaders(
            of: partitions, about: ProposedSettings(.topic, changes), call)
        return partitions.reduce(into: EndangeredRecords()) { $0.add(reports[$1]?.endangered) }
    }

    private static func change(_ type: Int8, _ name: String, _ call: Call) throws(RequestRefusal)
        -> HTTPAnswer
    {
        let subject = "\(type == groupType ? "group" : "topic") \(name)"
        guard case .object(let fields) = try BodyReader.parse(call.body), !fields.isEmpty else {
            throw .badRequest("The body has no settings.", hint: BodyReader.reference)
        }
        var wanted: [(name: String, value: String?)] = []
        for (setting, value) in fields.sorted(by: { $0.key < $1.key }) {
            if value.isNull {
                wanted.append((setting, nil))
            } else {
                wanted += try BodyReader.settings([(setting, value)], of: "settings of the body").map {
                    ($0.name, type == groupType ? GroupSetting.stored($0.name, $0.value) : $0.value)
                }
            }
        }
        let old = try settings(type, name, subject, call)
        let response = try call.ask(
            IncrementalAlterConfigsRequest(
                resources: [
                    .init(
                        resourceType: type, resourceName: name,
                        configs: wanted.map {
                            .init(
                                name: $0.name,
                                configOperation: $0.value == nil ? Operation.delete : Operation.set,
                                value: $0.value)
                        })
                ], validateOnly: call.text("preview") == "true"), version: 1)
        if let result = response.responses.first {
            try RequestRefusal.check(result.errorCode, result.errorMessage, subject: subject)
        }
        let effect =
            type == topicType && call.text("preview") == "true" ? try effect(wanted, name, call) : nil
        return HTTPAnswer.json { json in
            if let effect {
                json.object("effect") { json in
                    json.field("deletedRecords", effect.deletedCount)
                    json.field("compactedRecords", effect.compactedCount)
                    json.field("uncountedPartitions", effect.uncountedPartitions)
                }
            }
            json.array("changes") { json in
                for (setting, value) in wanted {
                    json.object { json in
                        json.field("name", setting)
                        json.field("from", old.first { $0.name == setting }?.value)
                        json.field("to", value)
                    }
                }
            }
        }
    }
}
