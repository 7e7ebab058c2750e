internal import Base
internal import SchemaFormat
internal import TextFormats

/// A record of `_schemas`, in the format of Confluent's registry. Keys and values are JSON objects.
///
/// | `keytype` | further fields of the key | value; without one it deletes |
/// | --- | --- | --- |
/// | SCHEMA | subject, version, magic 1 | subject, version, id, the `SchemaSource`, deleted |
/// | DELETE_SUBJECT | subject, magic 0 | subject, and the last version that is soft-deleted |
/// | CLEAR_SUBJECT | the same | subject; its soft-deleted versions are removed |
/// | CONFIG | the same; without a subject for all | subject, compatibilityLevel and other settings |
/// | MODE | the same | subject, mode |
/// | NOOP | magic 0 | dmq's highestId and writer; Confluent's registry does not read the value |
enum RegistryRecord {
    case version(SubjectVersion)
    case removal(VersionKey)
    case softDeletion(subject: String, lastVersion: Int32)
    case clearing(subject: String?)
    case configuration(subject: String?, SubjectConfiguration?)
    case mode(subject: String?, RegistryMode?)
    /// The highest ID outlasts the compaction of the schema that had it.
    case mark(highestID: Int32, writer: String)

    /// Requests are held to the same nesting, so that each record can be read again.
    static let maximumDepth = 16

    /// Nil for a record without an effect.
    /// - Throws: if it is malformed, or belongs to a feature that is not served.
    init?(_ entry: TopicEntry) throws(SchemaError) {
        let (key, value, subject) = (entry.key, try entry.value(), entry.subject)
        // Each context has IDs of its own, which would collide with those of the default context.
        if subject?.hasPrefix(":.") == true { throw .invalidData("contexts are not served") }
        switch key["keytype"]?.text {
        case "SCHEMA":
            guard let subject, let number = key["version"]?.int32 else {
                throw .invalidData("the key lacks its subject or version")
            }
            let place = VersionKey(subject, number)
            self =
                if let value { .version(try Self.version(place, value, entry.origin(of: value))) } else {
                    .removal(place)
                }
        case "DELETE_SUBJECT":
            guard let subject, let value else { return nil }
            // Redpanda deletes all versions. Only its early releases name one.
            let last = entry.sequence == nil ? value["version"]?.int32 : nil
            self = .softDeletion(subject: subject, lastVersion: last ?? .max)
        case "CLEAR_SUBJECT":
            if value == nil { return nil }
            self = .clearing(subject: subject)
        case "CONFIG": self = .configuration(subject: subject, value?.fields.map(SubjectConfiguration.init))
        case "MODE":
            // An unknown mode, such as FORWARD, must not open the subject for writes.
            self = .mode(
                subject: subject, value?["mode"]?.text.map { RegistryMode(rawValue: $0) ?? .readOnly })
        case "NOOP":
            guard let id = value?["highestId"]?.int32, let writer = value?["writer"]?.text else { return nil }
            self = .mark(highestID: id, writer: writer)
        case let other: throw .invalidData("the keytype \(quotedText(other ?? "")) is not served")
        }
    }

    private static func version(_ key: VersionKey, _ value: OrderedJSON, _ origin: VersionOrigin)
        throws(SchemaError) -> SubjectVersion
    {
        guard let id = value["id"]?.int32 else { throw .invalidData("the value has no ID") }
        let digest = value["md5"]?.text.flatMap { Base64.bytes($0) } ?? []
        let guid = digest.count == 16 ? SchemaGUID(digest.span.bytes) : nil
        var source = try SchemaSource(value)
        let hash = guid ?? source.guid
        for index in source.references.indices where source.references[index].subject.hasPrefix(":.:") {
            source.references[index].subject.removeFirst(3)
        }
        return SubjectVersion(
            key: key, schema: StoredSchema(id: id, source, guid: hash),
            isDeleted: value["deleted"]?.boolean ?? false, origin: origin)
    }

    // MARK: Writing

    /// Compaction compares bytes, so the fields have the same order as in Confluent's registry.
    var key: [UInt8] {
        let (type, subject, version) = keyFields
        var json = JSONText()
        json.object { json in
            json.field("keytype", type)
            if let subject { json.field("subject", subject) }
            if let version { json.field("version", version) }
            json.field("magic", version == nil ? 0 : 1)
        }
        return json.bytes
    }

    private var keyFields: (type: String, subject: String?, version: Int32?) {
        switch self {
        case .version(let version): ("SCHEMA", version.key.subject, version.key.number)
        case .removal(let key): ("SCHEMA", key.subject, key.number)
        case .softDeletion(let subject, _): ("DELETE_SUBJECT", subject, nil)
        case .clearing(let subject): ("CLEAR_SUBJECT", subject, nil)
        case .configuration(let subject, _): ("CONFIG", subject, nil)
        case .mode(let subject, _): ("MODE", subject, nil)
        case .mark: ("NOOP", nil, nil)
        }
    }

    var value: [UInt8]? {
        switch self {
        case .removal, .configuration(_, nil), .mode(_, nil): nil
        case .version(let version):
            object { json in
                let schema = version.schema
                json.field("version", version.key.number)
                json.field("id", schema.id)
                if version.origin != .own || schema.guid != schema.source.guid {
                    json.field("md5", Base64.text(Array(SchemaID.guid(schema.guid).bytes.dropFirst())))
                }
                schema.source.write(to: &json)
                json.field("deleted", version.isDeleted)
            }
        case .softDeletion(_, let last): object { $0.field("version", last) }
        case .clearing: object { _ in }
        case .configuration(_, let configuration?): object { configuration.write(to: &$0) }
        case .mode(_, let mode?): object { $0.field("mode", mode.rawValue) }
        case .mark(let id, let writer):
            object { json in
                json.field("highestId", id)
                json.field("writer", writer)
            }
        }
    }

    private func object(_ fields: (inout JSONText) -> Void) -> [UInt8] {
        var json = JSONText()
        json.object { json in
            if let subject = keyFields.subject { json.field("subject", subject) }
            fields(&json)
        }
        return json.bytes
    }
}
