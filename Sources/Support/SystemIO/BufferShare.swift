internal import Base
internal import Synchronization

/// A part of a pool's memory for one purpose, so that other purposes cannot use it up. It is thread-safe.
///
/// A share gives out buffers until it has reached its limit, so the last one may exceed the limit. Waiters
/// are served first in, first out, so small requests cannot starve a large one. Without waiters, no
/// lock is taken.
public final class BufferShare: Sendable {
    public let limitByteCount: Int
    private let pool: BufferPool
    private let state = Locked(State())
    // A waiter writes `waiterCount` and then reads `usedBytes`, and `takeBack` does the reverse. Both are
    // sequentially consistent, so at least one of them sees that the waiter can be served.
    private let usedBytes = Atomic<Int>(0)
    private let waiterCount = Atomic<Int>(0)
    private let overdrawn = Atomic<Bool>(false)

    private struct Waiter: Sendable {
        let byteCount: Int
        let deliver: @Sendable (IOBuffer) -> Void
    }

    private struct State: Sendable {
        /// The keys are ticket numbers. A connection has one at most, which bounds this queue.
        var waiters: [Int: Waiter] = [:]
        var issuedTicket = 0
        var calledTicket = 0
        /// Whether a thread is in `serveWaiters`. A waiter that drops its buffer would otherwise recurse.
        var isServing = false
    }

    /// - Parameter pool: provides and keeps the memory. Its own limit does not apply.
    public init(of pool: BufferPool, limitByteCount: Int) {
        invariant(limitByteCount > 0, "a share of \(limitByteCount) bytes")
        self.pool = pool
        self.limitByteCount = limitByteCount
    }

    public var usedByteCount: Int { usedBytes.load(ordering: .sequentiallyConsistent) }
    public var waitingCount: Int { waiterCount.load(ordering: .sequentiallyConsistent) }
    /// Whether `takeAlways` has exceeded the limit, and the use is still above it.
    var isOverdrawn: Bool { overdrawn.load(ordering: .relaxed) && usedByteCount > limitByteCount }

    /// - Returns: a buffer of at least `byteCount` bytes; nil if the share is used up, or others wait for it.
    public func acquire(byteCount: Int) -> IOBuffer? {
        guard waitingCount == 0, charge(BufferPool.byteCount(toHold: byteCount)) else { return nil }
        return pool.takeAlways(byteCount: byteCount, for: self)
    }

    /// Counts a buffer, unless the share is used up.
    private func charge(_ byteCount: Int) -> Bool {
        var used = usedByteCount
        while used < limitByteCount {
            let result = usedBytes.compareExchange(
                expected: used, desired: used + byteCount, ordering: .sequentiallyConsistent)
            if result.exchanged { return true }
            used = result.original
        }
        return false
    }

    /// Returns a buffer even if the share is used up.
    public func takeAlways(byteCount: Int) -> IOBuffer {
        let charge = BufferPool.byteCount(toHold: byteCount)
        let used = usedBytes.add(charge, ordering: .sequentiallyConsistent).newValue
        if used > limitByteCount { overdrawn.store(true, ordering: .relaxed) }
        return pool.takeAlways(byteCount: byteCount, for: self)
    }

    /// Queues for a buffer behind all earlier callers.
    /// - Parameter deliver: is called once, on the thread that frees the memory or within this call.
    /// - Returns: the ticket for `cancel`.
    @discardableResult
    public func wait(forByteCount byteCount: Int, _ deliver: @escaping @Sendable (IOBuffer) -> Void) -> Int {
        let waiter = Waiter(byteCount: BufferPool.byteCount(toHold: byteCount), deliver: deliver)
        var ticket = 0
        update { state in
            state.issuedTicket += 1
            ticket = state.issuedTicket
            state.waiters[ticket] = waiter
            waiterCount.store(state.waiters.count, ordering: .sequentiallyConsistent)
        }
        return ticket
    }

    /// Leaves the queue. A buffer that is being delivered still arrives.
    public func cancel(_ ticket: Int) { state.withLock { removeWaiter(ticket, from: &$0) } }

    private func removeWaiter(_ ticket: Int, from state: inout State) {
        state.waiters[ticket] = nil
        waiterCount.store(state.waiters.count, ordering: .sequentiallyConsistent)
    }

    func takeBack(_ byteCount: Int) {
        let used = usedBytes.subtract(byteCount, ordering: .sequentiallyConsistent).newValue
        if used <= limitByteCount, overdrawn.load(ordering: .relaxed) {
            overdrawn.store(false, ordering: .relaxed)
        }
        if waitingCount > 0 { update { _ in } }
    }

    private func update(_ change: (inout State) -> Void) {
        let mustServe = state.withLock { state in
            change(&state)
            if state.isServing || state.waiters.isEmpty { return false }
            state.isServing = true
            return true
        }
        if mustServe { serveWaiters() }
    }

    private func serveWaiters() {
        while let waiter = takeNextWaiter() {
            waiter.deliver(pool.takeAlways(byteCount: waiter.byteCount, for: self))
        }
    }

    private func takeNextWaiter() -> Waiter? {
        state.withLock { state in
            while !state.waiters.isEmpty {
                guard let waiter = state.waiters[state.calledTicket + 1] else {
                    state.calledTicket += 1
                    continue
                }
                guard charge(waiter.byteCount) else { break }
                state.calledTicket += 1
                removeWaiter(state.calledTicket, from: &state)
                return waiter
            }
            state.isServing = false
            return nil
        }
    }
}
