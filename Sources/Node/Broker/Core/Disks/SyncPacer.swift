internal import LogStorage
internal import Transport

/// Decides when a lane syncs its logs: as late as appends may share a sync, and no later.
///
/// An acknowledgement costs a tenth if ten share a sync, and one more turn of the lane is far cheaper than a
/// sync. So syncs begin when a turn has brought nothing more. Those of a stream wait longer: see
/// `StreamDelay`.
final class SyncPacer: TimerHandler {
    private let lane: Lane
    private let logs: LogLane
    /// Turns since a sync was first held back.
    private var heldTurnCount = 0
    /// Ends the wait of held syncs for others.
    private var holdTimer: TimerID?
    private var stream: StreamDelay
    /// Ends the wait of held syncs for more of a stream.
    private var streamTimer: TimerID?

    private enum Timer: UInt64 { case hold, stream }

    /// How long a sync waits at most for others that are under way on its disk.
    private static let heldMilliseconds: Int64 = 4

    /// Turns for which a sync waits at most while more appends keep coming.
    private static let heldTurnLimit = 8

    init(_ lane: Lane, _ logs: LogLane, delayMilliseconds: Int) {
        self.lane = lane
        self.logs = logs
        stream = StreamDelay(milliseconds: delayMilliseconds)
        logs.holdsSyncs = true
    }

    /// Notes an append whose sync may be delayed.
    func noteStreamedAppend() { stream.noteAppend(at: lane.now) }

    /// Writes the appends of a turn, and begins syncs if it is time.
    func endTurn() {
        logs.flush()
        if !lane.isVisited { syncOrWait() } else if logs.holdsBack && !waitForStream() { lane.lookAgain() }
    }

    /// - Returns: whether the held syncs wait for more of a stream. A timer brings another turn then.
    private func waitForStream() -> Bool {
        let deadline = stream.deadline
        guard lane.now < deadline, logs.mayDelaySyncs else { return false }
        if streamTimer == nil { streamTimer = lane.schedule(at: deadline, self, tag: Timer.stream.rawValue) }
        return true
    }

    private func syncOrWait() {
        defer { boundHold() }
        guard logs.owesSyncs, !waitForStream() else { return }
        heldTurnCount += 1
        if lane.isQuiet || heldTurnCount > Self.heldTurnLimit {
            heldTurnCount = 0
            stream.noteSync(at: lane.now)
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
            holdTimer = lane.schedule(
                at: lane.moment(afterMilliseconds: Self.heldMilliseconds), self, tag: Timer.hold.rawValue)
        }
    }

    func timerFired(_ tag: UInt64) {
        if Timer(rawValue: tag) == .stream {
            // The end of this turn decides whether to wait on.
            streamTimer = nil
        } else {
            holdTimer = nil
            stream.noteSync(at: lane.now)
            logs.syncHeld(afterOthers: false)
        }
    }
}
