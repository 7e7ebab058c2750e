internal import Base
internal import Synchronization

/// A part of a pool's memory for one purpose, so that other purposes cannot use it up. It is thread-safe.
///
/// A share gives out buffers until it has reached its limit, so the last one may exceed the limit. Waiters
/// are served first in, first out, so small requests cannot starve a large one.
public final class BufferShare: Sendable {
    public let limitByteCount: Int
    private let pool: BufferPool
    private let state = Locked(State())
    private let overdrawn = Atomic<Bool>(false)

    private struct Waiter: Sendable {
        let byteCount: Int
        let deliver: @Sendable (IOBuffer) -> Void
    }

    private struct State: Sendable {
        var usedByteCount = 0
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

    public var usedByteCount: Int { state.withLock { $0.usedByteCount } }
    public var waitingCount: Int { state.withLock { $0.waiters.count } }
    /// Whether `takeAlways` has exceeded the limit, and the use is still above it. Takes no lock.
    var isOverdrawn: Bool { overdrawn.load(ordering: .relaxed) }

    /// - Returns: a buffer of at least `byteCount` bytes; nil if the share is used up, or others wait for it.
    public func acquire(byteCount: Int) -> IOBuffer? {
        let charge = BufferPool.byteCount(toHold: byteCount)
        let isGranted = state.withLock { state in
            guard state.usedByteCount < limitByteCount, state.waiters.isEmpty else { return false }
            state.usedByteCount += charge
            return true
        }
        return isGranted ? pool.takeAlways(byteCount: byteCount, for: self) : nil
    }

    /// Returns a buffer even if the share is used up.
    public func takeAlways(byteCount: Int) -> IOBuffer {
        let charge = BufferPool.byteCount(toHold: byteCount)
        state.withLock { state in
            state.usedByteCount += charge
            if state.usedByteCount > limitByteCount { overdrawn.store(true, ordering: .relaxed) }
        }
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
        }
        return ticket
    }

    /// Leaves the queue. A buffer that is being delivered still arrives.
    public func cancel(_ ticket: Int) { state.withLock { $0.waiters.removeValue(forKey: ticket) } }

    func takeBack(_ byteCount: Int) {
        update { state in
            state.usedByteCount -= byteCount
            if isOverdrawn && state.usedByteCount <= limitByteCount {
                overdrawn.store(false, ordering: .relaxed)
            }
        }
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
            while state.usedByteCount < limitByteCount, !state.waiters.isEmpty {
                state.calledTicket += 1
                guard let waiter = state.waiters.removeValue(forKey: state.calledTicket) else { continue }
                state.usedByteCount += waiter.byteCount
                return waiter
            }
            state.isServing = false
            return nil
        }
    }
}
