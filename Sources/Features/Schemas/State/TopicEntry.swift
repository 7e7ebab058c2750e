internal import Base
internal import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// The registry that has printed the text of a version, which may differ from the one that producers send.
enum VersionOrigin: Sendable {
    /// dmq, or a registry that prints and writes alike.
    case own
    /// Another registry, also by way of an import.
    case foreign
    /// It keeps only a part of a Protobuf file.
    case karapace
}

/// A record of `_schemas` with its key read, and the ways in which registries differ in writing one.
struct TopicEntry: Sendable {
    let offset: Offset
    let keyBytes: [UInt8]
    let key: OrderedJSON
    let valueBytes: [UInt8]?

    /// Nil for a record without any content.
    init?(_ record: Record) throws(SchemaError) {
        (offset, keyBytes, valueBytes) = (record.offset, record.key ?? [], record.value)
        if keyBytes.isEmpty, valueBytes?.isEmpty != false { return nil }
        key = try Self.json(keyBytes)
    }

    var subject: String? { key["subject"]?.text }
    /// The offset that a node of Redpanda has expected the record to get.
    var sequence: Int64? { key["seq"]?.integer }
    var node: Int64? { key["node"]?.integer }
    var hasValue: Bool { valueBytes?.isEmpty == false }
    /// The others delete with null.
    var isDeletionOfKarapace: Bool { valueBytes?.isEmpty == true }

    /// Nil for each form of a deletion that some registry reads.
    func value() throws(SchemaError) -> OrderedJSON? {
        guard let valueBytes, hasValue else { return nil }
        let value = try Self.json(valueBytes)
        if value.isNull || value.text == "" { return nil }
        guard let fields = value.fields else { throw .invalidData("the value is no object") }
        return fields.isEmpty && subject != nil && key["keytype"]?.text != "CLEAR_SUBJECT" ? nil : value
    }

    /// dmq always writes the type before the text, and the hash only with a text that it has not printed.
    /// Karapace writes the type last.
    func origin(of value: OrderedJSON) -> VersionOrigin {
        let names = value.fields?.map(\.key) ?? []
        guard sequence == nil, value["md5"] == nil, value["schemaType"] != nil else { return .foreign }
        return names.last == "schemaType" ? .karapace : names.last == "deleted" ? .own : .foreign
    }

    private static func json(_ bytes: [UInt8]) throws(SchemaError) -> OrderedJSON {
        do throws(JSONError) {
            return try OrderedJSON.parse(bytes, maximumDepth: RegistryRecord.maximumDepth)
        } catch {
            throw .invalidData("it is not JSON: \(error)")
        }
    }
}
