internal import Base

/// A fetch that waits for more to read. Called on the partition's lane.
public protocol FetchWaiter: AnyObject {
    /// Whether the fetch that registered as `part` has been answered, and needs no more notifications.
    func isFinished(part: Int) -> Bool
    /// The partition that was registered as `part` may have more to read. It is not registered any more.
    func partitionAdvanced(part: Int)
}

/// Fetches that wait at one partition. A plain list: its owner calls the waiters.
///
/// A fetch waits at many partitions and is answered by the first that has something; taking it out of all the
/// others would cost a search in each. They forget it instead when they next look: what is finished is
/// dropped whenever the list has doubled.
struct FetchWaiters {
    struct Entry {
        let waiter: any FetchWaiter
        let part: Int

        var isFinished: Bool { waiter.isFinished(part: part) }
    }

    private var entries: [Entry] = []
    private var sweepCount = FetchWaiters.smallestSweepCount

    var count: Int { entries.count }
    /// Of those that were not answered.
    var unansweredCount: Int { entries.reduce(0) { $0 + ($1.isFinished ? 0 : 1) } }
    var isEmpty: Bool { entries.isEmpty }

    mutating func add(_ waiter: any FetchWaiter, part: Int) {
        if entries.count >= sweepCount {
            entries.removeAll { $0.isFinished }
            sweepCount = max(Self.smallestSweepCount, entries.count * 2)
        }
        entries.append(Entry(waiter: waiter, part: part))
    }

    /// Takes all out.
    mutating func takeAll() -> [Entry] {
        defer {
            entries = []
            sweepCount = Self.smallestSweepCount
        }
        return entries
    }

    /// Tells those that were taken out that there may be more to read. They may add themselves again at once.
    /// - Returns: the list, emptied, for `reuse`.
    static func wake(_ entries: consuming [Entry]) -> [Entry] {
        for index in entries.indices where !entries[index].isFinished {
            entries[index].waiter.partitionAdvanced(part: entries[index].part)
        }
        entries.clearForReuse()
        return entries
    }

    /// Has the next waiters use the memory of an empty list: a consumer that keeps up waits for each batch.
    mutating func reuse(_ empty: consuming [Entry]) { if entries.isEmpty { entries = empty } }

    private static let smallestSweepCount = 16
}
