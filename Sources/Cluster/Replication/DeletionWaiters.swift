public import RecordFormat

/// Names a `DeleteRecords` request that waits at a partition.
public struct DeletionWaitID: Hashable, Sendable {
    fileprivate let number: UInt64
}

/// DeleteRecords requests that wait until live followers have deleted the records too. They come seldom, so
/// this is a plain list.
struct DeletionWaiters {
    typealias Completion = (Result<Offset, ReplicaError>) -> Void

    private struct Entry {
        let id: DeletionWaitID
        let logStartOffset: Offset
        let done: Completion
    }

    private var entries: [Entry] = []
    private var nextNumber: UInt64 = 0

    var isEmpty: Bool { entries.isEmpty }

    mutating func add(until logStartOffset: Offset, _ done: @escaping Completion) -> DeletionWaitID {
        let id = DeletionWaitID(number: nextNumber)
        nextNumber += 1
        entries.append(Entry(id: id, logStartOffset: logStartOffset, done: done))
        return id
    }

    mutating func remove(_ id: DeletionWaitID) { entries.removeAll { $0.id == id } }

    /// Takes out those that waited for no more than `lowWatermark`.
    mutating func removeWaiters(upTo lowWatermark: Offset) -> [Completion] {
        let done = entries.filter { $0.logStartOffset <= lowWatermark }.map(\.done)
        if !done.isEmpty { entries.removeAll { $0.logStartOffset <= lowWatermark } }
        return done
    }
}

extension LeaderReplica {
    /// Calls `done` once, later: with the low watermark when it has reached `logStartOffset`, or with the
    /// reason why this broker does not lead the partition any more.
    public func waitForDeletion(
        before logStartOffset: Offset, _ done: @escaping (Result<Offset, ReplicaError>) -> Void
    ) -> DeletionWaitID {
        deletionWaiters.add(until: logStartOffset, done)
    }

    /// The request has timed out.
    public func cancel(_ wait: DeletionWaitID) { deletionWaiters.remove(wait) }

    /// A follower has deleted records, or the live followers are others.
    func lowWatermarkAdvanced() {
        if deletionWaiters.isEmpty { return }
        let lowWatermark = lowWatermark
        for done in deletionWaiters.removeWaiters(upTo: lowWatermark) { done(.success(lowWatermark)) }
    }
}
