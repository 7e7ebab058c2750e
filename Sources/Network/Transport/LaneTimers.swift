internal import Base

/// Identifies a timer of one lane. IDs are never reused.
public struct TimerID: Hashable, Sendable {
    let index: Int32
    let generation: UInt32
}

/// The target of a timer. Called on the timer's lane when its deadline has passed.
public protocol TimerHandler: AnyObject {
    /// Called once when the timer expires.
    /// - Parameter tag: the value that was passed to `Lane.schedule`.
    func timerFired(_ tag: UInt64)
}

extension TimerHandler {
    /// The file that has set a closure's timer, or else the handler's type.
    var owner: String { (self as? ClosureTimer)?.origin.description ?? "\(Self.self)" }
}

/// The timers of one lane: a binary heap ordered by deadline, whose entries are reused. Timers with the same
/// deadline fire in the order of their creation.
struct LaneTimers {
    private struct Entry {
        var deadline: UInt64 = 0
        var order: UInt64 = 0
        var tag: UInt64 = 0
        var generation: UInt32 = 0
        /// The timer's index in `heap`; -1 if the entry is unused.
        var place: Int32 = -1
        var handler: (any TimerHandler)?
    }

    private var entries: ContiguousArray<Entry> = []
    private var free: ContiguousArray<Int32> = []
    /// Indexes into `entries`, as a min-heap by deadline.
    private var heap: ContiguousArray<Int32> = []
    private var nextOrder: UInt64 = 0

    var count: Int { heap.count }

    /// The deadline of the earliest timer, in nanoseconds of the monotonic clock.
    var nextDeadline: UInt64? { heap.isEmpty ? nil : entries[Int(heap[0])].deadline }

    mutating func add(_ deadline: UInt64, _ handler: any TimerHandler, _ tag: UInt64) -> TimerID {
        let index: Int
        if let known = free.popLast() {
            index = Int(known)
        } else {
            index = entries.count
            entries.append(Entry())
            // Reserve capacity now, so that firing and cancelling never allocate.
            free.reserveCapacity(entries.capacity)
            heap.reserveCapacity(entries.capacity)
        }
        entries[index].deadline = deadline
        entries[index].order = nextOrder
        entries[index].tag = tag
        entries[index].handler = handler
        nextOrder += 1
        heap.append(Int32(index))
        rise(from: heap.count - 1)
        return TimerID(index: Int32(index), generation: entries[index].generation)
    }

    /// Cancels a timer. Does nothing if it has already fired or was cancelled.
    mutating func cancel(_ timer: TimerID) {
        let index = Int(timer.index)
        guard index < entries.count, entries[index].generation == timer.generation,
            entries[index].place >= 0
        else { return }
        remove(at: Int(entries[index].place))
    }

    /// Removes and returns the earliest timer, if its deadline is at or before `now`.
    mutating func takeDue(_ now: UInt64) -> (handler: any TimerHandler, tag: UInt64)? {
        guard let first = heap.first, entries[Int(first)].deadline <= now,
            let handler = entries[Int(first)].handler
        else { return nil }
        let tag = entries[Int(first)].tag
        remove(at: 0)
        return (handler, tag)
    }

    private mutating func remove(at place: Int) {
        let index = Int(heap[place])
        let last = heap.removeLast()
        if place < heap.count {
            heap[place] = last
            entries[Int(last)].place = Int32(place)
            sink(from: place)
            rise(from: Int(entries[Int(last)].place))
        }
        entries[index].place = -1
        entries[index].handler = nil
        entries[index].generation &+= 1
        free.append(Int32(index))
    }

    private func isEarlier(_ left: Int32, _ right: Int32) -> Bool {
        let (one, other) = (entries[Int(left)].deadline, entries[Int(right)].deadline)
        return one != other ? one < other : entries[Int(left)].order < entries[Int(right)].order
    }

    private mutating func rise(from start: Int) {
        var place = start
        let moving = heap[start]
        while place > 0 {
            let above = (place - 1) / 2
            if !isEarlier(moving, heap[above]) { break }
            heap[place] = heap[above]
            entries[Int(heap[place])].place = Int32(place)
            place = above
        }
        heap[place] = moving
        entries[Int(moving)].place = Int32(place)
    }

    private mutating func sink(from start: Int) {
        var place = start
        let moving = heap[start]
        while true {
            var below = 2 * place + 1
            if below >= heap.count { break }
            if below + 1 < heap.count && isEarlier(heap[below + 1], heap[below]) { below += 1 }
            if !isEarlier(heap[below], moving) { break }
            heap[place] = heap[below]
            entries[Int(heap[place])].place = Int32(place)
            place = below
        }
        heap[place] = moving
        entries[Int(moving)].place = Int32(place)
    }
}

/// Calls a closure once.
final class ClosureTimer: TimerHandler {
    fileprivate let origin: StaticString
    private let body: () -> Void

    init(origin: StaticString = #fileID, _ body: @escaping () -> Void) {
        self.origin = origin
        self.body = body
    }

    func timerFired(_ tag: UInt64) { body() }
}
