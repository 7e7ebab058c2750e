import AvroFormat
import SchemaFormat
import TextFormats

/// The tests write JSON with single quotes, which need no escapes.
func json(_ text: String) -> String {
    String(decoding: text.utf8.map { $0 == UInt8(ascii: "'") ? UInt8(ascii: "\"") : $0 }, as: UTF8.self)
}

func schema(_ text: String, references: [String] = []) throws(SchemaError) -> AvroSchema {
    try AvroSchema(json(text), references: references.map { ReferencedSchema(name: "other", text: json($0)) })
}

func record(_ fields: String..., name: String = "R") -> String {
    "{'type':'record','name':'\(name)','fields':[\(fields.joined(separator: ","))]}"
}

func field(_ name: String, _ type: String, _ more: String = "") -> String {
    "{'name':'\(name)','type':\(type)\(more.isEmpty ? "" : ",")\(more)}"
}

func array(_ items: String) -> String { "{'type':'array','items':\(items)}" }
func map(_ values: String) -> String { "{'type':'map','values':\(values)}" }
func logical(_ type: String, _ name: String) -> String { "{'type':'\(type)','logicalType':'\(name)'}" }
func fixed(_ size: Int, _ more: String = "") -> String { "{'type':'fixed','name':'F','size':\(size)\(more)}" }

func enumeration(_ symbols: String, _ more: String = "") -> String {
    "{'type':'enum','name':'E','symbols':[\(symbols)]\(more)}"
}

let money = "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}"
let linkedList = record(field("next", "['null','R']"))

/// The message of the error, with single quotes.
func refusal<Result>(_ body: () throws -> Result) -> String {
    do {
        _ = try body()
        return "accepted"
    } catch {
        return String("\(error)".map { $0 == "\"" ? "'" : $0 })
    }
}

extension AvroSchema {
    func encoded(_ text: String) throws -> [UInt8] {
        try encode(OrderedJSON.parse(Array(json(text).utf8), maximumDepth: 1000), message: nil)
    }

    func decoded(_ payload: [UInt8]) throws -> String {
        var text = JSONText()
        try decode(payload.span.bytes, into: &text)
        return text.text
    }

    func check(_ payload: [UInt8]) throws { try validate(payload.span.bytes) }
    func name(of payload: [UInt8]) -> String? { recordName(of: payload.span.bytes) }

    /// What this schema reads of a value that another one has written.
    func resolved(_ text: String, from writer: AvroSchema) throws -> String {
        let written = try writer.encoded(text)
        return try decoded(payload(of: value(of: written.span.bytes, writtenWith: writer)))
    }
}
