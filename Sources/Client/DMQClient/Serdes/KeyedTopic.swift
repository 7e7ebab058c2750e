public import RecordFormat

/// A topic with a type for its keys and one for its values:
///
///     let orders = KeyedTopic<String, Order>("orders", keys: .text, values: .avro(registry, schema: text))
///     try await producer.send(order, key: order.id, to: orders)
///     ...
///     for try await record in consumer.records {
///         guard let order = try await orders.value(of: record) else { continue }
///     }
///
/// A key or value that is null is nil, and does not pass through its `Serde`.
public struct KeyedTopic<Key: Sendable, Value: Sendable>: Sendable {
    public let name: String
    public let keys: Serde<Key>
    public let values: Serde<Value>

    public init(_ name: String, keys: Serde<Key>, values: Serde<Value>) {
        self.name = name
        self.keys = keys
        self.values = values
    }

    /// Adds a type for keys to a topic that has one for values.
    public init(_ topic: TypedTopic<Value>, keys: Serde<Key>) {
        self.init(topic.name, keys: keys, values: Serde(valuesOf: topic))
    }

    /// Deserializes the key of a record.
    public func key(of record: ConsumerRecord) async throws -> Key? { try await key(in: record.record) }
    /// Deserializes the key of a record from a queue.
    public func key(of record: ShareRecord) async throws -> Key? { try await key(in: record.record) }
    /// Deserializes the value of a record.
    public func value(of record: ConsumerRecord) async throws -> Value? { try await value(in: record.record) }
    /// Deserializes the value of a record from a queue.
    public func value(of record: ShareRecord) async throws -> Value? { try await value(in: record.record) }

    private func key(in record: Record) async throws -> Key? {
        guard let bytes = record.key else { return nil }
        return try await keys.deserialize(
            bytes, SerdeContext(topic: name, isKey: true, headers: record.headers))
    }

    private func value(in record: Record) async throws -> Value? {
        guard let bytes = record.value else { return nil }
        return try await values.deserialize(bytes, SerdeContext(topic: name, headers: record.headers))
    }

    fileprivate func serialized(
        _ key: Key?, _ value: Value?, _ headers: [RecordHeader]
    ) async throws -> (key: [UInt8]?, value: [UInt8]?, headers: [RecordHeader]) {
        var context = SerdeContext(topic: name, isKey: true, headers: headers)
        let keyBytes: [UInt8]? = if let key { try await keys.serialize(key, &context) } else { nil }
        context = SerdeContext(topic: name, headers: context.headers)
        let valueBytes: [UInt8]? = if let value { try await values.serialize(value, &context) } else { nil }
        return (keyBytes, valueBytes, context.headers)
    }
}

extension Producer {
    /// Writes a record and waits for its acknowledgement.
    /// - Parameter value: nil for null, which deletes the key in a compacted topic.
    @discardableResult
    public func send<Key, Value>(
        _ value: Value?, key: Key? = nil, to topic: KeyedTopic<Key, Value>, partition: Int32? = nil,
        headers: [RecordHeader] = [], timestamp: Timestamp? = nil
    ) async throws -> RecordMetadata {
        let (key, value, headers) = try await topic.serialized(key, value, headers)
        return try await send(
            topic: topic.name, partition: partition, key: key, value: value, headers: headers,
            timestamp: timestamp)
    }

    /// Enqueues a record without waiting for its acknowledgement.
    /// - Parameter completion: without it, the next `flush` throws a failure of the record.
    public func enqueue<Key, Value>(
        _ value: Value?, key: Key? = nil, to topic: KeyedTopic<Key, Value>, partition: Int32? = nil,
        headers: [RecordHeader] = [], timestamp: Timestamp? = nil, completion: DeliveryCompletion? = nil
    ) async throws {
        let (key, value, headers) = try await topic.serialized(key, value, headers)
        try await enqueue(
            topic: topic.name, partition: partition, key: key, value: value, headers: headers,
            timestamp: timestamp, completion: completion)
    }
}
