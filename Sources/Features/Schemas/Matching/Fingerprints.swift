internal import Base
internal import SchemaFormat
internal import Security

/// The hashes of the forms of one schema. With them, a known schema is found without parsing anything.
final class Fingerprints: Sendable {
    enum Form: Hashable {
        case verbatim
        case printed(SchemaForm)
        /// Without what depends on the layout. A schema need not be valid to have this form.
        case outline
        /// Also without the choices of spelling that its format allows.
        case meaning
        /// The outline of what Karapace stores of a Protobuf file.
        case keptByKarapace
    }

    /// Nil stands for a form that the schema lacks.
    private let hashes = Locked<[Form: [UInt8]?]>([:])

    func has(_ form: Form) -> Bool { hashes.withLock { $0[form] != nil } }

    /// Unlike a GUID, the hash proves that two texts are equal.
    func hash(_ form: Form, of text: () -> String?) -> [UInt8]? {
        if let known = hashes.withLock({ $0[form] }) { return known }
        let hash = text().map { HashFunction.sha256.digest(Array($0.utf8)) }
        hashes.withLock { $0[form] = .some(hash) }
        return hash
    }
}

/// The fingerprints of the texts that callers have sent lately. All copies of a state share them.
final class SubmittedTexts: Sendable {
    private struct Generations {
        var current: [[UInt8]: Fingerprints] = [:]
        var previous: [[UInt8]: Fingerprints] = [:]
    }

    private let generations = Locked(Generations())
    /// An entry takes about 500 bytes.
    private static let generationCount = 20_000

    func fingerprints(of source: SchemaSource, in state: RegistryState) -> Fingerprints {
        var identity = "\(source.type.rawValue) \(source.text.utf8.count) \(source.text)"
        for reference in source.references {
            // A version can be deleted, and come again with another schema.
            guard let used = state[VersionKey(reference.subject, reference.version)]?.schema else {
                return Fingerprints()
            }
            identity += " \(used.id) \(used.guid) \(reference.name.utf8.count) \(reference.name)"
        }
        let key = HashFunction.sha256.digest(Array(identity.utf8))
        return generations.withLock { known in
            if let found = known.current[key] { return found }
            let found = known.previous[key] ?? Fingerprints()
            if known.current.count >= Self.generationCount { known = Generations(previous: known.current) }
            known.current[key] = found
            return found
        }
    }
}
