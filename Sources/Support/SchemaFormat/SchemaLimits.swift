/// The limits of schemas and their records. The manual states them for users.
public enum SchemaLimits {
    /// The size of one schema's text. Confluent's registry stores no larger one by default.
    public static let textByteCount = 1 << 20
    /// The direct and indirect references of a schema.
    public static let referenceCount = 1_000
    public static let referencedByteCount = 8 << 20
    /// The nesting of a schema's text and of a record, which bounds the stack. Protobuf's libraries stop at
    /// the same depth.
    public static let depth = 100
    /// The steps of a comparison of two schemas, where alternatives can multiply.
    public static let comparisonStepCount = 2_000_000
    /// A longer list of reasons would not be read.
    public static let incompatibilityCount = 20
    /// The size of one record's JSON, where field names can make a small payload large.
    public static let decodedByteCount = 32 << 20
    /// The steps for checking one batch. They take about as long as producers wait for a response.
    public static let batchStepCount = 500_000_000

    /// The steps for checking, decoding or encoding a record. Without this limit a few bytes could announce
    /// billions of nulls, or meet nested alternatives.
    public static func stepCount(forByteCount byteCount: Int) -> Int { 10_000 + 32 * byteCount }
}
