public import RecordFormat

/// Which records a consumer returns.
public enum IsolationLevel: Int8, Sendable {
    /// All records, including those of open and aborted transactions.
    case readUncommitted = 0
    /// No records of open and aborted transactions, and none after the first open transaction.
    case readCommitted = 1
}

/// Where reading a partition begins.
public enum StartPosition: Hashable, Sendable {
    case earliest
    /// After the last record.
    case latest
    case offset(Offset)
    /// At the first record with this timestamp or a later one; after the last record if there is none.
    case timestamp(Timestamp)
    /// This number of offsets before the end, or at the beginning of a shorter log.
    case last(Int64)
}

/// Settings of a consumer. Sizes are in bytes, times in milliseconds.
public struct ConsumerConfiguration: Sendable {
    /// Kafka's Java client has the other default, and returns the records of aborted transactions.
    public var isolation = IsolationLevel.readCommitted
    /// The rack or zone of the client (`client.rack`). Records come from the replica in this rack if the
    /// brokers' `replica.selector.class` allows it, as it does in new clusters.
    /// Nil: `ClientConfiguration.rack`.
    public var rack: String?
    /// A broker responds to a fetch when it has this size, or after `waitMilliseconds`.
    public var minimumByteCount = 1
    public var waitMilliseconds: Int64 = 500
    /// Maximum size of a response, and of each partition in it. A single larger batch is returned all the
    /// same.
    public var maximumByteCount = 50 << 20
    public var partitionByteCount = 1 << 20
    /// Fetching pauses while the reader has not taken this size. More would leave the processor's cache
    /// before it is read.
    public var prefetchByteCount = 8 << 20
    /// Whether the checksum of every batch is verified.
    public var checksChecksums = true
    /// Where to continue if the position is not in the log any more; nil: reading throws. If a new leader
    /// lacks records that were read, any value continues at the first offset at which the logs differ.
    public var resetPosition: StartPosition?
    /// Gets the offsets that the consumer passes over when it continues at `resetPosition`, as after
    /// retention has deleted unread records. It is called on the client's thread, and must not block.
    public var recordsSkipped: (@Sendable (TopicPartition, Range<Offset>) -> Void)?
    /// How long to wait for a topic that the broker does not know.
    public var topicMilliseconds: Int64 = 5_000

    public init() {}

    func check() throws(ClientError) {
        for (name, value) in [
            ("minimum fetch size", minimumByteCount), ("maximum fetch size", maximumByteCount),
            ("maximum partition fetch size", partitionByteCount), ("prefetch size", prefetchByteCount),
        ] where value < 0 || value > Int(Int32.max) {
            throw .configuration(setting: name, value: "\(value)", reason: "0 to 2147483647 are possible")
        }
    }
}

/// A copied record with its partition.
public struct ConsumerRecord: Hashable, Sendable {
    public let partition: TopicPartition
    public let record: Record
    /// Whether the timestamp is the producer's or the broker's.
    public let timestampType: TimestampType

    public init(partition: TopicPartition, record: Record, timestampType: TimestampType) {
        self.partition = partition
        self.record = record
        self.timestampType = timestampType
    }

    public var offset: Offset { record.offset }
    /// The offset to commit once the record is handled.
    public var nextOffset: Offset { record.offset + 1 }
    public var timestamp: Timestamp { record.timestamp }
    public var key: [UInt8]? { record.key }
    public var value: [UInt8]? { record.value }
    public var headers: [RecordHeader] { record.headers }
}

extension TimestampType {
    /// Kafka's name for it.
    public var name: String { self == .createTime ? "CreateTime" : "LogAppendTime" }
}
