internal import Base
internal import NodeLinks
internal import RecordFormat
internal import SystemIO

/// The producer ID and epoch that sequence numbers belong to.
struct ProducerIdentity: Equatable {
    var id: ProducerID
    var epoch: ProducerEpoch
}

/// Called on the client's lane when a record is acknowledged or has failed.
public typealias DeliveryCompletion = @Sendable (Result<RecordMetadata, ClientError>) -> Void

/// Records of one partition that are sent together.
///
/// | state | used by | left when |
/// | --- | --- | --- |
/// | open | callers, under the accumulator's lock | full, linger time over, flushed |
/// | waiting | the lane | sent, or timed out |
/// | in flight | the lane | the response came |
/// | waiting again | the lane | sent again with the same sequence numbers, or timed out |
/// | done | | never |
final class ProducerBatch {
    /// Not a tuple, in which an array would allocate a wrapper for each closure.
    struct Completion {
        let index: Int32
        let call: DeliveryCompletion
    }

    let queue: PartitionQueue
    var builder: RecordBatchBuilder
    /// Used instead of `builder` if it is set.
    var inPlace: InPlaceRecords?
    /// The time of its first record, in nanoseconds of the monotonic clock.
    let created: UInt64
    /// Tells which flushes wait for it.
    let generation: UInt64
    var completions: [Completion] = []
    /// Its share of the producer's buffer.
    var bufferedByteCount = 0
    private(set) var recordCount: Int32 = 0

    // Used by the lane only.
    /// The encoded batch.
    var bytes: BufferSlice?
    /// The position among the batches of the partition, by first sending.
    var order: UInt64 = 0
    /// When it was last sent.
    var sentAt: UInt64 = 0
    var identity: ProducerIdentity?
    var baseSequence = SequenceNumber.none
    /// Its identity and sequence numbers were given by the caller.
    private(set) var isNumbered = false
    /// The ID under which it was last sent, and by which the response names the topic.
    var topicID = TopicID.none
    /// A response is missing, or had an error that can follow the append: the batch may be in the log.
    var mayBeWritten = false
    /// It has timed out in flight: the response that may still come is ignored.
    var isSettled = false
    var lastError: ClientError?

    init(_ queue: PartitionQueue, _ builder: RecordBatchBuilder, created: UInt64, generation: UInt64) {
        self.queue = queue
        self.builder = builder
        self.created = created
        self.generation = generation
    }

    /// A batch that is encoded already, with a producer ID and sequence numbers that it keeps.
    init(
        _ queue: PartitionQueue, encoded bytes: BufferSlice, _ header: RecordBatchHeader, created: UInt64,
        generation: UInt64
    ) {
        self.queue = queue
        self.bytes = bytes
        recordCount = header.recordCount
        identity = ProducerIdentity(id: header.producerID, epoch: header.producerEpoch)
        baseSequence = header.baseSequence
        isNumbered = true
        self.created = created
        self.generation = generation
        builder = RecordBatchBuilder()
    }

    /// The maximum size of a record in a batch.
    static func byteCountBound(_ keyByteCount: Int, _ valueByteCount: Int, _ headers: [RecordHeader]) -> Int {
        // Lengths, deltas and attributes take at most 33 bytes.
        var byteCount = keyByteCount + valueByteCount + 36
        for header in headers { byteCount += header.key.count + (header.value?.count ?? 0) + 10 }
        return byteCount
    }

    /// - Returns: the new size of the batch.
    func append(
        key: RawSpan?, value: RawSpan?, headers: [RecordHeader], timestamp: Timestamp,
        _ completion: DeliveryCompletion?
    ) -> Int {
        if let completion {
            if completions.isEmpty { completions.reserveCapacity(queue.lastCompletionCount) }
            completions.append(Completion(index: recordCount, call: completion))
        }
        recordCount += 1
        inPlace?.append(timestamp: timestamp, key: key, value: value, headers: headers)
        if let byteCount = inPlace?.byteCount { return byteCount }
        builder.append(timestamp: timestamp, key: key, value: value, headers: headers)
        return builder.byteCount
    }

    /// Whether it has records without a completion.
    var hasUnheardRecords: Bool { completions.count < Int(recordCount) }

    var byteCount: Int { bytes?.byteCount ?? bufferedByteCount }

    /// - Parameter byteCount: the size of the encoded batch. `builder` must still have its records.
    func reportCompression(byteCount: Int, to observer: (any ClientObserver)?) {
        if builder.codec == .none { return }
        observer?.recordsCompressed(
            for: queue.partition, codec: builder.codec, uncompressedByteCount: builder.byteCount,
            byteCount: byteCount)
    }

    /// Calls the completions of its records.
    func complete(_ result: Result<(baseOffset: Offset?, appendTime: Timestamp?), ClientError>) {
        for completion in completions {
            let (index, call) = (completion.index, completion.call)
            switch result {
            case .success(let place):
                call(
                    .success(
                        RecordMetadata(
                            partition: queue.partition, offset: place.baseOffset.map { $0 + Int64(index) },
                            appendTime: place.appendTime)))
            case .failure(let error): call(.failure(error))
            }
        }
        completions = []
        bytes = nil
        inPlace = nil
        builder = RecordBatchBuilder()
    }
}

/// The batches of one partition.
final class PartitionQueue {
    let partition: TopicPartition

    // Under the accumulator's lock.
    var open: ProducerBatch?
    /// Full or flushed batches, the oldest first. A slice, which drops its first element in constant time.
    var closed: ArraySlice<ProducerBatch> = []
    /// Of the previous batch, to reserve memory for the next one.
    var lastByteCount = 0
    var lastCompletionCount = 0
    /// Already in the list that the lane looks at next.
    var isTouched = false

    // Used by the lane only.
    var isActive = false
    /// Batches without a response, in the order of sending.
    var inFlight: [ProducerBatch] = []
    /// Batches to send again before all others, in the order of first sending.
    var retries: [ProducerBatch] = []
    /// A batch is being sent again. It is sent alone: a later batch that overtakes it could make the broker
    /// forget that it has seen it.
    var isReplaying = false
    var retryAt: UInt64 = 0
    /// Grows with each failure until a batch is written.
    var backoff: Backoff?
    /// The partition has accepted nothing since this time; nil after a success.
    var failingSince: UInt64?
    /// The latest reason.
    var lastError: ClientError?
    var identity: ProducerIdentity?
    var nextSequence = SequenceNumber(0)
    /// A sequence number is missing for good: the partition needs a new producer epoch.
    var hasGap = false

    init(_ partition: TopicPartition) { self.partition = partition }

    /// Inserts a batch into `retries` by its order.
    func retry(_ batch: ProducerBatch) {
        let place = retries.firstIndex { $0.order > batch.order } ?? retries.count
        retries.insert(batch, at: place)
    }

    /// Whether an earlier batch is not done.
    func hasOlder(than batch: ProducerBatch) -> Bool {
        inFlight.contains { $0.order < batch.order } || retries.contains { $0.order < batch.order }
    }
}
