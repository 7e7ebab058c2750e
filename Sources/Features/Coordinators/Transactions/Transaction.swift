internal import Base
internal import KafkaProtocol
public import RecordFormat

/// The coordinator's state for one transactional ID: its producer ID and epoch, and its current transaction.
public struct Transaction: Hashable, Sendable {
    public let id: String
    public var producerID: ProducerID
    /// The producer ID that this transactional ID had before the current one; `.none` if there was none. A
    /// producer ID is replaced when its 16-bit epoch cannot be increased any further.
    public var previousProducerID = ProducerID.none
    /// The new producer ID that takes effect when the current transaction is complete. Set only if the
    /// current ID's epoch cannot be increased any further; otherwise `.none`.
    public var nextProducerID = ProducerID.none
    public var producerEpoch: ProducerEpoch
    /// The producer epoch before its last increase. A producer that missed the response with the new epoch
    /// retries with this one. Kafka does not store it, and fences such a producer after a restart.
    public var lastProducerEpoch = ProducerEpoch.none
    public var timeoutMilliseconds: Int32
    public var state = TransactionState.empty
    public var partitions: Set<TopicPartition> = []
    /// When the transaction began; -1 before the first one. Both timestamps are Unix time in milliseconds.
    public var startTimestamp: Int64 = -1
    public var updateTimestamp: Int64
    /// The client's transaction version. With version 2, each transaction bumps the producer epoch (KIP-890).
    public var clientVersion: Int16 = 0

    /// Creates the state of a new transactional ID, with epoch 0.
    init(
        _ id: String, producerID: ProducerID, timeoutMilliseconds: Int32, _ now: CoordinatorMoment
    ) {
        self.id = id
        self.producerID = producerID
        producerEpoch = ProducerEpoch(0)
        self.timeoutMilliseconds = timeoutMilliseconds
        updateTimestamp = now.retentionStart
    }

    /// Restores the state from a log record. Returns nil if the record has an unknown transaction state.
    init?(_ id: String, _ value: TransactionLogValue) {
        guard let state = TransactionState(rawValue: value.transactionStatus) else { return nil }
        self.id = id
        producerID = value.producerID
        previousProducerID = value.previousProducerID
        nextProducerID = value.nextProducerID
        producerEpoch = value.producerEpoch
        let lastEpoch = LastProducerEpochField.read(value.unknownTaggedFields).flatMap(Int16.init(exactly:))
        lastProducerEpoch = lastEpoch.map { ProducerEpoch($0) } ?? .none
        timeoutMilliseconds = value.transactionTimeoutMilliseconds
        self.state = state
        startTimestamp = value.transactionStartTimestampMilliseconds
        updateTimestamp = value.transactionLastUpdateTimestampMilliseconds
        clientVersion = value.clientTransactionVersion
        for topic in value.transactionPartitions ?? [] {
            for number in topic.partitionIDs {
                partitions.insert(TopicPartition(topic: topic.topic, partition: number))
            }
        }
    }

    var producer: CoordinatorProducer { CoordinatorProducer(id: producerID, epoch: producerEpoch) }

    /// The producer ID and epoch that the client uses for its next transaction, under transaction version 2
    /// (KIP-890). The client gets them in the EndTxn response, before the transaction's markers are written.
    var successor: CoordinatorProducer {
        nextProducerID == .none
            ? producer : CoordinatorProducer(id: nextProducerID, epoch: ProducerEpoch(0))
    }

    /// The highest producer epoch. It is used only for fencing, and never given to a producer.
    static let lastEpoch = Int16.max
    /// Whether `epoch` is the last epoch that a producer may be given, or higher. The producer then needs a
    /// new producer ID instead of a higher epoch.
    static func isExhausted(_ epoch: ProducerEpoch) -> Bool { epoch.rawValue >= lastEpoch - 1 }
    var isExhausted: Bool { Self.isExhausted(producerEpoch) }

    /// The producer epoch plus one, but at most `lastEpoch`. The cap prevents an overflow, because a log
    /// written by Kafka may already contain that epoch.
    private var nextEpoch: ProducerEpoch {
        ProducerEpoch(producerEpoch.rawValue == Self.lastEpoch ? Self.lastEpoch : producerEpoch.rawValue + 1)
    }

    var sortedPartitions: [TopicPartition] {
        partitions.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
    }

    var partitionsByTopic: [(topic: String, partitions: [Int32])] {
        NameDictionary(grouping: partitions, by: \.topic)
            .map { (topic: $0.key, partitions: $0.value.map(\.partition).sorted()) }
            .sorted { $0.topic < $1.topic }
    }

    // MARK: Transitions

    private func becoming(_ next: TransactionState, _ now: CoordinatorMoment) -> Transaction {
        invariant(state.mayBecome(next), "transaction \(id): \(state) to \(next)")
        var result = self
        result.state = next
        result.updateTimestamp = now.retentionStart
        return result
    }

    /// Returns the state after InitProducerId: empty, with the given epoch and time-out.
    func begun(
        epoch: ProducerEpoch, lastEpoch: ProducerEpoch, timeoutMilliseconds: Int32, _ now: CoordinatorMoment
    ) -> Transaction {
        var result = becoming(.empty, now)
        result.producerEpoch = epoch
        result.lastProducerEpoch = lastEpoch
        result.timeoutMilliseconds = timeoutMilliseconds
        result.partitions = []
        result.startTimestamp = -1
        return result
    }

    /// Returns the state after an InitProducerId request that assigns a new producer ID, because the old ID's
    /// epoch cannot be increased any further.
    ///
    /// - Parameter isKnown: whether the request contained the producer's current ID and epoch.
    func begun(
        producerID: ProducerID, isKnown: Bool, timeoutMilliseconds: Int32, _ now: CoordinatorMoment
    ) -> Transaction {
        var result = begun(
            epoch: ProducerEpoch(0), lastEpoch: isKnown ? producerEpoch : .none,
            timeoutMilliseconds: timeoutMilliseconds, now)
        result.previousProducerID = self.producerID
        result.producerID = producerID
        return result
    }

    /// Returns the state with these partitions added. Begins a transaction if none is ongoing.
    func adding(
        _ more: Set<TopicPartition>, clientVersion: Int16, _ now: CoordinatorMoment
    ) -> Transaction {
        var result = becoming(.ongoing, now)
        if state != .ongoing {
            result.partitions = []
            result.startTimestamp = now.wallClockMilliseconds
        }
        result.partitions.formUnion(more)
        result.clientVersion = clientVersion
        return result
    }

    /// Returns the state PrepareCommit or PrepareAbort. For transaction version 2, also bumps the epoch.
    ///
    /// - Parameter nextProducerID: the producer's next ID if its epochs are exhausted, otherwise `.none`.
    func prepared(
        isCommit: Bool, clientVersion: Int16, nextProducerID: ProducerID, _ now: CoordinatorMoment
    ) -> Transaction {
        var result = becoming(isCommit ? .prepareCommit : .prepareAbort, now)
        if state != .ongoing {
            result.partitions = []
            result.startTimestamp = now.wallClockMilliseconds
        }
        if clientVersion >= 2 {
            result.lastProducerEpoch = producerEpoch
            result.producerEpoch = nextEpoch
        }
        result.nextProducerID = nextProducerID
        result.clientVersion = clientVersion
        return result
    }

    /// Returns the state that aborts the transaction and fences its producer: PrepareAbort with the next
    /// producer epoch. No client is given that epoch, so all further requests of the producer are refused.
    func fenced(_ now: CoordinatorMoment) -> Transaction {
        var result = becoming(.prepareAbort, now)
        result.producerEpoch = nextEpoch
        result.lastProducerEpoch = .none
        result.nextProducerID = .none
        // Earlier releases and Kafka may have begun a transaction in the last epoch. Partitions refuse its
        // markers under transaction version 2, because their epoch cannot be higher.
        if producer.isFencingOnly { result.clientVersion = 0 }
        return result
    }

    /// Returns the state CompleteCommit or CompleteAbort, for when all partitions have the marker.
    func completed(_ now: CoordinatorMoment) -> Transaction {
        var result = becoming(state == .prepareCommit ? .completeCommit : .completeAbort, now)
        result.partitions = []
        if nextProducerID != .none {
            result.previousProducerID = producerID
            result.producerID = nextProducerID
            result.nextProducerID = .none
            result.producerEpoch = ProducerEpoch(0)
            result.lastProducerEpoch = .none
        }
        return result
    }
}

extension CoordinatorProducer {
    /// Whether the epoch is the highest one, which no producer is given. Requests with it are refused: no
    /// marker could have a higher epoch, so their transaction would never end.
    public var isFencingOnly: Bool { epoch.rawValue == Transaction.lastEpoch }
}
