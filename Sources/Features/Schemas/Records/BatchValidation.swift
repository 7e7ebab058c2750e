internal import Base
public import RecordFormat
internal import SchemaFormat

/// The result of checking a producer's records against the registry. Null keys and values always pass.
public struct BatchValidation: Sendable {
    public private(set) var violationCount = 0
    /// The first of the records that violate the rule, and the reason for the very first.
    public private(set) var recordIndexes: [Int32] = []
    public private(set) var reason: String?
    /// The violations that another state of the registry could accept.
    public private(set) var missCount = 0
    public private(set) var approved = ApprovedIDs()

    /// A response names no more records.
    private static let indexCount = 1_000

    public init(
        _ batches: RawSpan, _ rule: ValidationRule, _ state: RegistryState, _ decompressor: Decompressor
    ) {
        var keys = rule.key.map { PartValidation(part: .key, strategy: $0, rule: rule, state: state) }
        var values = rule.value.map { PartValidation(part: .value, strategy: $0, rule: rule, state: state) }
        var index: Int32 = 0
        do throws(RecordBatchError) {
            try RecordBatch.forEachBatch(in: batches) { batch, header throws(RecordBatchError) in
                // The log refuses a batch that was damaged on its way, with an error that producers retry.
                guard RecordBatch.checksum(of: batch) == header.crc else { return }
                var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                while let record = try cursor.next() {
                    var problem: String?
                    if let key = record.key { problem = keys?.problem(key, of: record) }
                    if problem == nil, let value = record.value {
                        problem = values?.problem(value, of: record)
                    }
                    if let problem { addViolation(index, problem) }
                    index += 1
                }
            }
        } catch {
            addViolation(index, "it cannot be read: \(error)")
        }
        missCount = (keys?.missCount ?? 0) + (values?.missCount ?? 0)
        (approved.keys, approved.values) = (keys?.approved ?? [], values?.approved ?? [])
    }

    private mutating func addViolation(_ index: Int32, _ problem: String) {
        violationCount += 1
        if recordIndexes.count < Self.indexCount { recordIndexes.append(index) }
        // A response repeats the reason for each record.
        if reason == nil {
            reason = "record \(index): \(String(decoding: problem.utf8.prefix(500), as: UTF8.self))"
        }
    }
}

/// Checks the keys, or the values, of a producer's records.
private struct PartValidation {
    private struct Use: Hashable {
        let id: SchemaID
        let recordName: ExactName?
    }

    let part: RecordPart
    let strategy: SubjectStrategy
    let rule: ValidationRule
    let state: RegistryState
    private(set) var approved: Set<SchemaID> = []
    private(set) var missCount = 0
    private var memberships: [Use: Bool] = [:]

    init(part: RecordPart, strategy: SubjectStrategy, rule: ValidationRule, state: RegistryState) {
        self.part = part
        self.strategy = strategy
        self.rule = rule
        self.state = state
    }

    mutating func problem(_ bytes: RawSpan, of record: RecordView) -> String? {
        do throws(SchemaError) {
            if let header = record.schemaHeader(of: part) {
                guard let framed = FramedPayload([UInt8](copying: bytes), header: header) else {
                    return "the header \(part.headerName) has no schema ID"
                }
                try check(framed.id, framed.payload.span.bytes)
            } else {
                guard let id = SchemaID(prefixOf: bytes) else {
                    return "the \(part) has no schema ID; write it with a serializer of the schema registry"
                }
                try check(id, bytes.extracting(droppingFirst: id.byteCount))
            }
            return nil
        } catch {
            return "the \(part) is refused: \(error)"
        }
    }

    private mutating func check(_ id: SchemaID, _ payload: RawSpan) throws(SchemaError) {
        guard let schema = state.schemas(named: id).first else {
            missCount += 1
            throw .invalidData("schema \(id) is not registered")
        }
        let name = strategy == .topicName ? nil : try state.parsed(schema).recordName(of: payload)
        let use = Use(id: id, recordName: name.map(ExactName.init))
        if memberships[use] != true {
            guard let subject = strategy.subject(of: part, topic: rule.topic, record: name) else {
                throw .invalidData("schema \(id) has no record name for its subject")
            }
            if memberships[use] == nil { memberships[use] = isVersion(id, of: state.target(of: subject)) }
            guard memberships[use] == true else {
                missCount += 1
                throw .invalidData("schema \(id) is no version of the subject \(quotedText(subject))")
            }
            // In Protobuf the payload selects the message, and with it the subject.
            if !rule.checksPayloads, strategy == .topicName || schema.source.type != .protobuf {
                approved.insert(id)
            }
        }
        if rule.checksPayloads { try state.parsed(schema).validate(payload) }
    }

    private func isVersion(_ id: SchemaID, of subject: String) -> Bool {
        let schemas = state.schemas(named: id)
        return state.subjects[subject]?.last { !$0.isDeleted && schemas.contains($0.schema) } != nil
    }
}
