internal import Base
internal import RecordFormat

/// Tracks a log's transactions during compaction, to decide which batches and markers can be removed.
///
/// A transaction marker is kept while any batch of its transaction, even an empty one, is in the log.
/// Otherwise the transaction would look open. After that the marker is kept for `delete.retention.ms` more,
/// because a consumer may have read one of the batches and still be waiting for the marker.
struct TransactionRetention {
    /// The aborted transactions of each producer, sorted by offset; they do not overlap.
    private let aborted: [ProducerID: [AbortedTransaction]]
    /// The marker offsets of the aborted transactions for which a data batch has been read.
    private var observed: Set<Offset> = []
    /// The producers whose current transaction is not listed as aborted and whose marker has not been read
    /// yet. The value is true if any batch of that transaction has records.
    private var undecided: [ProducerID: Bool] = [:]

    init(_ transactions: [AbortedTransaction]) {
        aborted = Dictionary(grouping: transactions, by: \.producerID).mapValues { transactions in
            transactions.sorted { $0.lastOffset < $1.lastOffset }
        }
    }

    /// Records a data batch (not a control batch) in the state of its transaction.
    /// - Returns: true when its transaction was aborted.
    mutating func readData(_ header: RecordBatchHeader) -> Bool {
        guard header.attributes.isTransactional else { return false }
        if let transaction = abortedTransaction(of: header.producerID, holding: header.baseOffset) {
            observed.insert(transaction.lastOffset)
            return true
        }
        undecided[header.producerID] = header.recordCount > 0 || undecided[header.producerID] ?? false
        return false
    }

    enum MarkerFate: Equatable {
        /// The marker must be kept, because batches of its transaction remain in the log. For an abort
        /// marker, the value is its entry for the transaction index.
        case needed(AbortedTransaction?)
        /// No batch of the transaction is left.
        case obsolete
        /// An abort marker follows records that the transaction index does not list as aborted.
        case contradiction
    }

    /// Ends the marker's transaction, and returns whether the marker is still needed.
    mutating func readMarker(_ marker: TransactionMarker, _ header: RecordBatchHeader) -> MarkerFate {
        let hadRecords = undecided.removeValue(forKey: header.producerID)
        guard marker.isAbort else { return hadRecords == nil ? .obsolete : .needed(nil) }
        if hadRecords == true { return .contradiction }
        if observed.remove(header.baseOffset) != nil {
            return .needed(abortedTransaction(of: header.producerID, holding: header.baseOffset))
        }
        return hadRecords == nil ? .obsolete : .needed(nil)
    }

    private func abortedTransaction(of producerID: ProducerID, holding offset: Offset) -> AbortedTransaction?
    {
        guard let transactions = aborted[producerID] else { return nil }
        var low = 0
        var high = transactions.count
        while low < high {
            let middle = (low + high) / 2
            if transactions[middle].lastOffset < offset { low = middle + 1 } else { high = middle }
        }
        guard low < transactions.count, transactions[low].firstOffset <= offset else { return nil }
        return transactions[low]
    }
}
