internal import FoundationEssentials
public import RecordFormat

/// A serializer and its deserializer, for the keys or the values of a `KeyedTopic`. Both may wait, for
/// example for a schema registry.
public struct Serde<Value: Sendable>: Sendable {
    /// Returns the bytes of a value. It may change the record's headers.
    public let serialize: @Sendable (Value, inout SerdeContext) async throws -> [UInt8]
    public let deserialize: @Sendable ([UInt8], SerdeContext) async throws -> Value

    public init(
        serialize: @escaping @Sendable (Value, inout SerdeContext) async throws -> [UInt8],
        deserialize: @escaping @Sendable ([UInt8], SerdeContext) async throws -> Value
    ) {
        self.serialize = serialize
        self.deserialize = deserialize
    }

    init(valuesOf topic: TypedTopic<Value>) {
        self.init(
            serialize: { value, _ in try topic.bytes(of: value) },
            deserialize: { bytes, _ in try topic.decode(bytes) })
    }
}

/// The record to which a key or a value belongs.
public struct SerdeContext: Sendable {
    public let topic: String
    public let isKey: Bool
    public var headers: [RecordHeader]

    public init(topic: String, isKey: Bool = false, headers: [RecordHeader] = []) {
        self.topic = topic
        self.isKey = isKey
        self.headers = headers
    }
}

/// A schema, a value or a record cannot be used, so that another attempt would fail too.
public struct SerdeError: Error, Sendable, CustomStringConvertible {
    public let description: String
}

extension Serde where Value == String {
    /// UTF-8. Bytes that are not valid UTF-8 are read as U+FFFD.
    public static var text: Serde { Serde(valuesOf: .text("")) }
}

extension Serde where Value == [UInt8] {
    /// The bytes as they are.
    public static var bytes: Serde { Serde(valuesOf: .bytes("")) }
}

extension Serde where Value: Codable {
    /// JSON without a schema. Its fields are sorted, so that equal keys have equal bytes and partitions.
    public static var json: Serde {
        let (encoder, decoder) = (JSONEncoder(), JSONDecoder())
        encoder.outputFormatting = .sortedKeys
        return Serde(
            serialize: { value, _ in [UInt8](try encoder.encode(value)) },
            deserialize: { bytes, _ in try decoder.decode(Value.self, from: Data(bytes)) })
    }
}
