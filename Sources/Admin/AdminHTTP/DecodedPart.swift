internal import SchemaFormat
internal import TextFormats

/// A key or value that names a schema, as JSON.
struct DecodedPart {
    let part: RecordPart
    let id: SchemaID
    /// The JSON in UTF-8. Responses carry it as a string, so that it can be cut, and no reader rounds its
    /// numbers.
    let content: Result<[UInt8], SchemaError>

    static let fields: [SchemaField] = RecordPart.allCases.map {
        SchemaField(
            "\($0.rawValue)Decoded", .named("Decoded"), isOptional: true,
            "with decode=true, if the \($0.rawValue) names a schema")
    }

    static let schema = Schema.object([
        SchemaField("schemaId", .integer, isOptional: true),
        SchemaField("schemaGuid", .text, isOptional: true, "in place of the ID"),
        SchemaField("json", .text, isOptional: true, "the text of a JSON value"),
        SchemaField("error", .text, isOptional: true, "why there is no JSON"),
    ])

    var text: [UInt8]? { try? content.get() }

    func cut(to byteCount: Int) -> DecodedPart {
        DecodedPart(part: part, id: id, content: content.map { RecordJSON.cut($0, byteCount) ?? [] })
    }

    func write(_ json: inout JSONText) {
        json.object("\(part.rawValue)Decoded") { json in
            switch id {
            case .number(let number): json.field("schemaId", number)
            case .guid(let guid): json.field("schemaGuid", guid.description)
            }
            switch content {
            case .success(let text): json.field("json", String(decoding: text, as: UTF8.self))
            case .failure(let error): json.field("error", error.description)
            }
        }
    }
}
