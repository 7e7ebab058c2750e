internal import KafkaProtocol

extension CoordinatorRecordBytes {
    /// Encodes a record whose type is the version of its key, and whose value has version 0.
    init(_ key: some Message, _ version: Int16, _ value: (some Message)?) throws(ProtocolError) {
        self.init(key: try key.encodedVersioned(version), value: try value?.encodedVersioned(0))
    }
}

/// Decodes a value that begins with its version; nil for a tombstone.
func decodedValue<Value: Message>(_ value: RawSpan?) throws(ProtocolError) -> Value? {
    guard let value else { return nil }
    return try Value(decodingVersioned: value)
}
