internal import FoundationEssentials
internal import RecordFormat

/// A topic whose records have values of one type:
///
///     let orders = TypedTopic<Order>.json("orders")
///     try await producer.send(order, key: order.id, to: orders)
///     ...
///     for try await record in consumer.records {
///         guard let order = try orders.value(of: record) else { continue }
///     }
public struct TypedTopic<Value: Sendable>: Sendable {
    public let name: String
    private let encode: @Sendable (Value) throws -> [UInt8]
    let decode: @Sendable ([UInt8]) throws -> Value

    /// - Parameters:
    ///   - encode: returns the bytes of a value.
    ///   - decode: returns the value of bytes that `encode` has made.
    public init(
        _ name: String, encode: @escaping @Sendable (Value) throws -> [UInt8],
        decode: @escaping @Sendable ([UInt8]) throws -> Value
    ) {
        self.name = name
        self.encode = encode
        self.decode = decode
    }

    /// The bytes of a value.
    public func bytes(of value: Value) throws -> [UInt8] { try encode(value) }

    /// The value of a record; nil for null, which deletes a key in a compacted topic.
    public func value(of record: ConsumerRecord) throws -> Value? { try record.value.map(decode) }
}

extension TypedTopic where Value: Codable {
    /// Values are written as JSON.
    public static func json(_ name: String) -> TypedTopic {
        TypedTopic(
            name, encode: { [UInt8](try JSONEncoder().encode($0)) },
            decode: { try JSONDecoder().decode(Value.self, from: Data($0)) })
    }
}

extension TypedTopic where Value == String {
    /// Values are written as UTF-8. Bytes that are not valid UTF-8 are read as U+FFFD.
    public static func text(_ name: String) -> TypedTopic {
        TypedTopic(name, encode: { Array($0.utf8) }, decode: { String(decoding: $0, as: UTF8.self) })
    }
}

extension TypedTopic where Value == [UInt8] {
    /// Values are written as they are.
    public static func bytes(_ name: String) -> TypedTopic {
        TypedTopic(name, encode: { $0 }, decode: { $0 })
    }
}

extension Producer {
    /// Writes a value and waits for its acknowledgement.
    /// - Parameter value: nil for null, which deletes the key in a compacted topic.
    @discardableResult
    public func send<Value>(
        _ value: Value?, key: String? = nil, to topic: TypedTopic<Value>, headers: [RecordHeader] = []
    ) async throws -> RecordMetadata {
        try await send(
            topic: topic.name, key: key.map { Array($0.utf8) }, value: try value.map(topic.bytes(of:)),
            headers: headers)
    }

    /// Writes all values of a sequence, and waits until they are acknowledged. The sequence is read as fast
    /// as the records can be sent.
    /// - Parameter key: the key of a value; nil for records without a key.
    /// - Returns: the number of records.
    /// - Throws: also the first failure of a record. Later ones may have been written.
    @discardableResult
    public func send<Values: AsyncSequence>(
        contentsOf values: Values, to topic: TypedTopic<Values.Element>,
        key: (Values.Element) -> String? = { _ in nil }
    ) async throws -> Int {
        var count = 0
        for try await value in values {
            try await enqueue(
                topic: topic.name, key: key(value).map { Array($0.utf8) }, value: try topic.bytes(of: value))
            count += 1
        }
        try await flush()
        return count
    }
}
