internal import Base
internal import SystemIO

/// Visits avoid the cost of waking a thread. When lane (event loop) A submits work to a sleeping lane B, the
/// thread of A runs that work itself: A visits B. For the visit, A takes `door`, the lock on B's state.
///
/// Submitted work always goes into B's inbox first. What happens next depends on B:
/// - If B is running, its own thread runs the work before it sleeps.
/// - If B is sleeping, A takes the lock, runs the work, sends B's queued output and releases the lock.
/// - If another lane is visiting B, that lane checks the inbox again before it leaves.
/// - If B's thread wakes up during a visit, it waits for the lock.
///
/// Only B's own thread waits for the network, handles disk appends, fires timers and runs work that was
/// submitted without `mayVisit`. B's thread is woken if any of these is pending, or if a visit is impossible.
extension Lane {
    /// Runs `work` on the lane's own thread: at once if that is the caller, and never during a visit.
    /// - Returns: false if the lane has stopped or its inbox is full. Then `work` never runs.
    public func performOnOwnThread(_ work: @escaping @Sendable () -> Void) -> Bool {
        guard isCurrent, !isVisited else { return submit(work) }
        work()
        return true
    }

    /// Handles each sleeping lane to which this lane has submitted work. The calling thread runs that work
    /// itself if possible (a visit), and otherwise wakes the sleeping lane.
    /// - Parameter outerDeadline: when visits must end, if this lane is itself being visited.
    /// - Returns: whether any lane was visited. If so, new work may have been submitted to this lane.
    @discardableResult
    func seeToSleepers(until outerDeadline: UInt64? = nil) -> Bool {
        var (hasVisited, deadline) = (false, outerDeadline)
        while let lane = sleepers.popLast() {
            if let deadline, timeSource.monotonicNanoseconds() >= deadline {
                lane.wakeUp()
                continue
            }
            if deadline == nil, !sleepers.isEmpty {
                deadline = timeSource.monotonicNanoseconds() + Self.visitingNanoseconds
            }
            if lane.visit(until: deadline) { hasVisited = true }
        }
        return hasVisited
    }

    /// After visiting for this long, a lane wakes the remaining ones, which then work in parallel. Otherwise
    /// one core would do the work of all sleeping lanes in turn. A core wakes in about a sixth of this time.
    static let visitingNanoseconds: UInt64 = 100_000

    /// Runs this sleeping lane's submitted work on the calling thread, if that is possible.
    /// - Returns: whether the work was run. If not, the lane's own thread runs it.
    private func visit(until deadline: UInt64?) -> Bool {
        guard door.tryAcquire() else {
            wakeUp()
            return false
        }
        // Give up if the lane is unlocked but not asleep: it has not started, has stopped, or is waking up.
        guard isAsleep.exchange(false, ordering: .sequentiallyConsistent) else {
            door.release()
            return false
        }
        let hasWorked = takeWorkAsVisitor()
        if hasWorked { workAsVisitor(until: deadline) }
        // Set `isAsleep` before checking for new work. A thread that submits work after the check then sees
        // the flag and wakes the lane.
        isAsleep.store(true, ordering: .sequentiallyConsistent)
        let mustRise = needsOwnThread
        door.release()
        if mustRise { wakeUp() }
        return hasWorked
    }

    /// Takes the submitted work out of the inbox if another thread may run it. There must be little work,
    /// and none that needs the lane's own thread. Also, no disk append may be in flight: its completion will
    /// soon wake the lane anyway, and work that fails may have to wait for that completion.
    private func takeWorkAsVisitor() -> Bool {
        if let appendQueue, appendQueue.pendingCount > 0 { return false }
        // One step checks and takes, because work for the lane's own thread can arrive at any moment.
        return inbox.withLock {
            guard !$0.isOwnThreads, !$0.isClosed, $0.work.count <= Self.visitLimit else { return false }
            swap(&$0.work, &working)
            return true
        }
    }

    /// The maximum number of queued closures that another thread runs on behalf of a sleeping lane. With more
    /// closures it is faster to wake the lane, so that both threads work in parallel.
    private static let visitLimit = 8

    private func workAsVisitor(until deadline: UInt64?) {
        let ownThread = owner.load(ordering: .relaxed)
        owner.store(JoinableThread.currentIdentity, ordering: .relaxed)
        isVisited = true
        knownNow = nil
        isQuiet = false
        var roundsLeft = Self.visitRounds
        repeat {
            roundsLeft -= 1
            runTakenWork()
            turnEnded()
            sendAll()
            // Repeat if this lane has run the work of other lanes, which may have submitted new work to it.
        } while seeToSleepers(until: deadline) && roundsLeft > 0 && takeWorkAsVisitor()
        knownNow = nil
        isVisited = false
        owner.store(ownThread, ordering: .relaxed)
    }

    /// How many times in a row another thread may run the queued work of a sleeping lane. The limit allows a
    /// fetch to be passed to other lanes and back. More rounds would delay that thread's own work.
    private static let visitRounds = 4

    /// Whether this lane's thread must be woken after another thread has run its work. That is the case if
    /// work is still pending, or if a new timer is due before the lane would wake by itself.
    private var needsOwnThread: Bool {
        if mustLookAgain || !dirty.isEmpty || !resumable.isEmpty || network.isOwed { return true }
        if let appendQueue, appendQueue.pendingCount > 0 { return true }
        if let deadline = timers.nextDeadline, deadline < sleepDeadline { return true }
        return inbox.withLock { !$0.work.isEmpty } || isStopping.load(ordering: .sequentiallyConsistent)
    }
}

/// The lock that grants access to a lane's state. The lane's own thread holds it, except while it sleeps in
/// the kernel; then another lane can take it to run work for this one.
final class LaneDoor: WaitObserver {
    private let lock = HandLock()

    func acquire() { lock.acquire() }
    func tryAcquire() -> Bool { lock.tryAcquire() }
    func release() { lock.release() }

    func waitBegins() { release() }
    func waitEnded() { acquire() }
}
