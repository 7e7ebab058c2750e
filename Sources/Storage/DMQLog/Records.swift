/// A record to append.
public struct NewRecord: Sendable, Hashable {
    /// Nil and an empty key are stored differently.
    public var key: [UInt8]?
    /// Nil and an empty value are stored differently.
    public var value: [UInt8]?
    /// Headers keep their order, and a name may occur several times.
    public var headers: [LogHeader]
    /// Milliseconds since the Unix epoch, not negative. Nil stands for the current time.
    public var timestamp: Int64?

    /// Creates a record.
    public init(key: [UInt8]? = nil, value: [UInt8]?, headers: [LogHeader] = [], timestamp: Int64? = nil) {
        self.key = key
        self.value = value
        self.headers = headers
        self.timestamp = timestamp
    }
}

/// A record that was read from a log.
public struct LogRecord: Sendable, Hashable {
    /// The record's place in the log. In a ``PartitionFolder`` offsets may have gaps.
    public let offset: Int64
    /// Milliseconds since the Unix epoch; -1 if a Kafka producer has sent none.
    public let timestamp: Int64
    /// Nil if the record has no key.
    public let key: [UInt8]?
    /// Nil if the record has no value.
    public let value: [UInt8]?
    /// The headers, in their order.
    public let headers: [LogHeader]
}

/// A header of a record.
public struct LogHeader: Sendable, Hashable {
    /// Stored as UTF-8. In a name that another program has stored, invalid bytes are replaced.
    public var name: String
    /// Nil if the header has no value.
    public var value: [UInt8]?

    /// Creates a header.
    public init(_ name: String, _ value: [UInt8]?) {
        self.name = name
        self.value = value
    }
}
