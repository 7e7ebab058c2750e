internal import Base
internal import SystemIO

/// Visits: a lane that submits work to a sleeping lane runs that work on its own thread, which is cheaper
/// than waking the other thread. The door is the lock that grants access to a lane's state.
///
/// | the target lane | its door is held by | the submitting lane |
/// | --- | --- | --- |
/// | runs | its own thread | adds the work to the inbox, which the lane checks before it sleeps |
/// | sleeps | no thread | visits: locks the door, runs the work, finishes the turn, unlocks |
/// | is being visited | the visitor | adds the work to the inbox, which the visitor checks before it leaves |
/// | wakes during a visit | the visitor | does the same; the lane's thread waits for the door |
///
/// A visitor runs a whole turn except for the parts that need the lane's own thread: waiting for the network,
/// requests of the append queue, work submitted without `mayVisit`, and timers. If any of these is pending,
/// or the lane cannot be visited, its thread is woken.
extension Lane {
    /// For each sleeping lane that this lane gave work in this turn: runs the work on this thread (a visit),
    /// or wakes that lane.
    /// - Returns: whether any lane was visited. It may have submitted work back to this lane.
    @discardableResult
    func seeToSleepers() -> Bool {
        var hasVisited = false
        while let lane = sleepers.popLast() {
            if lane.visit() { hasVisited = true }
        }
        return hasVisited
    }

    /// Runs this sleeping lane's submitted work on the calling thread, if that is possible.
    /// - Returns: whether the work was run. If not, the lane's own thread runs it.
    private func visit() -> Bool {
        guard door.tryAcquire() else {
            wakeUp()
            return false
        }
        // The door is free but the lane is not asleep: it has not started, has stopped, or is waking up.
        guard isAsleep.exchange(false, ordering: .sequentiallyConsistent) else {
            door.release()
            return false
        }
        let hasWorked = isFreeForVisitors
        if hasWorked { workAsVisitor() }
        // Set `isAsleep` before checking for work, as in `prepareWait`, so that no wake-up is lost.
        isAsleep.store(true, ordering: .sequentiallyConsistent)
        let mustRise = needsOwnThread
        door.release()
        if mustRise { wakeUp() }
        return hasWorked
    }

    /// Whether another thread may run this lane's inbox: it holds little work, and none that needs the lane's
    /// own thread. False while appends are in flight: the lane must wake for them soon anyway, and work that
    /// fails may have to wait for them.
    private var isFreeForVisitors: Bool {
        if let appendQueue, appendQueue.pendingCount > 0 { return false }
        return inbox.withLock {
            !$0.isOwnThreads && !$0.isClosed && $0.work.count <= Self.visitLimit
        }
    }

    /// The maximum number of closures that a visiting thread runs for a sleeping lane. For more, a wake-up is
    /// worth its cost, and two cores finish sooner.
    private static let visitLimit = 8

    private func workAsVisitor() {
        let ownThread = owner.load(ordering: .relaxed)
        owner.store(JoinableThread.currentIdentity, ordering: .relaxed)
        isVisited = true
        knownNow = nil
        isQuiet = false
        var roundsLeft = Self.visitRounds
        repeat {
            roundsLeft -= 1
            runInbox()
            turnEnded()
            sendAll()
            // Repeat, because the lanes that this lane visits may submit work back to it.
        } while seeToSleepers() && roundsLeft > 0 && isFreeForVisitors
        knownNow = nil
        isVisited = false
        owner.store(ownThread, ordering: .relaxed)
    }

    /// How often one visit may run the inbox. Enough for a fetch to go to other lanes and back; longer
    /// exchanges would delay the visitor's own work.
    private static let visitRounds = 4

    /// Whether the lane's thread must be woken after a visit, because pending work or a new timer cannot wait
    /// until its sleep ends.
    private var needsOwnThread: Bool {
        if mustLookAgain || !dirty.isEmpty || !resumable.isEmpty || backend.isOwed { return true }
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
