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
}

/// What the records of `_schemas` add up to. Replaying them parses no schema.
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
            if let parsed = try RegistryRecord(key: record.key ?? [], value: record.value) {
                try apply(parsed)
            }
        } catch {
            skippedCount += 1
            if firstSkipped == nil { firstSkipped = "offset \(record.offset): \(error)" }
        }
    }

    private mutating func apply(_ record: RegistryRecord) throws(SchemaError) {
        switch record {
        case .version(let version): try insert(version)
        case .removal(let key): remove(key)
        case .softDeletion(let subject, let last):
            subjects[subject] = subjects[subject]?.map {
                SubjectVersion(
                    key: $0.key, schema: $0.schema, isDeleted: $0.isDeleted || $0.key.number <= last)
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
            self[key]?.schema !== known
        {
            throw .invalidData("the ID \(id) belongs to another schema already")
        }
        remove(key)
        if let known = schemas[id] {
            version.schema = known
        } else {
            schemas[id] = version.schema
            ids[version.schema.guid, default: []].append(id)
        }
        highestID = max(highestID, id)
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
        ids[schema.guid]?.removeAll { $0 == schema.id }
        if ids[schema.guid]?.isEmpty == true { ids[schema.guid] = nil }
    }
}
