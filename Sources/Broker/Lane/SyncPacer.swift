internal import LogStorage
internal import Transport

/// Decides when a lane syncs its logs: as late as appends may share a sync, and no later.
///
/// An acknowledgement costs a tenth if ten share a sync, and one more turn of the lane is far cheaper than a
/// sync. So syncs begin when a turn has brought nothing more.
final class SyncPacer: TimerHandler {
    private let lane: Lane
    private let logs: LogLane
    /// Turns since a sync was first held back.
    private var heldTurnCount = 0
    /// Ends the wait of held syncs for others.
    private var holdTimer: TimerID?

    /// How long a sync waits at most for others that are under way on its disk.
    private static let heldMilliseconds: Int64 = 4

    /// Turns for which a sync waits at most while more appends keep coming.
    private static let heldTurnLimit = 8

    init(_ lane: Lane, _ logs: LogLane) {
        self.lane = lane
        self.logs = logs
        logs.holdsSyncs = true
    }

    /// Writes the appends of a turn, and begins syncs if it is time.
    func endTurn() {
        logs.isQueueAway = lane.isVisited
        logs.flush()
        logs.isQueueAway = false
        if !lane.isVisited { syncOrWait() } else if logs.holdsBack { lane.lookAgain() }
    }

    private func syncOrWait() {
        defer { boundHold() }
        guard logs.owesSyncs else { return }
        heldTurnCount += 1
        if lane.isQuiet || heldTurnCount > Self.heldTurnLimit {
            heldTurnCount = 0
            logs.syncHeld(afterOthers: true)
        } else {
            lane.lookAgain()
        }
    }

    /// A sync waits for others under way on its disk, but one of those may cover much more data.
    private func boundHold() {
        if !logs.holdsBack {
            // It would wake the lane for nothing.
            if let timer = holdTimer.take() { lane.cancel(timer) }
        } else if holdTimer == nil && !logs.owesSyncs {
            holdTimer = lane.schedule(at: lane.moment(afterMilliseconds: Self.heldMilliseconds), self)
        }
    }

    func timerFired(_ tag: UInt64) {
        holdTimer = nil
        logs.syncHeld(afterOthers: false)
    }
}
