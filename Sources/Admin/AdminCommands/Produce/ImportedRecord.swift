import Base
internal import ClusterTools
import RecordFormat
internal import TextFormats

/// A record from a line of `dmq consume --json`, or of a download from the console.
///
/// Unknown fields and a missing value are errors. Otherwise a misspelled field, or a file of other JSON
/// objects, would become tombstones, which delete keys in a compacted topic.
struct ImportedRecord {
    let key: [UInt8]?
    let value: [UInt8]?
    let headers: [RecordHeader]
    let partition: Int32?
    let timestamp: Timestamp?

    private typealias Fields = NameDictionary<JSONValue>

    private static let contentNames = ["key", "keyHex", "keyBase64", "value", "valueHex", "valueBase64"]
    /// The last four describe where the record was read, and have no effect.
    private static let names =
        contentNames + [
            "headers", "partition", "timestamp", "topic", "offset", "timestampType", "deliveryCount",
        ]

    /// A record that takes all else from the options.
    init(key: [UInt8]?, value: [UInt8]?) {
        self.key = key
        self.value = value
        headers = []
        partition = nil
        timestamp = nil
    }

    /// - Returns: nil for an empty line.
    init?(line: ArraySlice<UInt8>) throws {
        if line.allSatisfy({ $0 == 0x20 || $0 == 0x09 }) { return nil }
        let json: JSONValue
        do throws(JSONError) {
            json = try JSONValue.parse(Array(line))
        } catch {
            if String(validating: line, as: UTF8.self) == nil {
                throw CommandFailure("it is not UTF-8; save the file in that encoding")
            }
            throw CommandFailure(
                "it is not valid JSON at column \(error.column); write one object on each line")
        }
        let fields = try Self.fields(json, of: "a record", known: Self.names)
        key = try Self.bytes("key", fields)
        value = try Self.bytes("value", fields)
        if value == nil, fields["value"] != .null {
            throw CommandFailure("it has no value; a tombstone has \"value\":null")
        }
        partition = try Self.number("partition", fields, in: 0...Int64(Int32.max)).map { Int32($0) }
        timestamp = try Self.number("timestamp", fields, in: Int64.min...Int64.max).map { Timestamp($0) }
        switch fields["headers"] ?? .null {
        case .null: headers = []
        case .array(let items): headers = try items.map(Self.header)
        default: throw CommandFailure("headers must be a list of objects with key and value")
        }
    }

    private static func fields(_ json: JSONValue, of subject: String, known: [String]) throws -> Fields {
        guard case .object(let fields) = json else {
            throw CommandFailure("\(subject) must be a JSON object")
        }
        if let name = fields.keys.filter({ !known.contains($0) }).min() {
            let near = nearestSpelling(to: String(name.prefix(100)), among: known).map {
                " (did you mean \($0)?)"
            }
            throw CommandFailure("\(subject) has no field \(quotedText(name))\(near ?? "")")
        }
        return fields
    }

    private static func header(_ json: JSONValue) throws -> RecordHeader {
        var fields = try fields(json, of: "a header", known: contentNames)
        // Beside the exact bytes, `key` is only a readable form of them.
        if fields["keyHex"]?.text != nil { fields["key"] = nil }
        guard let key = try bytes("key", fields) else { throw CommandFailure("a header has no key") }
        return RecordHeader(key: key, value: try bytes("value", fields))
    }

    private static func number(_ name: String, _ fields: Fields, in range: ClosedRange<Int64>) throws
        -> Int64?
    {
        guard let json = fields[name], json != .null else { return nil }
        guard let number = json.integer else { throw CommandFailure("\(name) must be a whole number") }
        guard range.contains(number) else { throw CommandFailure("\(name) cannot be \(number)") }
        return number
    }

    /// The bytes of a key or value in one of its three forms; nil if it is null or missing.
    private static func bytes(_ name: String, _ fields: Fields) throws -> [UInt8]? {
        let given = [name, name + "Hex", name + "Base64"].filter { fields[$0] ?? .null != .null }
        guard let field = given.first else { return nil }
        if given.count > 1 { throw CommandFailure("it has both \(field) and \(given[1])") }
        guard let text = fields[field]?.text else {
            throw CommandFailure("\(field) must be a string or null")
        }
        if field == name { return Array(text.utf8) }
        let isHex = field.hasSuffix("Hex")
        guard let bytes = isHex ? bytes(hexadecimal: text) : Base64.bytes(text) else {
            throw CommandFailure("\(field) must be \(isHex ? "pairs of hexadecimal digits" : "base64")")
        }
        return bytes
    }

    private static func bytes(hexadecimal text: String) -> [UInt8]? {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.utf8.count / 2)
        var digits = text.utf8.makeIterator()
        while let first = digits.next() {
            guard let high = digit(first), let low = digits.next().flatMap(digit) else { return nil }
            bytes.append(high << 4 | low)
        }
        return bytes
    }

    private static func digit(_ byte: UInt8) -> UInt8? {
        Character(Unicode.Scalar(byte)).hexDigitValue.map { UInt8($0) }
    }
}
