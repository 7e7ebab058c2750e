public import SchemaFormat
public import TextFormats

/// A JSON Schema of draft 4, 6, 7, 2019-09 or 2020-12. Its payloads are JSON in UTF-8.
///
/// `format` and the `content` keywords are annotations, as the drafts allow: they refuse no value.
public struct JSONSchema: ParsedSchema {
    public let footprint: Footprint
    private let graph: SchemaGraph

    public init(_ text: String, references: [ReferencedSchema]) throws(SchemaError) {
        (graph, footprint) = try SchemaCompiler.compile(text, references: references)
    }

    public func text(_ form: SchemaForm) -> String {
        let json = graph[.root].json
        return RegistryText(form == .normalized ? json.withSortedKeys : json).text
    }

    public func incompatibilities(
        reading writer: JSONSchema, policy: CompatibilityPolicy
    ) throws(SchemaError) -> [Incompatibility] {
        try Comparison(policy: policy).incompatibilities(reader: graph, writer: writer.graph)
    }

    public func recordName(of payload: RawSpan) -> String? { graph[.root].json["title"]?.text }

    public func validate(_ payload: RawSpan, stepsLeft: inout Int) throws(SchemaError) {
        let validator = Validator(graph, byteCount: payload.byteCount, stepLimit: stepsLeft)
        defer { stepsLeft -= validator.budget.spent }
        try validator.validate(Self.value(of: payload))
    }

    /// JSON can be read without its schema, so a record that violates the schema is shown too.
    public func decode(_ payload: RawSpan, into json: inout JSONText) throws(SchemaError) {
        try Self.value(of: payload).write(to: &json)
    }

    public func locatingEncode(_ value: OrderedJSON, message: String?) throws(EncodingFault) -> [UInt8] {
        var json = JSONText()
        value.write(to: &json)
        let payload = json.bytes
        let validator = Validator(graph, byteCount: payload.count)
        do {
            // Checking the bytes applies the same limits as a broker will.
            try validator.validate(Self.value(of: payload.span.bytes))
        } catch {
            throw EncodingFault(error, path: validator.faultPath)
        }
        return payload
    }

    private static func value(of payload: RawSpan) throws(SchemaError) -> OrderedJSON {
        guard payload.byteCount <= SchemaLimits.decodedByteCount else {
            throw .beyondLimit("the payload has more than \(SchemaLimits.decodedByteCount) bytes")
        }
        var bytes = [UInt8](repeating: 0, count: payload.byteCount)
        for index in bytes.indices {
            bytes[index] = payload.unsafeLoad(fromByteOffset: index, as: UInt8.self)
        }
        do {
            return try OrderedJSON.parse(bytes, maximumDepth: SchemaLimits.depth)
        } catch {
            if error.exceededDepth != nil { throw .beyondLimit("the payload has \(error)") }
            throw .invalidData("the payload is not JSON: \(error)")
        }
    }
}
