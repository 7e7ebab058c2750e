internal import Base
internal import SchemaFormat
internal import TextFormats

/// The schema in the body of a call. It need not be valid to be found: another registry may have stored it.
struct SubmittedSchema {
    let compared: ComparedSchema
    /// The ID and the version that the caller asks for.
    let id: Int32?
    let version: Int32?
    /// The version -1 asks for the schema to be the latest, even if an earlier version has it.
    private let wantsLatest: Bool
    private let nextNumber: Int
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
        compared = ComparedSchema(submitted: source, state)
    }

    private var given: SchemaSource { compared.source }

    /// An imported schema keeps its text, and so its GUID.
    var keepsText: Bool { id != nil && form == .canonical && !compared.isDescriptor }

    func parsed() throws(RegistryError) -> any ParsedSchema {
        try RegistryError.translating(try compared.parsed())
    }

    /// What a registration stores: a version without a data contract inherits that of the one before.
    func source() throws(RegistryError) -> SchemaSource {
        let printed = try parsed().text(form)
        guard printed.utf8.count <= SchemaLimits.textByteCount else {
            throw RegistryError(
                .beyondLimit("as it is stored, it exceeds \(SchemaLimits.textByteCount) bytes"))
        }
        var source = given
        if !keepsText { source.text = printed }
        if id != nil { return source }
        source.metadata = given.metadata ?? latest?.metadata
        source.ruleSet = given.ruleSet ?? latest?.ruleSet
        return source.statedNumber != nil || version != nil || wantsLatest
            ? source.numbered(nextNumber) : source
    }

    /// The newest of these versions that has this schema. One whose data contract has further parts is the
    /// second choice.
    /// - Parameter isLookUp: the order of Avro's properties does not count, which code generators change,
    ///   and only the version that the metadata names is found.
    func match(in versions: [SubjectVersion], isLookUp: Bool = false) -> SubjectVersion? {
        // Metadata with the next number asks for a new version.
        if id == nil, !isLookUp, given.statedNumber == "\(nextNumber)" { return nil }
        let asked = withContract(versions.suffix(wantsLatest ? 1 : .max))
        let candidates: [SubjectVersion] = asked.filter { !hasSameParts($0) } + asked.filter(hasSameParts)
        if let number = given.statedNumber, Int32(number) != nil {
            let named = candidates.filter { number == ($0.schema.source.statedNumber ?? "\($0.key.number)") }
            let found = matchText(in: named, isLookUp)
            if found != nil || isLookUp { return found }
        }
        return matchText(in: candidates, isLookUp)
    }

    /// The closest likeness comes first, so that a text which has an ID of its own keeps it.
    private func matchText(in versions: [SubjectVersion], _ isLookUp: Bool) -> SubjectVersion? {
        if let found = versions.last(where: { isPrinted(like: $0, form) }) { return found }
        if isLookUp, given.type == .avro,
            let found = versions.last(where: { isPrinted(like: $0, .normalized) })
        {
            return found
        }
        return versions.last(where: isRewritten) ?? versions.last(where: isReducedByKarapace)
    }

    private func hasSameParts(_ version: SubjectVersion) -> Bool {
        let other = version.schema.source
        return (other.metadata == nil) == (given.metadata == nil)
            && (other.ruleSet == nil) == (given.ruleSet == nil)
            && other.statedNumber == given.statedNumber
    }

    /// Those that agree with all of the call but its text and references.
    private func withContract(_ versions: ArraySlice<SubjectVersion>) -> [SubjectVersion] {
        let (metadata, rules) = (given.unnumberedMetadata, given.ruleBytes)
        return versions.filter { candidate in
            let schema = candidate.schema
            guard id ?? schema.id == schema.id, version ?? candidate.key.number == candidate.key.number,
                schema.source.type == given.type,
                given.metadata == nil || metadata == schema.source.unnumberedMetadata
            else { return false }
            return rules.isEmpty || rules == schema.source.ruleBytes
        }
    }

    /// The classes that Avro generates carry their schema with all references written out.
    private var mayBeResolved: Bool { given.type == .avro && given.references.isEmpty }

    private func isPrinted(like version: SubjectVersion, _ form: SchemaForm) -> Bool {
        let other = ComparedSchema(version.schema, state)
        guard other.source.references == given.references else {
            return mayBeResolved
                && (compared.has(.printed(form), like: other, .verbatim)
                    || compared.has(.printed(form), like: other, .printed(.resolved)))
        }
        return other.source.text == given.text || compared.has(.printed(form), like: other, .verbatim)
            || compared.has(.printed(form), like: other)
    }

    private func isRewritten(as version: SubjectVersion) -> Bool {
        let other = ComparedSchema(version.schema, state)
        if version.origin == .own, other.isValid { return false }
        return compared.isEquivalent(to: other) || (mayBeResolved && compared.has(.meaning, like: other))
    }

    private func isReducedByKarapace(to version: SubjectVersion) -> Bool {
        guard version.origin == .karapace else { return false }
        let other = ComparedSchema(version.schema, state)
        return compared.hasReferences(of: other) && compared.has(.keptByKarapace, like: other, .outline)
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
