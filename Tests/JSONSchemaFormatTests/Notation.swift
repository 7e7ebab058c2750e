import JSONSchemaFormat
import SchemaFormat

// These tests write JSON with single quotes, which need no escapes.

let draft4 = "'$schema':'http://json-schema.org/draft-04/schema#'"
let draft6 = "'$schema':'http://json-schema.org/draft-06/schema#'"
let draft2019 = "'$schema':'https://json-schema.org/draft/2019-09/schema'"
let draft2020 = "'$schema':'https://json-schema.org/draft/2020-12/schema'"

func json(_ text: String) -> String {
    String(decoding: text.utf8.map { $0 == UInt8(ascii: "'") ? UInt8(ascii: "\"") : $0 }, as: UTF8.self)
}

func parse(_ text: String, references: KeyValuePairs<String, String> = [:]) throws -> JSONSchema {
    try JSONSchema(json(text), references: references.map { ReferencedSchema(name: $0, text: json($1)) })
}

/// Nil if the record is valid. An exceeded limit is thrown.
func violation(_ record: String, of schema: JSONSchema) throws -> String? {
    let bytes = Array(json(record).utf8)
    do {
        try schema.validate(bytes.span.bytes)
        return nil
    } catch {
        guard case .invalidData(let reason) = error else { throw error }
        return reason
    }
}

func list(_ count: Int, _ item: (Int) -> String) -> String { (0..<count).map(item).joined(separator: ",") }

/// A schema of definitions, each of which `link` builds around a reference to the next.
func chain(_ count: Int, end: String, link: (String) -> String) throws -> JSONSchema {
    let links = list(count) { "'\($0)':" + link("{'$ref':'#/definitions/\($0 + 1)'}") }
    return try parse("{'$ref':'#/definitions/0','definitions':{\(links),'\(count)':\(end)}}")
}
