internal import Base
internal import RecordFormat

/// Fetched records that the reader has not taken yet. Filled by the lane, emptied by one reader.
final class FetchQueue: @unchecked Sendable {
    // @unchecked: everything that changes is touched with the lock held.
    enum Item: Sendable {
        case records(FetchedRecords)
        case failure(ClientError)
    }

    typealias Waiter = CheckedContinuation<Item?, Never>

    private let lock = HandLock()
    private let limit: Int
    private var items = Backlog<(assignment: UInt64, item: Item)>()
    private var byteCount = 0
    private var waiter: Waiter?
    private var waiterNumber: UInt64 = 0
    /// Items of earlier assignments are dropped.
    private var assignment: UInt64 = 0
    /// `interrupt` was called while the reader did not wait.
    private var isInterrupted = false
    private var isClosed = false

    init(limit: Int) { self.limit = limit }

    private func locked<Value>(_ body: () -> Value) -> Value { lock.withLock(body) }

    var hasRoom: Bool { locked { byteCount < limit } }

    /// Starts a new assignment, so that the reader gets nothing of the earlier one any more.
    /// - Returns: its number.
    func beginAssignment() -> UInt64 {
        locked {
            assignment += 1
            items = Backlog()
            byteCount = 0
            return assignment
        }
    }

    /// Drops the records of some partitions, also final errors of them.
    /// - Returns: the position of the first dropped records of each partition.
    func drop(_ partitions: Set<TopicPartition>) -> [TopicPartition: FetchPosition] {
        locked {
            var positions: [TopicPartition: FetchPosition] = [:]
            var kept = Backlog<(assignment: UInt64, item: Item)>()
            while let entry = items.removeFirst() {
                switch entry.item {
                case .records(let records) where partitions.contains(records.partition):
                    byteCount -= records.byteCount
                    if positions[records.partition] == nil {
                        positions[records.partition] = FetchPosition(
                            offset: records.position, epoch: records.previousEpoch)
                    }
                case .failure(let error) where error.partition.map(partitions.contains) == true: break
                default: kept.append(entry)
                }
            }
            items = kept
            return positions
        }
    }

    /// The position of the first records of each partition that the reader has not taken.
    func positions() -> [TopicPartition: Offset] {
        locked {
            var positions: [TopicPartition: Offset] = [:]
            for index in 0..<items.count {
                if case .records(let records) = items[index].item, positions[records.partition] == nil {
                    positions[records.partition] = records.position
                }
            }
            return positions
        }
    }

    func put(_ item: Item, _ assignment: UInt64) {
        let woken: Waiter? = locked {
            if assignment != self.assignment { return nil }
            if let waiter {
                self.waiter = nil
                return waiter
            }
            if case .records(let records) = item { byteCount += records.byteCount }
            items.append((assignment, item))
            return nil
        }
        woken?.resume(returning: item)
    }

    /// Takes the next item without waiting.
    /// - Returns: the item, and whether it makes room for further fetches.
    func popFirst() -> (item: Item, makesRoom: Bool)? {
        locked {
            guard let first = items.removeFirst() else { return isClosed ? (.failure(.closed), false) : nil }
            let wasFull = byteCount >= limit
            if case .records(let records) = first.item { byteCount -= records.byteCount }
            return (first.item, wasFull && byteCount < limit)
        }
    }

    /// Waits for the next item.
    /// - Returns: the number of the wait, for `giveUp`; nil if the continuation was resumed at once.
    func wait(_ continuation: Waiter) -> UInt64? {
        enum Outcome { case waits(UInt64), item(Item), nothing, busy }
        let outcome: Outcome = locked {
            if isClosed { return .item(.failure(.closed)) }
            if waiter != nil { return .busy }
            if isInterrupted {
                isInterrupted = false
                return .nothing
            }
            if let first = items.removeFirst() {
                if case .records(let records) = first.item { byteCount -= records.byteCount }
                return .item(first.item)
            }
            waiter = continuation
            waiterNumber += 1
            return .waits(waiterNumber)
        }
        switch outcome {
        case .waits(let number): return number
        case .item(let item): continuation.resume(returning: item)
        case .nothing: continuation.resume(returning: nil)
        case .busy:
            continuation.resume(
                returning: .failure(
                    .configuration(
                        setting: "poll", value: "called twice at once", reason: "a consumer has one reader")))
        }
        return nil
    }

    /// Ends a wait without an item.
    /// - Parameter number: the number of the wait; nil for the current one.
    func giveUp(_ number: UInt64? = nil) {
        let woken: Waiter? = locked {
            guard number == nil || waiterNumber == number, let waiter else { return nil }
            self.waiter = nil
            return waiter
        }
        woken?.resume(returning: nil)
    }

    /// Ends the current wait without an item, or else the next one.
    func interrupt() {
        let woken: Waiter? = locked {
            defer { waiter = nil }
            isInterrupted = waiter == nil
            return waiter
        }
        woken?.resume(returning: nil)
    }

    func close() {
        let woken: Waiter? = locked {
            isClosed = true
            defer { waiter = nil }
            return waiter
        }
        woken?.resume(returning: .failure(.closed))
    }
}
