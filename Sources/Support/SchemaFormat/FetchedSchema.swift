public import TextFormats

/// A schema with all that is needed to parse it: the registry's response to a request with `parameter`.
public struct FetchedSchema: Sendable {
    /// dmq's addition to Confluent's interface, which saves a request for each reference.
    public static let parameter = (name: "withReferences", value: "true")
    public static let referencesField = "referencedSchemas"

    public let id: Int32
    public let source: SchemaSource
    public let references: [ReferencedSchema]

    public init(_ json: OrderedJSON) throws(SchemaError) {
        guard let id = json["id"]?.int32 else { throw .invalidSchema("the registry's response has no ID") }
        self.id = id
        source = try SchemaSource(json)
        references = (json[Self.referencesField]?.array ?? []).map {
            ReferencedSchema(name: $0["name"]?.text ?? "", text: $0["schema"]?.text ?? "")
        }
    }

    /// Refuses a schema with rules for writers. Such a rule may encrypt a field, so it must not be skipped.
    public func checkWritable() throws(SchemaError) {
        for list in ["domainRules", "encodingRules"] {
            for rule in source.ruleSet?[list]?.array ?? []
            where rule["disabled"]?.boolean != true && rule["mode"]?.text != "READ" {
                throw .invalidSchema("schema \(id) has rules for writers, which dmq does not execute")
            }
        }
    }
}
