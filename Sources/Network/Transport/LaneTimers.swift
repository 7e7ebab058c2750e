internal import Base

/// Identifies a timer of one lane. IDs are never reused.
public struct TimerID: Hashable, Sendable {
    let index: Int32
    let generation: UInt64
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

/// The timers of one lane, whose entries are reused. Timers with the same deadline fire in the order of their
/// creation.
struct LaneTimers {
    private struct Entry {
        var tag: UInt64 = 0
        /// Has 64 bits, because a busy lane would use up 32 in a day and then cancel the wrong timer.
        var generation: UInt64 = 0
        /// The timer's place in `queue`; -1 if the entry is unused.
        var place: Int32 = -1
        var handler: (any TimerHandler)?
    }

    private var entries: ContiguousArray<Entry> = []
    private var free: ContiguousArray<Int32> = []
    /// Indexes into `entries`.
    private var queue = DeadlineQueue<Int>()

    var count: Int { queue.count }

    /// The deadline of the earliest timer, in nanoseconds of the monotonic clock.
    var nextDeadline: UInt64? { queue.first.map { UInt64(bitPattern: $0 ^ .min) } }

    mutating func add(_ deadline: UInt64, _ handler: any TimerHandler, _ tag: UInt64) -> TimerID {
        let index: Int
        if let known = free.popLast() {
            index = Int(known)
        } else {
            index = entries.count
            entries.append(Entry())
            // Reserve capacity now, so that firing and cancelling never allocate.
            free.reserveCapacity(entries.capacity)
            queue.reserveCapacity(entries.capacity)
        }
        entries[index].tag = tag
        entries[index].handler = handler
        queue.add(index, at: Self.signed(deadline)) { entries[$0].place = Int32($1) }
        return TimerID(index: Int32(index), generation: entries[index].generation)
    }

    /// Cancels a timer. Does nothing if it has already fired or was cancelled.
    mutating func cancel(_ timer: TimerID) {
        let index = Int(timer.index)
        guard index < entries.count, entries[index].generation == timer.generation,
            entries[index].place >= 0
        else { return }
        queue.remove(at: Int(entries[index].place)) { entries[$0].place = Int32($1) }
        releaseEntry(index)
    }

    /// Removes and returns the earliest timer, if its deadline is at or before `now`.
    mutating func takeDue(_ now: UInt64) -> (handler: any TimerHandler, tag: UInt64)? {
        let due = queue.takeDue(Self.signed(now)) { entries[$0].place = Int32($1) }
        guard let index = due?.element else { return nil }
        defer { releaseEntry(index) }
        return entries[index].handler.map { ($0, entries[index].tag) }
    }

    private mutating func releaseEntry(_ index: Int) {
        entries[index].place = -1
        entries[index].handler = nil
        entries[index].generation += 1
        free.append(Int32(index))
    }

    /// Shifts a time into the queue's signed range. Clamping would make distant deadlines equal.
    private static func signed(_ time: UInt64) -> Int64 { Int64(bitPattern: time) ^ .min }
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
