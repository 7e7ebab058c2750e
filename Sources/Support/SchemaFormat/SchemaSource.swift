internal import Base
public import TextFormats

/// The formats, by their names in the registry.
public enum SchemaType: String, Sendable, CaseIterable {
    case avro = "AVRO"
    case json = "JSON"
    case protobuf = "PROTOBUF"
}

/// Says which registered version a name in a schema stands for.
public struct SchemaReference: Sendable, Equatable {
    public var name: String
    public var subject: String
    /// In a request, -1 means the latest.
    public var version: Int32

    public init(name: String, subject: String, version: Int32) {
        self.name = name
        self.subject = subject
        self.version = version
    }
}

/// A schema as the registry's requests, responses and records carry it.
public struct SchemaSource: Sendable {
    public var type: SchemaType
    public var text: String
    public var references: [SchemaReference]
    /// The parts of a data contract. The registry keeps them for the clients that act on them.
    public var metadata: OrderedJSON?
    public var ruleSet: OrderedJSON?

    public init(type: SchemaType, text: String, references: [SchemaReference] = []) {
        self.type = type
        self.text = text
        self.references = references
    }

    /// Reads the fields of an object. A missing text is empty.
    public init(_ json: OrderedJSON) throws(SchemaError) {
        let name = try json.field("schemaType", "a string", \.text) ?? ""
        guard let type = name.isEmpty ? .avro : SchemaType(rawValue: name) else {
            throw .invalidSchema("the schemaType \(quotedText(name)) is not AVRO, JSON or PROTOBUF")
        }
        self.init(type: type, text: try json.field("schema", "a string with the schema's text", \.text) ?? "")
        for reference in try json.field("references", "an array", \.array) ?? [] {
            guard let name = reference["name"]?.text, let subject = reference["subject"]?.text,
                let version = reference["version"]?.int32
            else { throw .invalidSchema("each reference needs a name, a subject and a version number") }
            references.append(SchemaReference(name: name, subject: subject, version: version))
        }
        metadata = try json.field("metadata", "an object", \.fields).map { .object($0) }
        ruleSet = try json.field("ruleSet", "an object", \.fields).map { .object($0) }
    }

    /// Writes the fields into an open object.
    public func write(to json: inout JSONText) {
        json.field("schemaType", type.rawValue)
        if !references.isEmpty {
            json.array("references") { json in
                for reference in references {
                    json.object { json in
                        json.field("name", reference.name)
                        json.field("subject", reference.subject)
                        json.field("version", reference.version)
                    }
                }
            }
        }
        if let metadata { json.field("metadata", rawJSON: metadata.printed) }
        if let ruleSet { json.field("ruleSet", rawJSON: ruleSet.printed) }
        json.field("schema", text)
    }
}

extension OrderedJSON {
    /// IDs and versions have 32 bits. Confluent's registry also reads them from strings.
    public var int32: Int32? { integer.flatMap { Int32(exactly: $0) } ?? text.flatMap { Int32($0) } }

    /// The value of a field; nil if it is missing or null.
    /// - Parameter kind: describes what `read` accepts.
    public func field<Value>(_ name: String, _ kind: String, _ read: (OrderedJSON) -> Value?)
        throws(SchemaError) -> Value?
    {
        guard let field = self[name], !field.isNull else { return nil }
        guard let value = read(field) else { throw .invalidSchema("the field \(name) must be \(kind)") }
        return value
    }
}
