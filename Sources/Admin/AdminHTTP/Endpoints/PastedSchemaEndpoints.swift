internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// Decodes and encodes payloads with a schema that the request brings, and that need not be registered.
enum PastedSchemaEndpoints {
    static let all = [
        Endpoint(
            "POST", "/api/v1/schemas/decode", "decodePayloads",
            "Checks payloads against a schema, and returns them as JSON.",
            body: .object(
                schemaFields + [SchemaField("payloads", .list(.text), "in Base64, without a schema ID")]),
            answer: results("json", "the text of a JSON value"), run: decode),
        Endpoint(
            "POST", "/api/v1/schemas/encode", "encodeValues", "Turns JSON into the payloads of a schema.",
            body: .object(
                schemaFields + [SchemaField("values", .list(.text), "the text of a JSON value each")]),
            answer: results("payload", "in Base64, without a schema ID"), run: encode),
    ]

    private static let schemaFields = [
        SchemaField(
            "schemaType", .choice(SchemaType.allCases.map(\.rawValue)), isOptional: true, "by default AVRO"),
        SchemaField("schema", .text),
        SchemaField(
            "references", .list(.object([SchemaField("name", .text), SchemaField("schema", .text)])),
            isOptional: true,
            "the schemas that it uses, each after those that it uses itself"),
        SchemaField(
            "message", .text, isOptional: true,
            "for Protobuf: the message to encode, or that of payloads without message indexes"),
    ]

    private static func results(_ name: String, _ meaning: String) -> Endpoint.Content {
        let fields = [
            SchemaField(name, .text, isOptional: true, meaning),
            SchemaField("error", .text, isOptional: true),
        ]
        return .json(.object([SchemaField("results", .list(.object(fields)))]))
    }

    @Sendable private static func decode(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        try convert(call, from: "payloads", to: "json") { schema, message, text throws(SchemaError) in
            guard let bytes = Base64.bytes(text) else { throw .invalidData("the payload is not Base64") }
            let payload = message == nil ? bytes : try schema.selector(ofMessage: message) + bytes
            try schema.validate(payload.span.bytes)
            return try schema.json(of: payload)
        }
    }

    @Sendable private static func encode(_ call: Call) throws(RequestRefusal) -> HTTPAnswer {
        try convert(call, from: "values", to: "payload") { schema, message, text throws(SchemaError) in
            Base64.text(try schema.payload(of: Array(text.utf8), message: message))
        }
    }

    private static func convert(
        _ call: Call, from input: String, to output: String,
        _ transform: (any ParsedSchema, _ message: String?, String) throws(SchemaError) -> String
    ) throws(RequestRefusal) -> HTTPAnswer {
        let body = try BodyReader(call.body, fields: schemaFields.map(\.name) + [input])
        let (schema, message) = (try parse(body), try body.textIfGiven("message"))
        guard let items = body.valueIfGiven(input)?.array, items.allSatisfy({ $0.text != nil }) else {
            throw body.wrong(input, "is not a list of strings")
        }
        return HTTPAnswer.json { json in
            json.array("results") { json in
                for item in items.compactMap(\.text) {
                    json.object { json in
                        do throws(SchemaError) {
                            guard json.bytes.count < SchemaLimits.decodedByteCount else {
                                throw .beyondLimit("the response is full; send fewer at a time")
                            }
                            json.field(output, try transform(schema, message, item))
                        } catch {
                            json.field("error", error.description)
                        }
                    }
                }
            }
        }
    }

    private static func parse(_ body: BodyReader) throws(RequestRefusal) -> any ParsedSchema {
        let type =
            try body.choiceIfGiven("schemaType", SchemaType.allCases.map { ($0.rawValue, $0) }) ?? .avro
        guard let listed = (body.valueIfGiven("references") ?? .array([])).array,
            listed.count <= SchemaLimits.referenceCount
        else {
            throw body.wrong("references", "is not a list of at most \(SchemaLimits.referenceCount) objects")
        }
        var references: [ReferencedSchema] = []
        for item in listed {
            let reference = try BodyReader(item, at: "a reference", fields: ["name", "schema"])
            references.append(
                ReferencedSchema(name: try reference.text("name"), text: try reference.text("schema")))
        }
        let text = try body.text("schema")
        do throws(SchemaError) {
            return try type.parse(text, references: references)
        } catch {
            throw .badRequest(
                "The schema cannot be used: \(error).", hint: "Check its text and its schemaType.")
        }
    }
}
