internal import Base
internal import RecordFormat
internal import TextFormats

/// Records as JSON. Keys, values and the values of headers are bytes: text where they are UTF-8, else base64
/// in a field of its own.
enum RecordJSON {
    static let fields: [SchemaField] =
        [SchemaField("offset", .count), SchemaField("timestamp", .integer, "milliseconds since 1970")]
        + bytes("key") + bytes("value") + [SchemaField("headers", .list(.named("Header")))]
        + DecodedPart.fields

    static let schemas: [(String, Schema)] = [
        ("Record", .object(fields)),
        ("Decoded", DecodedPart.schema),
        ("Header", .object([SchemaField("key", .text)] + bytes("value"))),
        (
            "NewRecord",
            .object(
                newBytes("key") + newBytes("value") + [
                    SchemaField(
                        "headers", .oneOf([.map(.orNull(.text)), .list(.named("Header"))]), isOptional: true),
                    SchemaField(
                        "timestamp", .count, isOptional: true, "milliseconds since 1970; else now"),
                ])
        ),
        ("NewRecords", .object([SchemaField("records", .list(.named("NewRecord")))])),
    ]

    private static func newBytes(_ name: String) -> [SchemaField] { bytes(name, .oneOf([.text, .document])) }

    private static func bytes(_ name: String, _ schema: Schema = .text) -> [SchemaField] {
        [
            SchemaField(name, .orNull(schema), isOptional: true, "as text; null or nothing: none"),
            SchemaField("\(name)Base64", .text, isOptional: true, "in place of the text, bytes in base64"),
        ]
    }

    // MARK: Writing

    static func write(_ record: Record, decoded: [DecodedPart], asBase64: Bool, _ json: inout JSONText) {
        json.field("offset", record.offset.rawValue)
        json.field("timestamp", record.timestamp.rawValue)
        write("key", record.key, asBase64, &json)
        write("value", record.value, asBase64, &json)
        for part in decoded { part.write(&json) }
        json.array("headers") { json in
            for header in record.headers {
                json.object { json in
                    json.field("key", header.name)
                    write("value", header.value, asBase64, &json)
                }
            }
        }
    }

    private static func write(_ name: String, _ bytes: [UInt8]?, _ asBase64: Bool, _ json: inout JSONText) {
        guard let bytes else { return json.nullField(name) }
        if !asBase64, let text = String(validating: bytes, as: UTF8.self) {
            json.field(name, text)
        } else {
            json.field("\(name)Base64", Base64.text(bytes))
        }
    }

    // MARK: Previews

    static let previewFields: [SchemaField] =
        fields + [
            SchemaField("keySize", .orNull(.count), "of the whole key, in bytes; null: there is none"),
            SchemaField("valueSize", .orNull(.count), "of the whole value, in bytes; null: there is none"),
            SchemaField(
                "isCut", .boolean, "whether the key, the value, their JSON or a header is longer than here"),
        ]

    /// A record whose fields are cut to a length.
    struct Preview {
        let record: Record
        private let decoded: [DecodedPart]
        private let keySize: Int?
        private let valueSize: Int?
        private let isCut: Bool

        init(_ whole: Record, decoded: [DecodedPart], byteCount: Int) {
            var short = whole
            short.key = cut(whole.key, byteCount)
            short.value = cut(whole.value, byteCount)
            short.headers = whole.headers.map { RecordHeader($0.name, cut($0.value, byteCount)) }
            record = short
            self.decoded = decoded.map { $0.cut(to: byteCount) }
            keySize = whole.key?.count
            valueSize = whole.value?.count
            isCut = short != whole || decoded.contains { ($0.text?.count ?? 0) > byteCount }
        }

        func write(_ json: inout JSONText) {
            RecordJSON.write(record, decoded: decoded, asBase64: false, &json)
            json.field("keySize", keySize)
            json.field("valueSize", valueSize)
            json.field("isCut", isCut)
        }
    }

    /// Cuts bytes to a length; text between two characters.
    static func cut(_ bytes: [UInt8]?, _ byteCount: Int) -> [UInt8]? {
        guard let bytes, bytes.count > byteCount else { return bytes }
        var end = byteCount
        if String(validating: bytes, as: UTF8.self) != nil {
            // The following bytes of a character begin with the bits 10.
            while end > 0 && bytes[end] & 0xC0 == 0x80 { end -= 1 }
        }
        return Array(bytes.prefix(end))
    }

    // MARK: Reading

    /// Where an object or array stands for its own text.
    private static let documentPaths = [["key"], ["value"], ["records", "key"], ["records", "value"]]

    /// The records of a body: one, or an object with a list of them.
    /// - Parameter now: the time of records that have none.
    static func records(_ body: [UInt8], now: Int64) throws(RequestRefusal) -> [Record] {
        let value = try BodyReader.parse(body, verbatim: documentPaths)
        guard case .object(let fields) = value, fields["records"] != nil else {
            return [try record(value, at: "the body", now: now)]
        }
        let whole = try BodyReader(value, at: "the body", fields: ["records"])
        guard case .array(let items)? = whole.valueIfGiven("records") else {
            throw whole.wrong("records", "is not a list")
        }
        if items.isEmpty { throw whole.wrong("records", "is empty") }
        var result: [Record] = []
        for (number, item) in items.enumerated() {
            result.append(try record(item, at: "records[\(number)]", now: now))
        }
        return result
    }

    private static func record(
        _ value: JSONValue, at place: String, now: Int64
    ) throws(RequestRefusal) -> Record {
        let fields = try BodyReader(
            value, at: place, fields: ["key", "keyBase64", "value", "valueBase64", "headers", "timestamp"])
        return Record(
            offset: .zero,
            timestamp: Timestamp(
                try fields.integerIfGiven("timestamp", 0...Int64.max, .time, now: now) ?? now),
            key: try bytes("key", fields), value: try bytes("value", fields),
            headers: try headers(fields, place))
    }

    private static func bytes(_ name: String, _ fields: BodyReader) throws(RequestRefusal) -> [UInt8]? {
        guard let encoded = try fields.textIfGiven("\(name)Base64") else {
            return try fields.textIfGiven(name).map { Array($0.utf8) }
        }
        if fields.valueIfGiven(name) != nil { throw fields.wrong(name, "is there beside \(name)Base64") }
        guard let bytes = Base64.bytes(encoded) else { throw fields.wrong("\(name)Base64", "is not base64") }
        return bytes
    }

    private static func headers(_ fields: BodyReader, _ place: String) throws(RequestRefusal)
        -> [RecordHeader]
    {
        var result: [RecordHeader] = []
        switch fields.valueIfGiven("headers") {
        case nil, .null?: break
        case .object(let map)?:
            for (name, value) in map.sorted(by: { $0.key < $1.key }) {
                switch value {
                case .text(let text): result.append(RecordHeader(name, Array(text.utf8)))
                case .null: result.append(RecordHeader(name, nil))
                default: throw fields.wrong("headers", "has no string for \(name)")
                }
            }
        case .array(let items)?:
            for (number, item) in items.enumerated() {
                let header = try BodyReader(
                    item, at: "headers[\(number)] of \(place)", fields: ["key", "value", "valueBase64"])
                result.append(RecordHeader(try header.text("key"), try bytes("value", header)))
            }
        default: throw fields.wrong("headers", "is neither an object nor a list")
        }
        return result
    }
}
