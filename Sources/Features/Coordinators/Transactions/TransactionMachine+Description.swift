internal import Base
public import KafkaProtocol
internal import RecordFormat

/// Handling of DescribeTransactions.
extension TransactionMachine {
    func describe(_ id: String) -> DescribeTransactionsResponse.TransactionState {
        guard !id.isEmpty else {
            return DescribeTransactionsResponse.TransactionState(errorCode: .invalidRequest)
        }
        guard let transaction = entries[id]?.transaction else {
            return DescribeTransactionsResponse.TransactionState(
                errorCode: .transactionalIDNotFound, transactionalID: id)
        }
        return DescribeTransactionsResponse.TransactionState(
            transactionalID: id, transactionState: transaction.state.name,
            transactionTimeoutMilliseconds: transaction.timeoutMilliseconds,
            transactionStartTimeMilliseconds: transaction.startTimestamp,
            producerID: transaction.producerID, producerEpoch: transaction.producerEpoch,
            topics: transaction.partitionsByTopic.map {
                DescribeTransactionsResponse.TopicData(topic: $0.topic, partitions: $0.partitions)
            })
    }
}

/// A snapshot of a coordinator's transactions for ListTransactions. Taking it copies nothing, and any thread
/// can evaluate it.
public struct TransactionListing: Sendable {
    public internal(set) var errorCode = ErrorCode.none
    var entries: NameDictionary<TransactionMachine.Entry> = [:]
    var filter = TransactionFilter()
    var now = CoordinatorMoment(monotonicMilliseconds: 0, wallClockMilliseconds: 0)

    /// The number of transactional IDs before filtering.
    public var count: Int { entries.count }

    /// The transactions that match the filter, in no order, as in Kafka. Sorting a million of them would
    /// take most of the time that a client waits.
    public func states(where isVisible: (String) -> Bool = { _ in true }) -> [ListTransactionsResponse
        .TransactionState]
    {
        var states: [ListTransactionsResponse.TransactionState] = []
        var idleCount = 0
        for entry in entries.values where matches(entry) && isVisible(entry.transaction.id) {
            let found = entry.transaction
            if found.state.isIdle {
                idleCount += 1
                if idleCount > filter.idleLimit { continue }
            }
            states.append(
                .init(
                    transactionalID: found.id, producerID: found.producerID,
                    transactionState: found.state.name))
        }
        return states
    }

    private func matches(_ entry: TransactionMachine.Entry) -> Bool {
        let transaction = entry.transaction
        if !filter.states.isEmpty && !filter.states.contains(transaction.state) { return false }
        if !filter.producerIDs.isEmpty && !filter.producerIDs.contains(transaction.producerID) {
            return false
        }
        guard let duration = filter.durationMilliseconds else { return true }
        return entry.age(now).map { $0 > duration } ?? false
    }
}
