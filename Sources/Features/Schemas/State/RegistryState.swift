internal import Base
public import RecordFormat
internal import SchemaFormat

/// The place of a version.
struct VersionKey: Hashable, Sendable, Comparable {
    private let name: ExactName
    let number: Int32

    init(_ subject: String, _ number: Int32) {
        name = ExactName(subject)
        self.number = number
    }

    var subject: String { name.text }

    static func < (left: VersionKey, right: VersionKey) -> Bool {
        left.name == right.name ? left.number < right.number : left.subject < right.subject
    }
}

struct SubjectVersion: Sendable {
    let key: VersionKey
    var schema: StoredSchema
    /// A soft-deleted version is hidden, but its schema stays readable by ID.
    var isDeleted = false
    var origin = VersionOrigin.own
}

/// A record that dmq does not serve.
struct SkippedRecord: Sendable {
    let offset: Offset
    let subject: String?
    let reason: String
}

/// What the records of `_schemas` add up to. Replaying them parses schemas only if two texts claim one ID.
public struct RegistryState: Sendable {
    /// Each list is sorted, and none is empty.
    private(set) var subjects: NameDictionary<[SubjectVersion]> = [:]
    private(set) var schemas: [Int32: StoredSchema] = [:]
    private(set) var uses: [Int32: Set<VersionKey>] = [:]
    /// Imports can give a schema several IDs.
    private(set) var ids: [SchemaGUID: [Int32]] = [:]
    /// For each version, those that refer to it.
    private(set) var referrers: [VersionKey: Set<VersionKey>] = [:]
    /// In these two, the empty name stands for all subjects.
    private var configurations: NameDictionary<SubjectConfiguration> = [:]
    private var modes: NameDictionary<RegistryMode> = [:]
    private(set) var highestID: Int32 = 0
    /// The `IDSource.writer` of the last change that dmq has made.
    private(set) var lastWriter: String?
    let parsedSchemas = ParsedSchemas()
    let submittedTexts = SubmittedTexts()
    /// The schemas whose text another registry has printed.
    private(set) var foreignIDs: Set<Int32> = []
    private(set) var sequence = RedpandaSequence()
    private(set) var remains = ForeignRemains()
    /// For each ID, the last version that has lost a race at Redpanda.
    private var voidVersions: [Int32: SubjectVersion] = [:]
    /// It goes on serving the IDs of these versions until their records are compacted away.
    private(set) var removedByKarapace: [Int32: VersionKey] = [:]
    /// The skipped records that no later one has replaced, by their keys.
    private(set) var skipped: [[UInt8]: SkippedRecord] = [:]

    /// The offset of the next record to replay.
    public private(set) var endOffset = Offset.zero
    /// Records that cannot be used are skipped, and stay in the topic.
    public private(set) var skippedCount = 0
    public private(set) var firstSkipped: String?

    public init() {}

    public var subjectCount: Int { subjects.count }
    public var schemaCount: Int { schemas.count }

    // MARK: Look-ups

    subscript(key: VersionKey) -> SubjectVersion? {
        guard let versions = subjects[key.subject] else { return nil }
        let index = Self.index(of: key.number, in: versions)
        return index < versions.count && versions[index].key.number == key.number ? versions[index] : nil
    }

    func schemas(named id: SchemaID) -> [StoredSchema] {
        switch id {
        case .number(let number): schemas[number].map { [$0] } ?? []
        case .guid(let guid): (ids[guid] ?? []).compactMap { schemas[$0] }
        }
    }

    func latestVersion(of subject: String) -> SubjectVersion? { subjects[subject]?.last { !$0.isDeleted } }

    /// The subject itself, unless it is an alias.
    func target(of subject: String) -> String { configurations[subject]?.alias ?? subject }

    var configuredSubjects: [String] { configurations.keys.filter { !$0.isEmpty } }

    func ownConfiguration(of subject: String?) -> SubjectConfiguration? { configurations[subject ?? ""] }
    func ownMode(of subject: String?) -> RegistryMode? { modes[subject ?? ""] }

    func configuration(of subject: String?) -> SubjectConfiguration {
        let inherited: SubjectConfiguration = subject == nil ? .standard : configuration(of: nil)
        return ownConfiguration(of: subject)?.inheriting(from: inherited) ?? inherited
    }

    func mode(of subject: String?) -> RegistryMode {
        let global = ownMode(of: nil) ?? .readWrite
        return global == .readOnlyOverride ? global : ownMode(of: subject) ?? global
    }

    /// The index of the first version with at least this number.
    private static func index(of number: Int32, in versions: [SubjectVersion]) -> Int {
        var (low, high) = (0, versions.count)
        while low < high {
            let middle = (low + high) / 2
            if versions[middle].key.number < number { low = middle + 1 } else { high = middle }
        }
        return low
    }

    // MARK: Replay

    /// Replays whole batches, and leaves out the records before `endOffset`.
    /// - Parameter end: the offset that the log was read up to. Compaction may have left no batch there.
    public mutating func replay(_ batches: [UInt8], upTo end: Offset? = nil) throws(RecordBatchError) {
        let decompressor = Decompressor()
        try RecordBatch.forEachBatch(in: batches.span.bytes) { batch, header throws(RecordBatchError) in
            try RecordBatch.validate(batch, header: header)
            if header.attributes.isTransactional { sequence.noteTransaction() }
            for record in try RecordBatch.records(of: batch, header: header, decompressor: decompressor)
            where record.offset >= endOffset && !header.attributes.isControl {
                replay(record)
            }
            endOffset = max(endOffset, header.nextOffset)
        }
        if let end { endOffset = max(endOffset, end) }
    }

    public mutating func replay(_ record: Record) {
        do throws(SchemaError) {
            guard let entry = try TopicEntry(record) else { return }
            let admitted = sequence.admit(entry)
            if admitted.isEmpty { noteVoid(entry) }
            for entry in admitted { replay(entry) }
        } catch {
            skip(
                SkippedRecord(offset: record.offset, subject: nil, reason: "\(error)"), key: record.key ?? [])
        }
        if record.value?.isEmpty != false { skipped[record.key ?? []] = nil }
    }

    private mutating func replay(_ entry: TopicEntry) {
        do throws(SchemaError) {
            guard let record = try RegistryRecord(entry) else { return }
            remains.note(entry, record)
            if case .removal(let key) = record, entry.isDeletionOfKarapace { noteRemovalByKarapace(of: key) }
            try apply(record)
            skipped[entry.keyBytes] = nil
        } catch {
            remains.noteRival(entry)
            skip(
                SkippedRecord(offset: entry.offset, subject: entry.subject, reason: "\(error)"),
                key: entry.keyBytes)
        }
    }

    private mutating func skip(_ record: SkippedRecord, key: [UInt8]) {
        skipped[key] = record
        skippedCount += 1
        if firstSkipped == nil { firstSkipped = "offset \(record.offset): \(record.reason)" }
    }

    /// Earlier releases have served such a version, so records may have its ID.
    private mutating func noteVoid(_ entry: TopicEntry) {
        guard let record = try? RegistryRecord(entry) else { return }
        remains.note(entry, record)
        guard case .version(let version) = record else { return }
        voidVersions[version.schema.id] = version
        highestID = max(highestID, version.schema.id)
    }

    private mutating func noteRemovalByKarapace(of key: VersionKey) {
        if let id = self[key]?.schema.id { removedByKarapace[id] = key }
        guard subjects[key.subject]?.count == 1, self[key] != nil, configurations[key.subject] != nil else {
            return
        }
        configurations[key.subject] = nil
        remains.noteDroppedLevel(of: key.subject)
    }

    private mutating func apply(_ record: RegistryRecord) throws(SchemaError) {
        switch record {
        case .version(let version): try insert(version)
        case .removal(let key): remove(key)
        case .softDeletion(let subject, let last):
            subjects[subject] = subjects[subject]?.map {
                SubjectVersion(
                    key: $0.key, schema: $0.schema, isDeleted: $0.isDeleted || $0.key.number <= last,
                    origin: $0.origin)
            }
        case .clearing(let subject):
            let versions: [SubjectVersion] =
                subject.map { subjects[$0] ?? [] } ?? Array(subjects.values.joined())
            for version in versions.reversed() where version.isDeleted { remove(version.key) }
        case .configuration(let subject, let configuration): configurations[subject ?? ""] = configuration
        case .mode(let subject, let mode): modes[subject ?? ""] = mode
        case .mark(let id, let writer): (highestID, lastWriter) = (max(highestID, id), writer)
        }
    }

    private mutating func insert(_ version: consuming SubjectVersion) throws(SchemaError) {
        let (key, id) = (version.key, version.schema.id)
        // A registry may print a schema differently when it writes the same version again.
        if let known = schemas[id], known.source.text != version.schema.source.text,
            self[key]?.schema !== known,
            !ComparedSchema(version.schema, self).isEquivalent(to: ComparedSchema(known, self))
        {
            // An earlier release has handed the ID out for a void record, and it must keep that meaning.
            guard version.origin == .own, let void = voidVersions[id], uses[id] == [void.key],
                void.schema.source.isSame(as: version.schema.source)
            else {
                let owner = quotedText(uses[id]?.min()?.subject ?? "")
                throw .invalidData(
                    "the ID \(id) of version \(key.number) belongs to another schema already, in \(owner)")
            }
            try insert(void)
        }
        remove(key)
        if let known = schemas[id] {
            version.schema = known
        } else {
            schemas[id] = version.schema
            ids[version.schema.guid, default: []].append(id)
        }
        highestID = max(highestID, id)
        if version.origin != .own { foreignIDs.insert(id) }
        uses[id, default: []].insert(key)
        for reference in version.schema.source.references {
            referrers[VersionKey(reference.subject, reference.version), default: []].insert(key)
        }
        let index = Self.index(of: key.number, in: subjects[key.subject] ?? [])
        subjects[key.subject, default: []].insert(version, at: index)
    }

    private mutating func remove(_ key: VersionKey) {
        guard let schema = self[key]?.schema else { return }
        let index = Self.index(of: key.number, in: subjects[key.subject] ?? [])
        subjects[key.subject, default: []].remove(at: index)
        if subjects[key.subject]?.isEmpty == true { subjects[key.subject] = nil }
        for reference in schema.source.references {
            let referenced = VersionKey(reference.subject, reference.version)
            referrers[referenced]?.remove(key)
            if referrers[referenced]?.isEmpty == true { referrers[referenced] = nil }
        }
        uses[schema.id]?.remove(key)
        guard uses[schema.id]?.isEmpty == true else { return }
        uses[schema.id] = nil
        schemas[schema.id] = nil
        foreignIDs.remove(schema.id)
        ids[schema.guid]?.removeAll { $0 == schema.id }
        if ids[schema.guid]?.isEmpty == true { ids[schema.guid] = nil }
    }
}
