internal import TextFormats

/// What a JSON value looks like, as JSON Schema (2020-12, which OpenAPI 3.1 uses) says it.
indirect enum Schema: Sendable {
    case text
    /// One of these words.
    case choice([String])
    /// At least `minimum`, if there is one.
    case integer(minimum: Int64?)
    case number
    case boolean
    /// Any object or array.
    case document
    case list(Schema)
    /// An object whose keys are not known beforehand.
    case map(Schema)
    /// An object with these fields and no others.
    case object([SchemaField])
    /// One of `SchemaTable`.
    case named(String)
    case orNull(Schema)
    case oneOf([Schema])

    static let integer = Schema.integer(minimum: nil)
    static let count = Schema.integer(minimum: 0)

    func write(_ json: inout JSONText) {
        json.object { writeFields(&$0) }
    }

    func writeFields(_ json: inout JSONText) {
        switch self {
        case .text: json.field("type", "string")
        case .choice(let words):
            json.field("type", "string")
            json.array("enum") { json in for word in words { json.value(word) } }
        case .integer(let minimum):
            json.field("type", "integer")
            if let minimum { json.field("minimum", minimum) }
        case .number: json.field("type", "number")
        case .document: json.array("type") { json in for name in ["object", "array"] { json.value(name) } }
        case .boolean: json.field("type", "boolean")
        case .list(let item):
            json.field("type", "array")
            item.write("items", &json)
        case .map(let value):
            json.field("type", "object")
            value.write("additionalProperties", &json)
        case .object(let fields): Self.write(fields, &json)
        case .named(let name): json.field("$ref", "#/components/schemas/\(name)")
        case .orNull(let schema):
            json.array("anyOf") { json in
                schema.write(&json)
                json.object { $0.field("type", "null") }
            }
        case .oneOf(let schemas):
            json.array("anyOf") { json in for schema in schemas { schema.write(&json) } }
        }
    }

    private static func write(_ fields: [SchemaField], _ json: inout JSONText) {
        json.field("type", "object")
        json.field("additionalProperties", false)
        json.array("required") { json in
            for field in fields where !field.isOptional { json.value(field.name) }
        }
        json.object("properties") { json in
            for field in fields {
                json.object(field.name) { json in
                    field.schema.writeFields(&json)
                    if let meaning = field.meaning { json.field("description", meaning) }
                }
            }
        }
    }

    func write(_ key: String, _ json: inout JSONText) { json.object(key) { writeFields(&$0) } }
}

/// A field of an object.
struct SchemaField: Sendable {
    let name: String
    let schema: Schema
    var isOptional: Bool
    let meaning: String?

    init(_ name: String, _ schema: Schema, isOptional: Bool = false, _ meaning: String? = nil) {
        self.name = name
        self.schema = schema
        self.isOptional = isOptional
        self.meaning = meaning
    }
}
