internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import SystemIO
internal import Transport

/// The sequence numbers of an idempotent producer's batch.
struct BatchSequences: Sendable {
    let producerID: ProducerID
    let producerEpoch: ProducerEpoch
    let first: SequenceNumber
    /// The first number of the producer's next batch.
    let next: SequenceNumber

    /// Nil if the batch has no producer ID, or is malformed.
    init?(_ records: borrowing BufferSlice) {
        guard let header = try? RecordBatchHeader(parsing: records.bytes), header.hasProducerID else {
            return nil
        }
        (producerID, producerEpoch) = (header.producerID, header.producerEpoch)
        (first, next) = (header.baseSequence, header.lastSequence.advanced(by: 1))
    }
}

/// Remembers, on one lane, the batches of idempotent producers that have been refused. A producer has several
/// batches in flight, and the cause of a failure may be gone when the next one arrives.
///
/// **The batch after a retriable error gets the same error.** If it got OUT_OF_ORDER_SEQUENCE_NUMBER,
/// librdkafka would send its open batches under a new epoch, and those that are in the log would be written
/// twice. Each failure covers the next batch once. So a producer that has really skipped a batch hears of the
/// gap with its second attempt.
///
/// **A producer that the log does not know must not pass its own earlier batch,** which could never be
/// written afterwards. So its batch is refused if the one before it has failed here. At a new leader it is
/// also refused once, because that one may have failed on another lane or broker, and clients retry from
/// their oldest batch (docs/decisions/0005-accepting-batches.md).
final class RefusedBatches {
    private struct Key: Hashable {
        let partition: TopicPartition
        let producerID: ProducerID
        let producerEpoch: ProducerEpoch
        let sequence: SequenceNumber

        init(_ partition: TopicPartition, _ batch: BatchSequences, _ sequence: SequenceNumber) {
            self.partition = partition
            (producerID, producerEpoch) = (batch.producerID, batch.producerEpoch)
            self.sequence = sequence
        }
    }

    /// Most producers go on at another broker, so entries expire: a timer moves `recent` to `older`.
    private struct Table<Value> {
        private var recent: [Key: Value] = [:]
        private var older: [Key: Value] = [:]

        /// Limits each generation to a few megabytes.
        private static var maximumCount: Int { 50_000 }

        var isEmpty: Bool { recent.isEmpty && older.isEmpty }

        mutating func set(_ value: Value, for key: Key) {
            if recent.count >= Self.maximumCount { expire() }
            recent[key] = value
        }

        @discardableResult
        mutating func take(_ key: Key) -> Value? {
            let earlier = older.removeValue(forKey: key)
            return recent.removeValue(forKey: key) ?? earlier
        }

        mutating func expire() { (older, recent) = (recent, [:]) }
    }

    private let lane: Lane
    /// By the first sequence number of the batch that follows the failed one.
    private var errors = Table<ErrorCode>() { didSet { noteChange() } }
    /// The connections on which batches were refused as the first of an unknown producer, by their first
    /// sequence number.
    private var beginnings = Table<UInt64>() { didSet { noteChange() } }
    /// Stored, so that an append need not load the tables.
    private(set) var isEmpty = true
    private var hasTimer = false

    /// Clients give up on a request after 30 s by default.
    private static let lifetimeMilliseconds: Int64 = 30_000

    /// For how long after its election a leader expects that batches have failed elsewhere. A request to the
    /// former leader has timed out by then.
    static let newLeaderMilliseconds = 2 * lifetimeMilliseconds

    init(_ lane: Lane) { self.lane = lane }

    /// Whether the batch after one with this error gets the same error.
    static func passesOn(_ error: ErrorCode) -> Bool {
        // librdkafka does not repeat a corrupt batch.
        error.isRetriable && error != .corruptMessage
    }

    func note(_ batch: BatchSequences, of partition: TopicPartition, _ error: ErrorCode) {
        // This batch is in the log, and leaves no gap.
        if error == .notEnoughReplicasAfterAppend { return }
        // The key would keep a name of any length in memory.
        guard LogLayout.isValidTopic(partition.topic) else { return }
        errors.set(error, for: Key(partition, batch, batch.next))
    }

    /// Returns and forgets the error of the batch before this one; nil if that has not failed.
    func takeError(before batch: BatchSequences, of partition: TopicPartition) -> ErrorCode? {
        errors.take(Key(partition, batch, batch.first))
    }

    /// Forgets that this batch has failed, because it was sent again.
    func forget(_ batch: BatchSequences, of partition: TopicPartition) {
        errors.take(Key(partition, batch, batch.next))
    }

    /// Records that the log has refused a batch as the first of an unknown producer.
    func noteBeginning(_ batch: BatchSequences, of partition: TopicPartition, on connection: UInt64) {
        beginnings.set(connection, for: Key(partition, batch, batch.first))
    }

    /// Returns and forgets whether the log has refused this batch as the first of an unknown producer. On
    /// another connection the batch may have been sent before the producer heard of any failure.
    func takeBeginning(_ batch: BatchSequences, of partition: TopicPartition, on connection: UInt64) -> Bool {
        beginnings.take(Key(partition, batch, batch.first)) == connection
    }

    private func noteChange() {
        isEmpty = errors.isEmpty && beginnings.isEmpty
        if hasTimer || isEmpty { return }
        hasTimer = true
        lane.schedule(afterMilliseconds: Self.lifetimeMilliseconds) { [weak self] in
            guard let self else { return }
            hasTimer = false
            errors.expire()
            beginnings.expire()
        }
    }
}
