internal import RecordFormat

/// The transactions of a partition that have no marker yet, by their first offset.
///
/// Transactions begin in offset order, so appending keeps the array sorted: the oldest is at the front, and
/// any other is found by binary search. Decided (committed or aborted) transactions are flagged, skipped at
/// the front, and removed once they make up half the array. Each operation takes amortised constant or
/// logarithmic time, and none allocates once the array has grown to its size.
struct OngoingTransactions: Sendable {
    struct Transaction: Sendable {
        let producerID: ProducerID
        let firstOffset: Offset
        var isDecided = false
    }

    /// Ended transactions are removed from the middle of the array only if it has at least this many
    /// elements.
    private static let smallestSweptCount = 64

    private var transactions: [Transaction] = []
    /// The index of the oldest open transaction; all elements before it are decided.
    private var head = 0
    private var decidedCount = 0

    var count: Int { transactions.count - decidedCount }

    /// The transaction that began first.
    var first: Transaction? { head < transactions.count ? transactions[head] : nil }

    /// The oldest open transaction that does not belong to `producerID`.
    func first(notOf producerID: ProducerID) -> Transaction? {
        var index = head
        while index < transactions.count {
            let transaction = transactions[index]
            if !transaction.isDecided && transaction.producerID != producerID { return transaction }
            index += 1
        }
        return nil
    }

    mutating func begin(producerID: ProducerID, firstOffset: Offset) {
        let transaction = Transaction(producerID: producerID, firstOffset: firstOffset)
        if !transactions.isEmpty && transactions[transactions.count - 1].firstOffset >= firstOffset {
            // Only loading a snapshot, whose entries are unordered, adds transactions out of order.
            let index = lowerBound(firstOffset)
            transactions.insert(transaction, at: index)
            head = min(head, index)
        } else {
            transactions.append(transaction)
        }
    }

    /// Removes a transaction that was committed or aborted. Returns false if it was not open.
    mutating func decide(producerID: ProducerID, firstOffset: Offset) -> Bool {
        var index = lowerBound(firstOffset)
        while index < transactions.count, transactions[index].firstOffset == firstOffset {
            if transactions[index].producerID == producerID && !transactions[index].isDecided {
                transactions[index].isDecided = true
                decidedCount += 1
                dropDecided()
                return true
            }
            index += 1
        }
        return false
    }

    mutating func removeAll() {
        transactions.removeAll(keepingCapacity: true)
        head = 0
        decidedCount = 0
    }

    private mutating func dropDecided() {
        while head < transactions.count, transactions[head].isDecided { head += 1 }
        if head == transactions.count {
            removeAll()
        } else if transactions.count >= Self.smallestSweptCount && decidedCount * 2 > transactions.count {
            sweep()
        }
    }

    /// Removes the committed and aborted transactions from the array, keeping the open ones in order.
    private mutating func sweep() {
        var end = 0
        var index = head
        while index < transactions.count {
            if !transactions[index].isDecided {
                transactions[end] = transactions[index]
                end += 1
            }
            index += 1
        }
        transactions.removeLast(transactions.count - end)
        head = 0
        decidedCount = 0
    }

    /// The index of the first transaction, decided or not, that begins at or after `firstOffset`.
    private func lowerBound(_ firstOffset: Offset) -> Int {
        var low = 0
        var high = transactions.count
        while low < high {
            let middle = low + (high - low) / 2
            if transactions[middle].firstOffset < firstOffset { low = middle + 1 } else { high = middle }
        }
        return low
    }
}

/// The transactions that have a commit or abort marker at or above the high watermark. Such a marker could
/// still be lost if the leader fails, so the last stable offset must stay before these transactions.
///
/// Only their smallest first offset is needed. A transaction that began later and ended earlier than another
/// can never provide it, and is dropped. The remaining ones are sorted by both first offset and marker
/// offset.
struct UnreplicatedTransactions: Sendable {
    private struct Transaction: Sendable {
        let firstOffset: Offset
        let lastOffset: Offset
    }

    private var transactions: [Transaction] = []
    private var head = 0

    /// The smallest first offset of the unreplicated transactions; nil if there are none.
    var firstOffset: Offset? { head < transactions.count ? transactions[head].firstOffset : nil }
    var isEmpty: Bool { head == transactions.count }

    mutating func add(_ completed: CompletedTransaction) {
        var lastOffset = completed.lastOffset
        while transactions.count > head {
            let last = transactions[transactions.count - 1]
            if last.firstOffset < completed.firstOffset { break }
            lastOffset = max(lastOffset, last.lastOffset)
            transactions.removeLast()
        }
        transactions.append(Transaction(firstOffset: completed.firstOffset, lastOffset: lastOffset))
    }

    /// Removes the transactions whose markers lie below `offset`.
    mutating func remove(endedBefore offset: Offset) {
        while head < transactions.count, transactions[head].lastOffset < offset { head += 1 }
        if head == transactions.count {
            removeAll()
        } else if head * 2 > transactions.count {
            transactions.removeFirst(head)
            head = 0
        }
    }

    mutating func removeAll() {
        transactions.removeAll(keepingCapacity: true)
        head = 0
    }
}
