internal import AvroFormat
internal import JSONSchemaFormat
internal import ProtobufFormat
public import SchemaFormat

extension SchemaType {
    /// Parses a schema of this format, within `SchemaLimits`.
    public func parse(_ text: String, references: [ReferencedSchema]) throws(SchemaError) -> any ParsedSchema
    {
        guard text.utf8.count <= SchemaLimits.textByteCount else {
            throw .beyondLimit(
                "the schema has \(text.utf8.count) bytes, and the limit is \(SchemaLimits.textByteCount)")
        }
        // Scripts put files into requests as they are, with the byte order marks of their editors.
        let text = text.unicodeScalars.first == "\u{FEFF}" ? String(text.unicodeScalars.dropFirst()) : text
        switch self {
        case .avro: return try AvroSchema(text, references: references)
        case .json: return try JSONSchema(text, references: references)
        case .protobuf: return try ProtobufSchema(text, references: references)
        }
    }
}
