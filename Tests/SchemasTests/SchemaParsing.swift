import SchemaFormat
import Schemas
import TextFormats

/// Lets JSON be written with single quotes.
func doubleQuoted(_ text: String) -> String { String(text.map { $0 == "'" ? "\"" : $0 }) }

extension SchemaType {
    func schema(_ text: String, _ references: KeyValuePairs<String, String> = [:]) throws -> any ParsedSchema
    {
        try parse(
            doubleQuoted(text),
            references: references.map { ReferencedSchema(name: $0, text: doubleQuoted($1)) })
    }
}

extension ParsedSchema {
    /// Nil if the value fits.
    func pointer(_ text: String) throws -> String? {
        let value = try OrderedJSON.parse(Array(doubleQuoted(text).utf8), maximumDepth: 20)
        do {
            _ = try locatingEncode(value, message: nil)
            return nil
        } catch {
            return error.pointer
        }
    }

    /// Whether a value is the same after it was encoded, validated and decoded.
    func carries(_ text: String) throws -> Bool {
        let payload = try encode(
            OrderedJSON.parse(Array(doubleQuoted(text).utf8), maximumDepth: 20), message: nil)
        try validate(payload.span.bytes)
        return try json(of: payload) == doubleQuoted(text)
    }

    func reads(_ writer: any ParsedSchema) throws -> Bool {
        guard let writer = writer as? Self else { return false }
        return try incompatibilities(reading: writer, policy: .lenient).isEmpty
    }
}
