public import TextFormats

/// A schema of one format, with its references resolved. It is immutable, so that threads can share it.
///
/// A *payload* is a key or value behind its schema ID. For Protobuf it begins with the message indexes.
public protocol ParsedSchema: Sendable {
    /// - Parameter references: the direct and indirect ones, each once and after those that it uses.
    init(_ text: String, references: [ReferencedSchema]) throws(SchemaError)

    var footprint: Footprint { get }

    /// Refuses what other registries hold from earlier times, but no new schema may have.
    func checkAsNew() throws(SchemaError)

    func text(_ form: SchemaForm) -> String

    /// The reasons why a reader with this schema cannot read all that was written with `writer`; at most
    /// `SchemaLimits.incompatibilityCount`.
    /// - Throws: if the comparison exceeds a limit.
    func incompatibilities(reading writer: Self, policy: CompatibilityPolicy) throws(SchemaError)
        -> [Incompatibility]

    /// The full name of the payload's record or message, or the title of a JSON Schema. Subjects can be
    /// named after it.
    func recordName(of payload: RawSpan) -> String?

    /// The bytes with which the payloads of a message begin. Only Protobuf has any.
    /// - Parameter name: nil for the first message.
    func selector(ofMessage name: String?) throws(SchemaError) -> [UInt8]

    /// Checks that all of a payload fits the schema.
    /// - Parameter stepsLeft: pays for the work that the payload's size does not bound. The check fails when
    ///   it becomes negative.
    func validate(_ payload: RawSpan, stepsLeft: inout Int) throws(SchemaError)

    /// Writes a payload as one JSON value. After an error, `json` must be discarded.
    func decode(_ payload: RawSpan, into json: inout JSONText) throws(SchemaError)

    /// The payload for a value in the form that `decode` writes.
    /// - Parameter message: as for `selector`.
    func locatingEncode(_ value: OrderedJSON, message: String?) throws(EncodingFault) -> [UInt8]
}

extension ParsedSchema {
    public func checkAsNew() throws(SchemaError) {}

    public func selector(ofMessage name: String?) throws(SchemaError) -> [UInt8] { [] }

    /// Checks a payload within the limits for one record.
    public func validate(_ payload: RawSpan) throws(SchemaError) {
        var stepsLeft = Int.max
        try validate(payload, stepsLeft: &stepsLeft)
    }

    /// Like `locatingEncode`, for callers that only show the message.
    public func encode(_ value: OrderedJSON, message: String?) throws(SchemaError) -> [UInt8] {
        do {
            return try locatingEncode(value, message: message)
        } catch {
            throw error.error
        }
    }
}

/// A schema that another one uses.
public struct ReferencedSchema: Sendable {
    /// The name of a type in Avro, the path of an import in Protobuf, or the URL of a `$ref` in JSON Schema.
    public let name: String
    public let text: String

    public init(name: String, text: String) {
        self.name = name
        self.text = text
    }
}

/// The ways to print a schema.
public enum SchemaForm: Sendable {
    /// What a registry stores. Texts that differ only in their layout have the same canonical form.
    case canonical
    /// What a registry stores with `normalize`.
    case normalized
    /// For Protobuf, a file descriptor in Base64. The other formats print their canonical form.
    case serialized
    /// For Avro, the schema with its references written out. The other formats print their canonical form.
    case resolved
}
