internal import Base
internal import ProtobufFormat
internal import SchemaFormat
internal import TextFormats

/// A stored or submitted schema while it is compared with others. It is parsed only for a new fingerprint.
final class ComparedSchema {
    let source: SchemaSource
    private let state: RegistryState
    private let stored: StoredSchema?
    private let fingerprints: Fingerprints
    private var result: Result<any ParsedSchema, SchemaError>?

    init(_ stored: StoredSchema, _ state: RegistryState) {
        self.stored = stored
        self.state = state
        source = stored.source
        // A missing reference may still arrive, so a failure must not be remembered.
        let isComplete = source.references.allSatisfy { state[VersionKey($0.subject, $0.version)] != nil }
        fingerprints = isComplete ? stored.fingerprints : Fingerprints()
    }

    init(submitted source: SchemaSource, _ state: RegistryState) {
        self.source = source
        self.state = state
        stored = nil
        fingerprints = state.submittedTexts.fingerprints(of: source, in: state)
    }

    func parsed() throws(SchemaError) -> any ParsedSchema {
        if let stored { return try state.parsed(stored) }
        let known = result ?? Result { () throws(SchemaError) -> any ParsedSchema in try parse(source.text) }
        result = known
        return try known.get()
    }

    private func parse(_ text: String) throws(SchemaError) -> any ParsedSchema {
        try source.type.parse(text, references: state.resolve(source.references))
    }

    /// Base64 has neither of the characters that end a declaration.
    var isDescriptor: Bool {
        source.type == .protobuf && !source.text.utf8.contains(where: ";}".utf8.contains)
    }

    var isValid: Bool { hash(.printed(.canonical)) != nil }

    /// Whether one form of this schema is the same text as a form of the other.
    func has(_ form: Fingerprints.Form, like other: ComparedSchema, _ otherForm: Fingerprints.Form? = nil)
        -> Bool
    {
        hash(form).map { $0 == other.hash(otherForm ?? form) } ?? false
    }

    /// Whether the two differ only in ways in which registries rewrite a text without loss.
    func isEquivalent(to other: ComparedSchema) -> Bool {
        guard source.type == other.source.type, hasReferences(of: other) else { return false }
        return source.text == other.source.text || has(.outline, like: other) || has(.meaning, like: other)
    }

    func hasReferences(of other: ComparedSchema) -> Bool { sortedReferences == other.sortedReferences }

    /// Confluent's registry has stored the version -1 for the latest.
    private var sortedReferences: [SchemaReference] {
        var references = source.references.sorted { $0.name < $1.name }
        for index in references.indices where references[index].version == -1 {
            references[index].version = state.latestVersion(of: references[index].subject)?.key.number ?? -1
        }
        return references
    }

    // MARK: Forms

    private func hash(_ form: Fingerprints.Form) -> [UInt8]? { fingerprints.hash(form) { text(form) } }

    private func text(_ form: Fingerprints.Form) -> String? {
        switch (form, source.type) {
        case (.verbatim, _): return source.text
        case (.printed(let form), _): return try? parsed().text(form)
        case (.outline, .protobuf): return ProtoOutline.text(of: source.text)
        case (.outline, _): return JSONOutline.text(of: source.text)
        case (.meaning, .protobuf): return (try? parsed() as? ProtobufSchema)?.meaning
        case (.meaning, .avro):
            // The normalized form would drop defaults that it takes for invalid.
            let schema = (try? parsed()) ?? text(.outline).flatMap { try? parse($0) }
            return schema.flatMap { JSONOutline.text(of: $0.text(.resolved)) }
        case (.keptByKarapace, .protobuf):
            return isDescriptor
                ? KarapaceDescriptor.outline(of: source.text) : KarapaceText.outline(of: source.text)
        case (.meaning, .json), (.keptByKarapace, _): return nil
        }
    }
}

/// JSON with sorted keys, and with fractions as a parser that reads them into doubles prints them.
private enum JSONOutline {
    static func text(of text: String) -> String? {
        let json = OrderedJSON.parseLeniently(
            TextEncoding.utf8(Array(text.utf8)), maximumDepth: 4 * SchemaLimits.depth)
        return json.map { JacksonPrinter(spelling: spelling).text($0.withSortedKeys) }
    }

    private static func spelling(_ digits: String) -> String {
        guard digits.utf8.contains(where: ".eE".utf8.contains), let value = Double(digits), value.isFinite
        else { return digits }
        return value.description
    }
}
