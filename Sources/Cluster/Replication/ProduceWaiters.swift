internal import Base
internal import RecordFormat

/// When a producer wants to hear of an append (Produce, field `acks`).
public enum RequiredAcks: Int16, Sendable, CaseIterable {
    /// Not at all.
    case none = 0
    /// When the leader has written it.
    case leader = 1
    /// When it is below the high watermark: with all in-sync replicas, on stable storage unless the topic
    /// says otherwise (`dmq.ack.durability`).
    case all = -1
}

/// A request with appends that wait. Called on the partition's lane.
public protocol ProduceWaiter: AnyObject {
    /// The append that was registered as `part` is acknowledged, or (`error`) is lost.
    func appendFinished(part: Int, error: ReplicaError?)
    /// The leader has the append on stable storage, or in the page cache where the topic takes that for
    /// durable enough, and waits for followers. Only for partitions with several replicas. Must not call the
    /// replica.
    func appendStored(part: Int)
}

extension ProduceWaiter {
    public func appendStored(part: Int) {}
}

/// Appends of one partition that wait for their acknowledgement, in the order of their offsets.
///
/// A plain queue, whose owner calls the waiters: one that is told may append again, to the same partition
/// too. Only the front is looked at when an offset moves, so an append is acknowledged after those before it.
/// The number of entries is bounded by the requests in flight that connections may have.
struct ProduceWaiters {
    struct Entry {
        let waiter: any ProduceWaiter
        let part: Int
        /// The offset that must have been passed.
        let endOffset: Offset
    }

    private var entries = Backlog<Entry>()
    /// What `noteStored` was called with, and the entry that it goes on with.
    private var stored = (end: Offset(-1), next: 0)

    var count: Int { entries.count }

    mutating func add(_ waiter: any ProduceWaiter, part: Int, until endOffset: Offset) {
        entries.append(Entry(waiter: waiter, part: part, endOffset: endOffset))
    }

    /// Tells the waiters whose appends the leader has stored, each once.
    mutating func noteStored(upTo offset: Offset) {
        var next = stored.next
        while next < entries.count, entries[next].endOffset <= offset {
            let entry = entries[next]
            if entry.endOffset > stored.end { entry.waiter.appendStored(part: entry.part) }
            next += 1
        }
        stored = (offset, next)
    }

    /// Takes the oldest entry out if it waits for `offset` or less.
    mutating func takeFirst(upTo offset: Offset) -> Entry? {
        guard !entries.isEmpty, entries[0].endOffset <= offset else { return nil }
        stored.next = max(stored.next - 1, 0)
        return entries.removeFirst()
    }

    /// Takes out all that wait for more than `offset`.
    mutating func takeAll(above offset: Offset) -> [Entry] { takeAll { $0.endOffset > offset } }

    /// Forgets a request that does not want to hear any more.
    mutating func remove(_ waiter: any ProduceWaiter) { _ = takeAll { $0.waiter === waiter } }

    private mutating func takeAll(where isTaken: (Entry) -> Bool) -> [Entry] {
        var taken: [Entry] = []
        var kept = Backlog<Entry>()
        while let entry = entries.removeFirst() {
            if isTaken(entry) { taken.append(entry) } else { kept.append(entry) }
        }
        entries = kept
        stored.next = 0
        return taken
    }
}
