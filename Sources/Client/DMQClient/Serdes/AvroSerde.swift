internal import AvroFormat
internal import Base
internal import RecordFormat
internal import SchemaFormat

extension Serde where Value: Codable {
    /// Avro, with the ID of its schema as Confluent's serializers write it.
    /// - Parameter schema: the text of the schema with which values are written, and to which records of
    ///   other versions are converted. Without it, values are written with the subject's latest version, and
    ///   records are read with their own.
    public static func avro(
        _ registry: SchemaRegistry, schema: String? = nil,
        configuration: AvroConfiguration = AvroConfiguration()
    ) -> Serde {
        let avro = AvroSerde(registry, text: schema, configuration)
        return Serde(
            serialize: { value, context in
                do {
                    return try await avro.bytes(of: AvroValueEncoder.value(of: value), &context)
                } catch let error as SchemaError {
                    throw context.failure(to: "write", error)
                }
            },
            deserialize: { bytes, context in
                do {
                    return try AvroValueDecoder(await avro.value(of: bytes, context)).decode(Value.self)
                } catch let error as SchemaError {
                    throw context.failure(to: "read", error)
                }
            })
    }
}

extension SerdeContext {
    fileprivate var part: RecordPart { isKey ? .key : .value }

    fileprivate func namesSchema(_ header: RecordHeader) -> Bool {
        header.key.elementsEqual(part.headerName.utf8)
    }

    fileprivate func failure(to verb: String, _ error: SchemaError) -> SerdeError {
        SerdeError(
            description:
                "cannot \(verb) a \(part.rawValue) of the topic \(quotedText(topic)) as Avro: \(error)")
    }
}

/// The part of `Serde.avro` that does not depend on the program's type.
private final class AvroSerde: Sendable {
    private let registry: SchemaRegistry
    private let text: String?
    private let configuration: AvroConfiguration
    /// Holds the parsed `text`, which may have to wait for its references.
    private let parsed = AnswerCache<Bool, AvroSchema>()
    private let subjectIDs = AnswerCache<ExactName, SchemaID>()

    init(_ registry: SchemaRegistry, text: String?, _ configuration: AvroConfiguration) {
        self.registry = registry
        self.text = text
        self.configuration = configuration
    }

    func bytes(of value: AvroValue, _ context: inout SerdeContext) async throws -> [UInt8] {
        let id: SchemaID
        let payload: [UInt8]
        if let schema = try await ownSchema() {
            // The value is checked first, so that a schema that does not fit the program is not registered.
            payload = try schema.payload(of: value)
            id = try await schemaID(in: subject(context, recordName: Self.recordName(payload, schema)))
        } else {
            id = try await schemaID(in: subject(context, recordName: nil))
            payload = try await registry.schema(id).payload(of: value)
        }
        // A header that was copied from another record would take precedence over the ID.
        context.headers = context.headers.filter { !context.namesSchema($0) }
        guard configuration.usesHeader else { return id.bytes + payload }
        context.headers.append(RecordHeader(context.part.headerName, id.bytes))
        return payload
    }

    func value(of bytes: [UInt8], _ context: SerdeContext) async throws -> AvroValue {
        guard
            let framed = FramedPayload(bytes, header: context.headers.last(where: context.namesSchema)?.value)
        else {
            throw SchemaError.invalidData("neither its first bytes nor a header name a schema")
        }
        let writer = try await registry.schema(framed.id)
        let reader = try await ownSchema() ?? writer
        let payload = framed.payload
        return try reader.value(of: payload.span.bytes, writtenWith: writer)
    }

    private func ownSchema() async throws -> AvroSchema? {
        guard let text else { return nil }
        return try await parsed.answer(for: true) { [self] in
            try await registry.parse(text, references: configuration.references)
        }
    }

    private func subject(_ context: SerdeContext, recordName: String?) throws -> String {
        let strategy: SubjectStrategy
        switch configuration.subjectNaming {
        case .topic: strategy = .topicName
        case .record: strategy = .recordName
        case .topicAndRecord: strategy = .topicRecordName
        case .fixed(let subject): return subject
        }
        guard let subject = strategy.subject(of: context.part, topic: context.topic, record: recordName)
        else {
            throw SchemaError.invalidSchema(
                "to name the subject after a record, give the serde that record's schema")
        }
        return subject
    }

    private static func recordName(_ payload: [UInt8], _ schema: AvroSchema) -> String? {
        schema.recordName(of: payload.span.bytes)
    }

    private func schemaID(in subject: String) async throws -> SchemaID {
        try await subjectIDs.answer(for: ExactName(subject)) { [self] in
            let version = try await version(in: subject)
            try version.fetched.checkWritable()
            guard configuration.usesHeader, let guid = SchemaGUID(version.guid) else {
                return .number(version.id)
            }
            return .guid(guid)
        }
    }

    private func version(in subject: String) async throws -> SchemaRegistry.Version {
        guard let text else { return try await registry.latestVersion(of: subject) }
        let (references, normalizes) = (configuration.references, configuration.normalizes)
        return configuration.registersSchema
            ? try await registry.register(text, in: subject, references: references, normalizes: normalizes)
            : try await registry.lookUp(text, in: subject, references: references, normalizes: normalizes)
    }
}
