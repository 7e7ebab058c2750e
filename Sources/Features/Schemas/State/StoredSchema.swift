internal import Base
internal import SchemaFormat
internal import Security
internal import TextFormats

/// A schema with its ID. The versions of all subjects that use it share one object.
final class StoredSchema: Sendable, Hashable {
    let id: Int32
    let guid: SchemaGUID
    let source: SchemaSource
    let fingerprints = Fingerprints()

    /// - Parameter guid: the stored one, if the record has it.
    init(id: Int32, _ source: SchemaSource, guid: SchemaGUID? = nil) {
        self.id = id
        self.source = source
        self.guid = guid ?? source.guid
    }

    static func == (left: StoredSchema, right: StoredSchema) -> Bool { left === right }
    func hash(into hasher: inout Hasher) { hasher.combine(id) }
}

extension SchemaGUID {
    init(hashing bytes: [UInt8]) {
        let digest = MD5.digest(bytes)
        self.init(digest.span.bytes)
    }
}

extension SchemaSource {
    /// The hash that Confluent's registry computes, so that a GUID in a record means the same in both.
    var guid: SchemaGUID {
        var bytes = Array(text.utf8)
        for reference in references {
            bytes += reference.name.utf8
            bytes += reference.subject.utf8
            bytes += SchemaID.number(reference.version).bytes.dropFirst()
        }
        return SchemaGUID(hashing: bytes + metadataBytes + ruleBytes)
    }

    /// Equal hashes are no proof: the GUID omits the type, and MD5 has known collisions.
    func isSame(as other: SchemaSource) -> Bool {
        type == other.type && text == other.text && references == other.references
            && metadataBytes == other.metadataBytes && ruleBytes == other.ruleBytes
    }

    var metadataBytes: [UInt8] {
        metadata.map { [1] + Self.hashed(["tags", "properties", "sensitive"], of: $0) } ?? []
    }

    var ruleBytes: [UInt8] {
        guard let ruleSet else { return [] }
        let names = [
            "name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure",
        ]
        var bytes: [UInt8] = [1]
        for list in ["migrationRules", "domainRules", "encodingRules"] {
            for rule in ruleSet[list]?.array ?? [] {
                bytes += Self.hashed(names, of: rule)
                if rule["disabled"]?.boolean == true { bytes.append(1) }
            }
        }
        return bytes + Self.hashed(["enableAt"], of: ruleSet)
    }

    private static func hashed(_ names: [String], of object: OrderedJSON) -> [UInt8] {
        Array(names.map { joined(object[$0]?.withSortedKeys ?? .null) }.joined().utf8)
    }

    /// The arrays of a data contract are sets, so their order does not count.
    private static func joined(_ value: OrderedJSON) -> String {
        switch value {
        case .null: ""
        case .text(let text): text
        case .bool, .number: value.printed
        case .array(let values): values.map(joined).sorted().joined()
        case .object(let fields): fields.map { $0.key + joined($0.value) }.joined()
        }
    }
}
