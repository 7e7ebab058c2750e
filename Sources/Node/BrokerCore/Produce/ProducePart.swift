internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// How a produce request appends, whatever the partition.
struct ProduceOptions: Sendable {
    var acks = RequiredAcks.all
    var version: Int16 = 0
    var timeoutMilliseconds: Int64 = 0
    /// Of a producer with transactions; empty otherwise.
    var transactionalID = ""
    /// Whether the request is large, and its producer goes on without waiting for a sync.
    var isBulk = false
    /// The producer's rack.
    var rack = RackNumber.unknown
    /// Tells a retry from a late request on a connection that the producer has given up.
    var connectionNumber: UInt64 = 0
}

/// A batch of a produce request, on its way to its partition, and what became of it.
struct ProducePart: Sendable {
    /// Its place in the request, all topics counted through.
    let number: Int
    let partition: TopicPartition
    let topicID: TopicID
    /// Nil where the request had null, and once they were taken.
    private(set) var records: BufferSlice?
    /// Set once the records were taken, because an append can still fail then.
    private var takenSequences: BatchSequences?
    /// The error of the producer's previous batch, see `RefusedBatches`.
    var errorBefore: ErrorCode?
    private(set) var answer = ProduceAnswer()
    /// Whether there is an answer; it may still be lost while the part waits.
    private(set) var isAnswered = false
    /// Appended and not acknowledged yet.
    var isWaiting = false
    /// Whether the part has passed the `CodecQueue`. It must not join it again, because later batches of its
    /// partition may be there.
    var hasPassedCodecQueue = false
    /// The result of the part's `CodecWork`, until it is appended.
    var prepared: PreparedBatch?

    /// Uses the memberwise initializer, because one that assigns the fields copies the whole part at its end.
    static func new(
        _ number: Int, _ partition: TopicPartition, _ topicID: TopicID, _ records: consuming BufferSlice?
    ) -> Self {
        Self(number: number, partition: partition, topicID: topicID, records: records)
    }

    var sequences: BatchSequences? { records.map { BatchSequences($0) } ?? takenSequences }

    mutating func takeRecords() -> BufferSlice? {
        guard let taken = records.take() else { return nil }
        takenSequences = BatchSequences(taken)
        return taken
    }

    mutating func setAnswer(_ answer: ProduceAnswer) {
        self.answer = answer
        isAnswered = true
    }
}
