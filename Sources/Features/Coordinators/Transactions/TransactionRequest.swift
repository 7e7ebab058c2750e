public import KafkaProtocol
public import RecordFormat

/// A request to the transaction coordinator of one partition of `__transaction_state`. The broker first
/// splits Kafka requests that name several transactions.
public enum TransactionRequest: CoordinatorRequest {
    /// InitProducerId. `fresh` is nil at first. If the coordinator responds with `producerIDNeeded`, the
    /// broker submits the request again with an unused producer ID in `fresh`.
    case begin(InitProducerIDRequest, fresh: ProducerID?)
    /// AddPartitionsToTxn, sent by the client or implied by a Produce or TxnOffsetCommit request.
    case add(TransactionPartitions, clientVersion: Int16)
    /// Checks whether the transaction contains these partitions, without changing anything.
    case verify(TransactionPartitions)
    /// EndTxn. `fresh` is nil at first. If the coordinator responds with `producerIDNeeded`, the broker
    /// submits the request again with an unused producer ID in `fresh`.
    case end(EndTxnRequest, clientVersion: Int16, fresh: ProducerID?)
    /// Reports that these partitions have the transaction's marker, or no longer exist.
    case marked(transactionalID: String, CoordinatorProducer, [TopicPartition])
    case describe(String)
    case list(TransactionFilter)

    public func refusal(_ code: ErrorCode) -> TransactionResponse {
        let code = code == .recordListTooLarge ? .unknownServerError : code
        switch self {
        case .begin: return .begun(InitProducerIDResponse(errorCode: code, producerEpoch: .none))
        case .add(let what, _), .verify(let what): return .partitions(what.refused(code))
        case .end: return .ended(EndTxnResponse(errorCode: code))
        case .marked: return .marked
        case .describe(let id):
            return .described(
                DescribeTransactionsResponse.TransactionState(errorCode: code, transactionalID: id))
        case .list: return .listed(TransactionListing(errorCode: code))
        }
    }
}

/// The partitions to add to a producer's transaction, or to verify as part of it.
public struct TransactionPartitions: Sendable {
    public let transactionalID: String
    public let producer: CoordinatorProducer
    public let partitions: [TopicPartition]
    /// Whether the request may wait until the markers of the producer's previous transaction are written.
    /// False if the Kafka request can cover several producers, because the wait would delay all of them.
    public let mayWait: Bool

    public init(
        transactionalID: String, producer: CoordinatorProducer, partitions: [TopicPartition],
        mayWait: Bool = true
    ) {
        self.transactionalID = transactionalID
        self.producer = producer
        self.partitions = partitions
        self.mayWait = mayWait
    }

    func refused(_ code: ErrorCode) -> [ErrorCode] { Array(repeating: code, count: partitions.count) }
}

/// The filter of a ListTransactions request. An empty or nil field matches all transactions.
public struct TransactionFilter: Hashable, Sendable {
    public var states: Set<TransactionState> = []
    public var producerIDs: Set<ProducerID> = []
    /// Matches only transactions that began more than this many milliseconds ago.
    public var durationMilliseconds: Int64?
    /// The most IDs without an open transaction that one coordinator lists. It may choose any.
    public var idleLimit = Int.max

    public init() {}
}

/// The response to a `TransactionRequest`.
public enum TransactionResponse: Sendable {
    case begun(InitProducerIDResponse)
    /// An error code for each partition, in the order of the request.
    case partitions([ErrorCode])
    case ended(EndTxnResponse)
    /// The request needs a new producer ID. Nothing has changed, and the broker must resubmit it with one.
    case producerIDNeeded
    case marked
    case described(DescribeTransactionsResponse.TransactionState)
    case listed(TransactionListing)
}

/// The coordinator's instruction to the broker to write a transaction's commit or abort marker to each of the
/// transaction's partitions. The broker retries until every partition has the marker.
public struct MarkerOrder: Hashable, Sendable {
    public let transactionalID: String
    public let producer: CoordinatorProducer
    public let isCommit: Bool
    public let transactionVersion: Int16
    public let partitions: [TopicPartition]

    init(_ transaction: Transaction) {
        transactionalID = transaction.id
        producer = transaction.producer
        isCommit = transaction.state == .prepareCommit
        transactionVersion = transaction.clientVersion
        partitions = transaction.sortedPartitions
    }
}
