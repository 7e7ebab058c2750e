internal import Base
public import RecordFormat

/// Which batches of a fetch a reader of committed records does not see: markers of transactions, and what
/// belongs to aborted ones (KIP-98).
public struct AbortedTransactions: Sendable {
    /// By rising first offsets, the next one last.
    private var coming: [FetchResponse.AbortedTransaction]
    private var open: Set<Int64> = []

    /// - Parameter aborted: as the answer to the fetch names them.
    public init(_ aborted: [FetchResponse.AbortedTransaction]) {
        coming = aborted.sorted { $0.firstOffset > $1.firstOffset }
    }

    /// Whether a batch is hidden. To be asked of each batch in order.
    public mutating func hides(_ header: RecordBatchHeader) -> Bool {
        while let next = coming.last, next.firstOffset <= header.lastOffset {
            open.insert(next.producerID.rawValue)
            coming.removeLast()
        }
        if header.attributes.isControl {
            // A producer's marker ends its transaction, whichever way.
            open.remove(header.producerID.rawValue)
            return true
        }
        return header.attributes.isTransactional && open.contains(header.producerID.rawValue)
    }
}
