import ProtobufFormat
import SchemaFormat
import TextFormats

let proto3 = "syntax = \"proto3\"; "

func schema(_ text: String, _ references: [(String, String)] = []) throws -> ProtobufSchema {
    let schema = try ProtobufSchema(text, references: references.map { ReferencedSchema(name: $0, text: $1) })
    try schema.checkAsNew()
    return schema
}

/// The reason why something is refused, with `limit: ` before it if a limit is the cause.
func refusal<Result>(_ action: @autoclosure () throws -> Result) -> String {
    do {
        _ = try action()
        return "accepted"
    } catch SchemaError.beyondLimit(let reason) {
        return "limit: \(reason)"
    } catch {
        return "\(error)"
    }
}

func nested(_ opening: String, _ core: String, _ closing: String, count: Int) -> String {
    String(repeating: opening, count: count) + core + String(repeating: closing, count: count)
}

func bytes(_ hexadecimal: String) -> [UInt8] {
    hexadecimal.split(separator: " ").compactMap { UInt8($0, radix: 16) }
}

extension ProtobufSchema {
    func check(_ payload: [UInt8]) throws { try validate(payload.span.bytes) }

    func name(_ payload: [UInt8]) -> String? { recordName(of: payload.span.bytes) }

    func json(_ payload: [UInt8]) throws -> String {
        var json = JSONText()
        try decode(payload.span.bytes, into: &json)
        return json.text
    }

    func payload(_ json: String, message: String? = nil) throws -> [UInt8] {
        try encode(OrderedJSON.parse(Array(json.utf8), maximumDepth: 120), message: message)
    }
}
