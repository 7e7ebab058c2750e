public import SchemaFormat
internal import TextFormats

/// Turns keys and values into JSON by their schema IDs. Its user fetches the schemas:
///
///     if !decoder.knows(framed.id) { decoder.learn(framed.id, fetch(framed.id)) }
///     let json = try decoder.schema(framed.id).json(of: framed.payload)
public struct RecordDecoder: Sendable {
    private var schemas = BoundedCache<SchemaID, Result<any ParsedSchema, SchemaError>>()

    public init() {}

    /// Whether `learn` has been called for the ID. Old entries are forgotten.
    public func knows(_ id: SchemaID) -> Bool { schemas[id] != nil }

    /// Remembers a schema, or why it is not available.
    public mutating func learn(_ id: SchemaID, _ fetched: Result<FetchedSchema, SchemaError>) {
        do throws(SchemaError) {
            let schema = try fetched.get()
            let parsed = try schema.source.type.parse(schema.source.text, references: schema.references)
            schemas.add(.success(parsed), for: id, parsed.footprint)
        } catch {
            schemas.add(.failure(error), for: id, Footprint())
        }
    }

    /// The schema of an ID that is known.
    public func schema(_ id: SchemaID) throws(SchemaError) -> any ParsedSchema {
        guard let schema = try schemas[id]?.get() else { throw .invalidData("schema \(id) is unknown") }
        return schema
    }
}

extension ParsedSchema {
    /// Decodes a payload to the text of a JSON value.
    public func json(of payload: [UInt8]) throws(SchemaError) -> String {
        var json = JSONText()
        try decode(payload.span.bytes, into: &json)
        return json.text
    }

    /// Encodes the text of a JSON value.
    public func payload(of json: [UInt8], message: String?) throws(SchemaError) -> [UInt8] {
        let value: OrderedJSON
        do throws(JSONError) {
            // A union or a repeated field adds a level to each level of a record.
            value = try OrderedJSON.parse(json, maximumDepth: 2 * SchemaLimits.depth)
        } catch {
            throw .invalidData("the value is not JSON: \(error)")
        }
        return try encode(value, message: message)
    }
}
