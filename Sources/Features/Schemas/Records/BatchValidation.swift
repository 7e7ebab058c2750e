internal import Base
internal import RecordFormat
internal import SchemaFormat

/// The result of checking a producer's records against the registry. Null keys and values always pass.
public struct BatchValidation: Sendable {
    /// If violations are costly to find, the records after the first few are not checked.
    public private(set) var violationCount = 0
    /// The first of the records that violate the rule, and the reason for the very first.
    public private(set) var recordIndexes: [Int32] = []
    public private(set) var reason: String?
    /// The violations that another state of the registry could accept.
    public private(set) var missCount = 0
    public private(set) var approved = ApprovedIDs()

    /// A response names no more records.
    private static let indexCount = 1_000
    /// The steps for the message of a violation.
    private static let violationStepCount = 200

    init(
        _ batches: RawSpan, _ rule: ValidationRule, _ state: RegistryState, _ decompressor: Decompressor,
        _ budget: inout BatchBudget
    ) {
        var keys = rule.key.map { PartValidation(part: .key, strategy: $0, rule: rule, state: state) }
        var values = rule.value.map { PartValidation(part: .value, strategy: $0, rule: rule, state: state) }
        var index: Int32 = 0
        let limit = budget.stepsLeft
        // One violation decides, so the search for further ones gets only a part of the budget.
        var faultStepsLeft = 2_000_000 + SchemaLimits.stepCount(forByteCount: batches.byteCount)
        budget.spend(batches.byteCount / 64)
        do throws(RecordBatchError) {
            try RecordBatch.forEachBatch(in: batches) { batch, header throws(RecordBatchError) in
                if budget.isSpent || faultStepsLeft < 0 { return }
                // The log refuses a batch that was damaged on its way, with an error that producers retry.
                guard RecordBatch.checksum(of: batch) == header.crc else { return }
                var cursor = try RecordCursor(batch, header: header, decompressor: decompressor)
                while faultStepsLeft >= 0, let record = try cursor.next() {
                    budget.spend(4 + record.headerCount + record.byteCount / (rule.checksPayloads ? 2 : 16))
                    if budget.isSpent { return }
                    let before = budget.stepsLeft
                    var problem: String?
                    if let key = record.key { problem = keys?.problem(key, of: record, &budget) }
                    if problem == nil, let value = record.value {
                        problem = values?.problem(value, of: record, &budget)
                    }
                    if budget.isSpent { return }
                    if let problem {
                        addViolation(index, problem)
                        budget.spend(min(Self.violationStepCount, budget.stepsLeft))
                        faultStepsLeft -= before - budget.stepsLeft
                    }
                    index += 1
                }
            }
        } catch {
            addViolation(index, "it cannot be read: \(error)")
            // The batch may only be too large for this decompressor.
            if budget.isBrief { budget.giveUp() }
        }
        if budget.isSpent {
            addViolation(
                index,
                "checking the batch takes more than the limit of \(limit) steps; "
                    + "send smaller batches, or simplify the schema")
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
    private var last: (stored: StoredSchema, parsed: any ParsedSchema)?

    init(part: RecordPart, strategy: SubjectStrategy, rule: ValidationRule, state: RegistryState) {
        self.part = part
        self.strategy = strategy
        self.rule = rule
        self.state = state
    }

    mutating func problem(_ bytes: RawSpan, of record: RecordView, _ budget: inout BatchBudget) -> String? {
        do throws(SchemaError) {
            if let header = record.schemaHeader(of: part) {
                guard let framed = FramedPayload([UInt8](copying: bytes), header: header) else {
                    return "the header \(part.headerName) has no schema ID"
                }
                try check(framed.id, framed.payload.span.bytes, &budget)
            } else {
                guard let id = SchemaID(prefixOf: bytes) else {
                    return "the \(part) has no schema ID; write it with a serializer of the schema registry"
                }
                try check(id, bytes.extracting(droppingFirst: id.byteCount), &budget)
            }
            return nil
        } catch {
            return "the \(part) is refused: \(error)"
        }
    }

    private mutating func check(_ id: SchemaID, _ payload: RawSpan, _ budget: inout BatchBudget)
        throws(SchemaError)
    {
        guard let schema = state.schemas(named: id).first else {
            missCount += 1
            throw .invalidData("schema \(id) is not registered")
        }
        let name = strategy == .topicName ? nil : try parsed(schema, &budget).recordName(of: payload)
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
        if rule.checksPayloads { try parsed(schema, &budget).validate(payload, stepsLeft: &budget.stepsLeft) }
    }

    private mutating func parsed(_ schema: StoredSchema, _ budget: inout BatchBudget) throws(SchemaError)
        -> any ParsedSchema
    {
        if let last, last.stored === schema { return last.parsed }
        guard let parsed = try state.parsedForRecords(schema, byteLimit: &budget.schemaBytesLeft) else {
            budget.giveUp()
            throw .beyondLimit("schema \(schema.id) is not parsed yet")
        }
        last = (schema, parsed)
        return parsed
    }

    private func isVersion(_ id: SchemaID, of subject: String) -> Bool {
        let schemas = state.schemas(named: id)
        return state.subjects[subject]?.last { !$0.isDeleted && schemas.contains($0.schema) } != nil
    }
}
