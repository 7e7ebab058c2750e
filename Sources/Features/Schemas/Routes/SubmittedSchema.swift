internal import Base
internal import SchemaFormat
internal import TextFormats

/// The schema in the body of a call, parsed and printed as it would be stored.
struct SubmittedSchema {
    let parsed: any ParsedSchema
    let isDescriptor: Bool
    /// The ID and the version that the caller asks for.
    let id: Int32?
    let version: Int32?
    /// The version -1 asks for the schema to be the latest, even if an earlier version has it.
    private let wantsLatest: Bool
    private let nextNumber: Int
    private let given: SchemaSource
    private let latest: SchemaSource?
    private let form: SchemaForm
    private let state: RegistryState

    init(_ view: RegistryView, _ subject: String) throws(RegistryError) {
        let body = OrderedJSON.object(try view.call.fields())
        if ["schemaTagsToAdd", "schemaTagsToRemove"].contains(where: { body[$0]?.array?.isEmpty == false }) {
            throw .notServed("the editing of tags")
        }
        state = view.state
        latest = state.latestVersion(of: subject)?.schema.source
        form =
            view.call.flag("normalize") || state.configuration(of: subject).normalizes
            ? .normalized : .canonical
        id = try Self.positive("id", body)
        version = try Self.positive("version", body)
        wantsLatest = body["version"]?.int32 == -1
        nextNumber = Int(state.subjects[subject]?.last?.key.number ?? 0) + 1
        var source = try RegistryError.translating(try SchemaSource(body))
        try RegistryError.translating(try source.checkContract())
        if source.text.isEmpty {
            // A data contract can change without its schema.
            guard let latest, source.metadata != nil || source.ruleSet != nil else {
                throw RegistryError(.invalidSchema("the field schema is missing or empty"))
            }
            (source.type, source.text, source.references) = (latest.type, latest.text, latest.references)
        }
        source.references = try Self.checked(source.references, view)
        if form == .normalized { source.references = source.references.sorted { $0.name < $1.name } }
        parsed = try RegistryError.translating(
            try source.type.parse(source.text, references: view.state.resolve(source.references)))
        let printed = parsed.text(form)
        guard printed.utf8.count <= SchemaLimits.textByteCount else {
            throw RegistryError(
                .beyondLimit("as it is stored, it exceeds \(SchemaLimits.textByteCount) bytes"))
        }
        // Base64 has neither of the characters that end a declaration.
        isDescriptor = source.type == .protobuf && !source.text.contains { $0 == ";" || $0 == "}" }
        // An imported schema keeps its text, and so its GUID.
        if id == nil || form != .canonical || isDescriptor { source.text = printed }
        given = source
    }

    /// What a registration stores: a version without a data contract inherits that of the one before.
    var source: SchemaSource {
        if id != nil { return given }
        var source = given
        source.metadata = given.metadata ?? latest?.metadata
        source.ruleSet = given.ruleSet ?? latest?.ruleSet
        return source.statedNumber != nil || version != nil || wantsLatest
            ? source.numbered(nextNumber) : source
    }

    /// The newest of these versions that has this schema. One whose data contract has further parts is the
    /// second choice.
    /// - Parameter isLookUp: the order of Avro's properties does not count, which code generators change.
    func match(in versions: [SubjectVersion], isLookUp: Bool = false) -> SubjectVersion? {
        // Metadata with the next number asks for a new version.
        if id == nil, given.statedNumber == "\(nextNumber)" { return nil }
        let asked = versions.suffix(wantsLatest ? 1 : .max)
        let candidates: [SubjectVersion] = asked.filter { !hasSameParts($0) } + asked.filter(hasSameParts)
        if let found = match(in: candidates, form) { return found }
        return isLookUp && given.type == .avro ? match(in: candidates, .normalized) : nil
    }

    private func hasSameParts(_ version: SubjectVersion) -> Bool {
        let other = version.schema.source
        return (other.metadata == nil) == (given.metadata == nil)
            && (other.ruleSet == nil) == (given.ruleSet == nil)
            && other.statedNumber == given.statedNumber
    }

    private func match(in versions: [SubjectVersion], _ form: SchemaForm) -> SubjectVersion? {
        let text = parsed.text(form)
        let hash = SchemaGUID(hashing: Array(text.utf8))
        let (metadata, rules) = (given.unnumberedMetadata, given.ruleBytes)
        return versions.last { candidate in
            let schema = candidate.schema
            guard id ?? schema.id == schema.id, version ?? candidate.key.number == candidate.key.number,
                schema.source.type == given.type,
                given.metadata == nil || metadata == schema.source.unnumberedMetadata,
                rules.isEmpty || rules == schema.source.ruleBytes
            else { return false }
            if schema.source.references == given.references {
                return state.prints(schema, form, as: text, hash)
            }
            // The classes that Avro generates carry their schema with all references written out.
            return given.type == .avro && given.references.isEmpty
                && state.prints(schema, .resolved, as: text, hash)
        }
    }

    /// Clients send 0 or -1 for "none".
    private static func positive(_ name: String, _ body: OrderedJSON) throws(RegistryError) -> Int32? {
        try RegistryError.translating(try body.field(name, "a number of 32 bits", \.int32)).flatMap {
            $0 > 0 ? $0 : nil
        }
    }

    /// Replaces "latest" by a number, and refuses versions that the caller could read only in this way.
    private static func checked(_ references: [SchemaReference], _ view: RegistryView) throws(RegistryError)
        -> [SchemaReference]
    {
        guard references.count <= SchemaLimits.referenceCount else {
            throw RegistryError(.beyondLimit("it has more than \(SchemaLimits.referenceCount) references"))
        }
        return try references.map { (given: SchemaReference) throws(RegistryError) -> SchemaReference in
            let subject = view.state.target(of: try SubjectName.checked(given.subject))
            let latest = given.version == -1 ? view.state.latestVersion(of: subject)?.key : nil
            let key = latest ?? VersionKey(subject, given.version)
            if !view.access.maySee(anyOf: [key], in: view.state) {
                try view.access.require(.describe, subject)
            }
            if view.state[key] == nil { throw RegistryError(given.absence) }
            return SchemaReference(name: given.name, subject: subject, version: key.number)
        }
    }
}
