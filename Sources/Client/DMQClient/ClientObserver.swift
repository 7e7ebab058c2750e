public import KafkaProtocol
public import RecordFormat

/// Receives what metrics and traces are made of. All methods have empty defaults. They are called on the
/// client's thread and must not block.
///
///     struct Metrics: ClientObserver {
///         func requestEnded(_ api: APIKey, broker: String, nanoseconds: UInt64, error: ClientError?) {
///             let timer = Timer(label: "kafka_request", dimensions: [("api", api.name)])
///             timer.recordNanoseconds(Int64(nanoseconds))
///         }
///     }
///
/// Traces continue through record headers: see `ProducerConfiguration.tracingHeaders`.
public protocol ClientObserver: Sendable {
    /// A broker has responded, or the request has failed.
    func requestEnded(_ api: APIKey, broker: String, nanoseconds: UInt64, error: ClientError?)
    /// A response says that a quota is used up.
    /// - Parameter milliseconds: for how long the broker takes no further request.
    func requestThrottled(_ api: APIKey, broker: String, milliseconds: Int64)
    /// A batch was acknowledged, or has failed for good.
    /// - Parameters:
    ///   - byteCount: after compression.
    ///   - nanoseconds: since its first record was enqueued.
    func recordsDelivered(
        to partition: TopicPartition, count: Int, byteCount: Int, nanoseconds: UInt64, error: ClientError?)
    /// Records have arrived.
    /// - Parameter highWatermark: the end of the records that consumers can read, for the lag.
    func recordsFetched(
        from partition: TopicPartition, byteCount: Int, nextOffset: Offset, highWatermark: Offset)
    /// A batch was compressed, which happens once however often it is sent. The compression ratio is
    /// `byteCount / uncompressedByteCount`. Both sizes include the batch's header.
    func recordsCompressed(
        for partition: TopicPartition, codec: CompressionCodec, uncompressedByteCount: Int, byteCount: Int)
    /// A `GroupConsumer` has got, given up or lost partitions.
    func assignmentChanged(inGroup group: String, _ change: Rebalance)
    /// A `GroupConsumer` has taken part in a rebalance, whether or not its partitions have changed.
    /// - Parameter nanoseconds: how long its reader has waited.
    func rebalanceEnded(inGroup group: String, nanoseconds: UInt64, error: ClientError?)
}

extension ClientObserver {
    public func requestEnded(_ api: APIKey, broker: String, nanoseconds: UInt64, error: ClientError?) {}
    public func requestThrottled(_ api: APIKey, broker: String, milliseconds: Int64) {}
    public func recordsDelivered(
        to partition: TopicPartition, count: Int, byteCount: Int, nanoseconds: UInt64, error: ClientError?
    ) {}
    public func recordsFetched(
        from partition: TopicPartition, byteCount: Int, nextOffset: Offset, highWatermark: Offset
    ) {}
    public func recordsCompressed(
        for partition: TopicPartition, codec: CompressionCodec, uncompressedByteCount: Int, byteCount: Int
    ) {}
    public func assignmentChanged(inGroup group: String, _ change: Rebalance) {}
    public func rebalanceEnded(inGroup group: String, nanoseconds: UInt64, error: ClientError?) {}
}
