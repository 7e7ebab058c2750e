internal import AvroFormat
internal import Base
internal import SchemaFormat
internal import TextFormats

/// The Avro schemas in dmq's schema registry, reached over a client's connections. It caches schemas by
/// their IDs, so serializers and deserializers should share one instance. It is thread-safe.
///
/// Calls throw a `Refusal` or a `ClientError`.
public final class SchemaRegistry: Sendable {
    /// A registered schema that defines a type for another schema.
    public struct Reference: Sendable, Hashable {
        /// The full name of the type.
        public let name: String
        public let subject: String
        public let version: Int32

        public init(name: String, subject: String, version: Int32) {
            self.name = name
            self.subject = subject
            self.version = version
        }
    }

    /// A schema in a subject.
    public struct Version: Sendable {
        public let number: Int32
        public let guid: String
        let fetched: FetchedSchema

        public var id: Int32 { fetched.id }
        /// The text as the registry has stored it.
        public var schema: String { fetched.source.text }

        fileprivate init(_ json: OrderedJSON) throws {
            guard let number = json["version"]?.int32, let guid = json["guid"]?.text,
                let fetched = try? FetchedSchema(json)
            else {
                throw SerdeError(
                    description: "the registry's answer is incomplete: \(quotedText(json.printed))")
            }
            self.number = number
            self.guid = guid
            self.fetched = fetched
        }
    }

    /// The registry has refused a call.
    public struct Refusal: Error, Sendable, CustomStringConvertible {
        /// The HTTP status, such as 409 for an incompatible schema. From 500 on, a later attempt may succeed.
        public let status: Int
        /// Confluent's error code, such as 40401 for an unknown subject.
        public let code: Int
        public let description: String
    }

    private let admin: Admin
    private let schemas = AnswerCache<SchemaID, AvroSchema>()

    public init(_ client: Client) { admin = Admin(client) }

    /// Adds an Avro schema to a subject, unless it is there already.
    @discardableResult
    public func register(
        _ schema: String, in subject: String, references: [Reference] = [], normalizes: Bool = false
    ) async throws -> Version {
        try await post(schema, references, to: ["subjects", subject, "versions"], normalizes: normalizes)
    }

    /// Finds an Avro schema in a subject.
    public func lookUp(
        _ schema: String, in subject: String, references: [Reference] = [], normalizes: Bool = false
    ) async throws -> Version {
        try await post(schema, references, to: ["subjects", subject], normalizes: normalizes)
    }

    /// The highest version of a subject that is not deleted. The registry is asked each time.
    public func latestVersion(of subject: String) async throws -> Version {
        try Version(await call("GET", ["subjects", subject, "versions", "latest"]))
    }

    /// The schema that a record names.
    func schema(_ id: SchemaID) async throws -> AvroSchema {
        try await schemas.answer(for: id) { try AvroSchema(await self.resolvedText(at: id.path)) }
    }

    func parse(_ schema: String, references: [Reference]) async throws -> AvroSchema {
        var referenced: [ReferencedSchema] = []
        for reference in references {
            let text = try await resolvedText(at: [
                "subjects", reference.subject, "versions", "\(reference.version)",
            ])
            referenced.append(ReferencedSchema(name: reference.name, text: text))
        }
        return try AvroSchema(schema, references: referenced)
    }

    /// The registry writes the schema's references out, which saves a call for each of them.
    private func resolvedText(at path: [String]) async throws -> String {
        let json = try await call("GET", path, parameters: [("format", "resolved"), ("deleted", "true")])
        let source = try SchemaSource(json)
        guard source.type == .avro else {
            throw SchemaError.invalidSchema("the schema has the type \(source.type.rawValue), not AVRO")
        }
        return source.text
    }

    private func post(
        _ schema: String, _ references: [Reference], to path: [String], normalizes: Bool
    ) async throws -> Version {
        let source = SchemaSource(
            type: .avro, text: schema,
            references: references.map {
                SchemaReference(name: $0.name, subject: $0.subject, version: $0.version)
            })
        var body = JSONText()
        body.object { source.write(to: &$0) }
        return try Version(
            await call("POST", path, parameters: normalizes ? [("normalize", "true")] : [], body: body.bytes))
    }

    private func call(
        _ method: String, _ path: [String], parameters: [(name: String, value: String)] = [],
        body: [UInt8] = []
    ) async throws -> OrderedJSON {
        let (status, json) = try await admin.callRegistry(method, path, parameters: parameters, body: body)
        if status == 200 { return json }
        let message = json["message"]?.text ?? "status \(status)"
        throw Refusal(
            status: status, code: json["error_code"]?.integer.map { Int($0) } ?? status,
            description: "the schema registry refused \(method) /\(path.joined(separator: "/")): \(message)")
    }
}
