public import RecordFormat

/// When a record counts as written (`acks`).
public enum Acknowledgement: Int16, Sendable {
    /// When it was sent, whether or not it arrives.
    case none = 0
    /// When the leader has it.
    case leader = 1
    /// When all in-sync replicas have it.
    case all = -1
}

/// Settings of a producer. Sizes are in bytes, times in milliseconds.
public struct ProducerConfiguration: Sendable {
    public var acknowledgement = Acknowledgement.all
    /// With idempotence (KIP-98) retries neither duplicate nor reorder records. It needs `acknowledgement`
    /// all. Nil: on if possible.
    public var isIdempotent: Bool?
    /// Without idempotence: whether records that may have been written are sent again, which can duplicate
    /// them. Otherwise they fail with `uncertain`.
    public var allowsDuplicates = false
    /// The name under which the coordinator knows the producer, for `Producer.withTransaction`. It stays the
    /// same when a program restarts, and no other running program has it: a new producer fences earlier ones.
    public var transactionalID: String?
    /// The coordinator aborts transactions that take longer.
    public var transactionMilliseconds: Int32 = 60_000
    /// A batch is full at this size, before compression.
    public var batchByteCount = 16 << 10
    /// A batch that is not full is sent after this time. Even with 0, records that come while earlier
    /// requests are in flight are sent together.
    public var lingerMilliseconds: Int64 = 10
    public var codec = CompressionCodec.none
    /// One of `codec.levels`; nil: the default of the codec.
    public var compressionLevel: Int?
    /// Maximum size of a request, and of a single record.
    public var requestByteCount = 1 << 20
    /// Memory for records that are not acknowledged. Producing waits when it is full.
    public var bufferByteCount = 64 << 20
    /// Requests in flight for each broker. With idempotence 1 to 5, which is what brokers can put in order.
    public var inFlightPerBroker = 5
    /// A record that is not acknowledged after this time has failed, retries included.
    public var deliveryMilliseconds: Int64 = 120_000
    /// Records to a partition fail earlier if the partition has accepted none for this time, because it has
    /// no leader or its disk is full, for example. Nil: `ClientConfiguration.apiMilliseconds`.
    public var stallMilliseconds: Int64?
    /// Returns headers for each record that is sent, such as `traceparent` of the current trace. Called in
    /// the task that sends.
    public var tracingHeaders: (@Sendable () -> [RecordHeader])?
    /// Chooses the partition of each record that is sent without one; a result of nil leaves the choice to
    /// the producer. Called in the task that sends, and again for a record that has found the buffer full.
    public var partitioner: (@Sendable (PartitionerInput) -> Int32?)?
    /// Sends records without a key or a partition to the partitions that are led in
    /// `ClientConfiguration.rack`, or to all if there is none (`partitioner.rack.aware`, KIP-1123).
    public var isRackAware = false
    /// How long to wait for a topic that the broker does not know.
    public var topicMilliseconds: Int64 = 60_000

    public init() {}

    var usesIdempotence: Bool { isIdempotent ?? (acknowledgement == .all) }

    /// The rack in which records without a key stay.
    func preferredRack(of client: ClientConfiguration) throws(ClientError) -> String? {
        guard isRackAware else { return nil }
        if let rack = client.rack, !rack.isEmpty { return rack }
        throw .configuration(
            setting: "partitioner.rack.aware", value: "true",
            reason: "it needs the client's rack (client.rack)")
    }

    /// - Throws: if settings are invalid or contradict each other.
    func check() throws(ClientError) {
        if usesIdempotence && acknowledgement != .all {
            throw .configuration(
                setting: "idempotence", value: "on",
                reason: "it needs acknowledgement by all in-sync replicas (acks=all)")
        }
        if transactionalID != nil && !usesIdempotence {
            throw .configuration(setting: "idempotence", value: "off", reason: "transactions need it")
        }
        let inFlight = usesIdempotence ? 1...5 : 1...1000
        if !inFlight.contains(inFlightPerBroker) {
            throw .configuration(
                setting: "requests in flight", value: "\(inFlightPerBroker)",
                reason: "\(inFlight.lowerBound) to \(inFlight.upperBound) are possible")
        }
        if batchByteCount < 1 || batchByteCount > 1 << 30 {
            throw .configuration(
                setting: "batch size", value: "\(batchByteCount)", reason: "1 byte to 1 GiB are possible")
        }
        if lingerMilliseconds < 0 || lingerMilliseconds > deliveryMilliseconds {
            throw .configuration(
                setting: "linger", value: "\(lingerMilliseconds) ms",
                reason: "0 up to the delivery time-out (\(deliveryMilliseconds) ms) are possible")
        }
        if !codec.isAvailable {
            throw .configuration(
                setting: "codec", value: "\(codec)", reason: "\(DecompressionDefect.notBuilt)")
        }
        if let level = compressionLevel, codec.levels?.contains(level) != true {
            throw .configuration(
                setting: "compression level", value: "\(level)",
                reason: codec.levels.map { "\(codec) has \($0.lowerBound) to \($0.upperBound)" }
                    ?? "\(codec) has no levels")
        }
        if bufferByteCount < batchByteCount {
            throw .configuration(
                setting: "buffer", value: "\(bufferByteCount)",
                reason: "it must hold at least one batch of \(batchByteCount) bytes")
        }
    }
}

/// The place of an acknowledged record.
public struct RecordMetadata: Hashable, Sendable {
    public let partition: TopicPartition
    /// Nil if the broker did not send it: with acks=0, and for a duplicate whose offset the broker has
    /// forgotten.
    public let offset: Offset?
    /// The broker's timestamp for topics with LogAppendTime; nil for others.
    public let appendTime: Timestamp?
}
