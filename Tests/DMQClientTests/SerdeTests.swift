import Testing

@testable import DMQClient

@Suite("Typed keys and values", .timeLimit(.minutes(3)))
struct SerdeTests {
    private struct Order: Codable, Equatable {
        var cents: Int
    }

    private struct LaterOrder: Codable, Equatable {
        var price: Double
        var currency: String
    }

    private let schema = #"{"type":"record","name":"shop.Order","fields":[{"name":"cents","type":"int"}]}"#
    private let laterSchema = """
        {"type":"record","name":"shop.Order","fields":[{"name":"price","type":"double","aliases":["cents"]},
        {"name":"currency","type":"string","default":"EUR"}]}
        """

    private func records(_ count: Int, _ client: Client) async throws -> [ConsumerRecord] {
        let consumer = try Consumer(client)
        defer { consumer.close() }
        consumer.assign([TopicPartition(topic: "t", partition: 0): .earliest])
        return try await consumer.records.prefix(count).reduce(into: []) { $0.append($1) }
    }

    @discardableResult
    private func serialized<Value>(_ value: Value, _ serde: Serde<Value>) async throws -> [UInt8] {
        var context = SerdeContext(topic: "t")
        return try await serde.serialize(value, &context)
    }

    @Test("JSON keys have sorted fields, and null passes by the serdes")
    func plain() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let topic = KeyedTopic<[String: Int], String>(.text("t"), keys: .json)
            let key = ["d": 4, "c": 3, "b": 2, "a": 1]
            let producer = try Producer(client)
            try await producer.enqueue("é", key: key, to: topic)
            try await producer.send(nil, to: topic)
            let found = try await records(2, client)
            #expect(try await (topic.key(of: found[0]), topic.value(of: found[0])) == (key, "é"))
            #expect(try await (topic.key(of: found[1]), topic.value(of: found[1])) == (nil, nil))
            let raw = KeyedTopic("t", keys: .text, values: .bytes)
            #expect(try await raw.key(of: found[0]) == #"{"a":1,"b":2,"c":3,"d":4}"#)
            #expect(try await raw.value(of: found[0]) == [0xC3, 0xA9])
        }
    }

    @Test("Avro is written with an ID or a header, and read with its own schema or a later one")
    func framing() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let registry = SchemaRegistry(client)
            let producer = try Producer(client)
            var configuration = AvroConfiguration()
            for usesHeader in [false, true] {
                configuration.usesHeader = usesHeader
                let topic = KeyedTopic<Int, Order>(
                    "t", keys: .avro(registry, schema: #""long""#, configuration: configuration),
                    values: .avro(registry, schema: schema, configuration: configuration))
                try await producer.send(
                    Order(cents: 3), key: 4, to: topic, headers: [RecordHeader("__value_schema_id", [9])])
            }
            let found = try await records(2, client)
            #expect(found.map(\.key) == [[0, 0, 0, 0, 1, 8], [8]])
            #expect(found.map(\.value) == [[0, 0, 0, 0, 2, 6], [6]])
            #expect(found.map { $0.headers.map(\.name) } == [[], ["__key_schema_id", "__value_schema_id"]])
            #expect(found[1].headers.map(\.value?.count) == [17, 17])
            #expect(try await registry.latestVersion(of: "t-key").schema == #""long""#)
            let later = KeyedTopic<Int, LaterOrder>(
                "t", keys: .avro(registry), values: .avro(registry, schema: laterSchema))
            for record in found {
                #expect(try await later.key(of: record) == 4)
                #expect(try await later.value(of: record) == LaterOrder(price: 3, currency: "EUR"))
            }
        }
    }

    @Test("subjects are named by the strategy, and schemas looked up or taken from the subject")
    func subjects() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let registry = SchemaRegistry(client)
            var configuration = AvroConfiguration()
            let namings: [String: AvroConfiguration.SubjectNaming] = [
                "t-value": .topic, "shop.Order": .record, "t-shop.Order": .topicAndRecord,
                "a/b": .fixed("a/b"),
            ]
            configuration.registersSchema = false
            configuration.normalizes = true
            for (subject, naming) in namings {
                configuration.subjectNaming = naming
                let serde = Serde<Order>.avro(
                    registry, schema: schema.dropLast() + #","doc":""}"#, configuration: configuration)
                let refusal = await #expect(throws: SchemaRegistry.Refusal.self) {
                    try await serialized(Order(cents: 1), serde)
                }
                #expect(refusal?.code == 40401)
                try await registry.register(schema, in: subject)
                #expect(try await serialized(Order(cents: 1), serde) == [0, 0, 0, 0, 1, 2])
            }
            #expect(try await registry.register(laterSchema, in: "t-value").number == 2)
            let (latest, order) = (Serde<LaterOrder>.avro(registry), LaterOrder(price: 1, currency: "CHF"))
            let written = try await serialized(order, latest)
            #expect(written.starts(with: [0, 0, 0, 0, 2]))
            // Nothing is asked a second time.
            await client.close()
            #expect(try await serialized(order, latest) == written)
            #expect(try await latest.deserialize(written, SerdeContext(topic: "t")) == order)
        }
    }

    @Test("references are followed, also if two of them lead to the same schema")
    func references() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let registry = SchemaRegistry(client)
            try await registry.register(schema, in: "order")
            var configuration = AvroConfiguration()
            for name in ["a", "b"] {
                let field = #"{"name":"\#(name)","type":"shop.Order"}"#
                try await registry.register(
                    #"{"type":"record","name":"\#(name)","fields":[\#(field)]}"#,
                    in: name,
                    references: [.init(name: "shop.Order", subject: "order", version: 1)])
                configuration.references.append(.init(name: name, subject: name, version: 1))
            }
            let value = ["b": Order(cents: 2)]
            let written = try await serialized(
                value, .avro(registry, schema: #"["a","b"]"#, configuration: configuration))
            #expect(written == [0, 0, 0, 0, 4, 2, 4])
            let reader = Serde<[String: Order]>.avro(SchemaRegistry(client))
            #expect(try await reader.deserialize(written, SerdeContext(topic: "t")) == value)
        }
    }

    @Test("errors name the topic and the cause")
    func errors() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let registry = SchemaRegistry(client)
            let serde = Serde<Order>.avro(registry, schema: schema)
            let unfit = await #expect(throws: SerdeError.self) {
                try await serialized(Order(cents: .max), serde)
            }
            #expect(
                unfit?.description.hasPrefix(#"cannot write a value of the topic "t" as Avro: Order.cents: "#)
                    == true)
            #expect(try await registry.register(#""int""#, in: "t-value").number == 1)
            let refusal = await #expect(throws: SchemaRegistry.Refusal.self) {
                try await serialized(Order(cents: 1), serde)
            }
            #expect(refusal?.status == 409)
            var configuration = AvroConfiguration()
            configuration.subjectNaming = .record
            await #expect(throws: SerdeError.self) {
                try await serialized(1, .avro(registry, configuration: configuration))
            }
            _ = try await Admin(client).callRegistry(
                "POST", ["subjects", "j", "versions"], body: bytes(#"{"schemaType":"JSON","schema":"{}"}"#))
            let unreadable: [[UInt8]: String] = [
                bytes("plain text"): "nor a header name a schema",
                [0, 0, 0, 0, 1, 0]: "cannot read the writer's int",
                [0, 0, 0, 0, 2]: "not AVRO", [0, 0, 0, 0, 9]: "refused GET /schemas/ids/9",
            ]
            for (record, expected) in unreadable {
                let error = await #expect(throws: (any Error).self) {
                    try await serde.deserialize(record, SerdeContext(topic: "t"))
                }
                #expect(String(describing: error).contains(expected))
            }
        }
    }

    @Test("a rule for writers is not skipped")
    func rules() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let rule = #"{"name":"r","kind":"TRANSFORM","mode":"WRITEREAD","type":"ENCRYPT"}"#
            _ = try await Admin(client).callRegistry(
                "POST", ["subjects", "t-value", "versions"],
                body: bytes(#"{"schema":"\"string\"","ruleSet":{"domainRules":[\#(rule)]}}"#))
            for schema in [nil, #""string""#] {
                let error = await #expect(throws: SerdeError.self) {
                    try await serialized("secret", .avro(SchemaRegistry(client), schema: schema))
                }
                #expect(error?.description.contains("rules for writers") == true)
            }
        }
    }

    @Test("tasks share a call, which outlives a cancelled one, and the cache is bounded")
    func cache() async throws {
        let cache = AnswerCache<Int, String>(capacity: 2)
        let answer = PendingResult<String>()
        let calls: [@Sendable () async throws -> String] = [{ try await answer.value() }, { "not shared" }]
        for call in calls {
            let task = Task { try await cache.answer(for: 1, ask: call) }
            task.cancel()
            await #expect(throws: ClientError.self) { try await task.value }
        }
        answer.finish(.success("first"))
        #expect(try await cache.answer(for: 1) { "second" } == "first")
        for key in [2, 3, 1] { #expect(try await cache.answer(for: key) { "third" } == "third") }
    }
}
