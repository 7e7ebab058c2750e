internal import Base
public import RecordFormat
public import SchemaFormat
internal import Schemas
internal import TextFormats

/// A record in the form of docs/reference/records.md, from a file or a request. `RecordImporter` completes
/// the keys and values that have schemas.
///
/// Unknown fields are errors. Otherwise a misspelled field, or a file of other JSON objects, would become
/// tombstones, which delete keys in a compacted topic.
public struct IncomingRecord {
    /// A key or value that needs the registry.
    struct SchemaPart {
        let part: RecordPart
        var wanted: WantedSchema
        /// What to encode; nil if the record has the bytes.
        let json: OrderedJSON?

        var isUnidentified: Bool { wanted.guid == nil && !wanted.isChosen && wanted.original != nil }
    }

    /// The key, the value and the headers.
    public internal(set) var content = Record(offset: .zero, timestamp: .none)
    public private(set) var partition: Int32?
    /// The number of partitions of the topic that the record was exported from.
    public private(set) var partitionCount: Int32?
    /// The retention and cleanup policy of that topic, where they keep more than the defaults.
    public private(set) var topicSettings: [String: String] = [:]
    public private(set) var timestamp: Timestamp?
    /// Whether it was read from a topic, and not written by hand.
    public private(set) var isExported = false
    var schemaParts: [SchemaPart] = []
    /// The parts whose schema ID was changed after the export. Their IDs are not translated.
    private(set) var editedParts: [RecordPart] = []
    /// Whether the importer has looked for IDs of unknown meaning.
    var isExamined = false

    /// The frequent ones come first. Those that are not read below say where the record was found.
    private static let names = FormObject.Names(
        [
            "key", "value", "headers", "partition", "offset", "timestamp", "topic", "timestampType",
            "partitionCount", "topicSettings",
        ]
            + PartFields.value.all + PartFields.key.all + ["deliveryCount", "reason", "receipt", "isCut"]
            + ["cause", "exitStatus", "errorOutput"])
    private static let headerNames = FormObject.Names(PartFields.key.ofBytes + PartFields.value.ofBytes)
    private static let decodedNames = FormObject.Names(["schemaId", "schemaGuid", "json", "error"])

    public init(key: [UInt8]?, value: [UInt8]?) { (content.key, content.value) = (key, value) }

    /// - Parameters:
    ///   - needsValue: refuses a record without a value, also if it is written by hand.
    ///   - now: milliseconds since 1970, for relative times.
    ///   - document: the text of a field that is an object or an array.
    init(
        _ json: OrderedJSON, needsValue: Bool, now: @autoclosure () -> Int64,
        document: (String) throws(RecordFault) -> [UInt8]
    ) throws(RecordFault) {
        let object = try FormObject(json, "a record", known: Self.names)
        if object["isCut"]?.boolean == true { throw Self.shortened }
        isExported = object["offset"] != nil
        for part in RecordPart.allCases {
            do throws(RecordFault) {
                try read(part, object, document)
            } catch var fault {
                fault.part = part
                throw fault
            }
        }
        if content.value == nil, schemaParts.last?.part != .value, object.written("value") == nil,
            needsValue || isExported || PartFields.value.all.contains(where: { object[$0] != nil })
        {
            throw RecordFault("it has no value; a tombstone has \"value\":null")
        }
        content.headers = try Self.headers(object["headers"])
        dropOutdatedLabels()
        partition = try object.number("partition", from: Int32(0))
        partitionCount = try object.number("partitionCount", from: Int32(1))
        if let settings = object["topicSettings"] {
            guard case .object(let fields) = settings, fields.allSatisfy({ $0.value.text != nil }) else {
                throw RecordFault("topicSettings must be an object of strings")
            }
            for (name, value) in fields { topicSettings[name] = value.text }
        }
        timestamp = try Self.time(object, now: now).map { Timestamp($0) }
    }

    /// A filter may encode a value with another schema, and pass on the field that names the earlier one.
    private mutating func dropOutdatedLabels() {
        for index in schemaParts.indices.reversed() {
            let one = schemaParts[index]
            guard let id = originalID(of: one.part), one.wanted.isContradicted(by: id) else { continue }
            editedParts.append(one.part)
            (schemaParts[index].wanted.guid, schemaParts[index].wanted.fingerprint) = (nil, nil)
            if one.json == nil { schemaParts.remove(at: index) }
        }
    }

    private static func time(_ object: FormObject, now: () -> Int64) throws(RecordFault) -> Int64? {
        guard let text = object["timestamp"]?.text else {
            return try object.number("timestamp", from: Int64.min)
        }
        if let number = Int64(text) { return number }
        do throws(QuantityError) {
            return try TimeText.milliseconds(text, now: now())
        } catch {
            throw RecordFault("timestamp cannot be \(quotedText(text)): \(error)")
        }
    }

    private static let shortened = RecordFault(
        "it was shortened by a search; read the whole record from its partition, at its offset")

    /// The ID that a key or value had where it was read.
    func originalID(of part: RecordPart) -> SchemaID? {
        if let one = schemaParts.first(where: { $0.part == part }), one.json != nil {
            return one.wanted.original
        }
        return FramedPayload(part, of: content)?.id
    }

    /// Has the key or value, which is the text of a JSON value, encoded.
    public mutating func encode(_ part: RecordPart, with wanted: WantedSchema) throws(RecordFault) {
        guard let text = content[part] else { return }
        do throws(JSONError) {
            let json = try OrderedJSON.parse(text, maximumDepth: RecordReader.maximumDepth)
            schemaParts.append(SchemaPart(part: part, wanted: wanted, json: json))
        } catch {
            throw RecordFault("the \(part.rawValue) is not JSON: \(error)", .syntax(error))
        }
    }

    private mutating func read(
        _ part: RecordPart, _ object: FormObject, _ document: (String) throws(RecordFault) -> [UInt8]
    ) throws(RecordFault) {
        let names = part.fields
        let field = try object.choice(among: names.ofContent)
        if field == nil, object.written(names.json) != nil, object.written(names.text) == nil {
            throw RecordFault(
                "\(names.json) is null; write \"null\" to encode that, or \"\(names.text)\":null")
        }
        let label = object[names.schema]
        var wanted = WantedSchema()
        if let label { wanted = try WantedSchema(label, name: names.schema) }
        let printedID = try Self.id(object, number: names.schemaID, guid: names.schemaGUID)
        let plain = field == nil || field == names.text ? object.written(names.text) : nil
        let isDocument = plain?.fields != nil || plain?.array != nil
        // dmq consume --decode prints JSON in place of the bytes, also a string or null.
        let isDecoded = (printedID != nil && object[names.error] == nil) || (isDocument && label != nil)
        if let json = field == names.json ? object[names.json] : isDecoded ? plain : nil {
            if let hex = label?["hex"]?.text, label?["json"]?.text == json.printed,
                let bytes = Hexadecimal.bytes(hex.utf8)
            {
                content[part] = bytes
                return
            }
            wanted.original = printedID
            if printedID == nil, let decoded = object[names.decoded] {
                let inner = try FormObject(
                    decoded, names.decoded, known: Self.decodedNames)
                wanted.original = try Self.id(inner, number: "schemaId", guid: "schemaGuid")
            }
            guard field == names.json, let text = json.text else {
                return schemaParts.append(SchemaPart(part: part, wanted: wanted, json: json))
            }
            content[part] = Array(text.utf8)
            return try encode(part, with: wanted)
        }
        guard let bytes = isDocument ? try document(names.text) : try object.bytes(field, names) else {
            return
        }
        content[part] = bytes
        if let size = object[names.size]?.integer, size > bytes.count, object["isCut"] == nil {
            throw Self.shortened
        }
        if wanted.guid != nil {
            schemaParts.append(SchemaPart(part: part, wanted: wanted, json: nil))
        } else if wanted.isChosen || (label != nil && !isExported) {
            throw names.misplacedJSON
        }
    }

    private static func id(_ object: FormObject, number: String, guid: String) throws(RecordFault)
        -> SchemaID?
    {
        if let text = try object.text(guid) { return .guid(try WantedSchema.guid(text)) }
        return try object.number(number, from: Int32(1)).map { .number($0) }
    }

    private static func headers(_ json: OrderedJSON?) throws(RecordFault) -> [RecordHeader] {
        switch json {
        case nil: return []
        case .array(let items): return try items.map(header)
        case .object(let fields):
            return try fields.sorted { $0.key < $1.key }.map { name, value throws(RecordFault) in
                guard value.isNull || value.text != nil else {
                    throw RecordFault("the header \(quotedText(name)) must be a string or null")
                }
                return RecordHeader(name, value.text.map { Array($0.utf8) })
            }
        default: throw RecordFault("headers must be an object, or a list of objects with key and value")
        }
    }

    private static func header(_ json: OrderedJSON) throws(RecordFault) -> RecordHeader {
        let object = try FormObject(json, "a header", known: headerNames)
        // Beside the exact bytes, `key` is only a readable form of them.
        let keyField = try object.choice(among: [PartFields.key.hex, PartFields.key.base64]) ?? "key"
        guard let key = try object.bytes(keyField, .key) else { throw RecordFault("a header has no key") }
        return RecordHeader(
            key: key, value: try object.bytes(object.choice(among: PartFields.value.ofBytes), .value))
    }
}
