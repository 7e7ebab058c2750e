internal import LogStorage
internal import Transport

/// Writes the appends of a lane at the end of each turn, and begins syncs and the writes of tails when due.
final class SyncPacer: TimerHandler {
    private let lane: Lane
    private let logs: LogLane
    private var policy: SyncPolicy
    private var syncAlarm: Alarm?
    private var tickAlarm: Alarm?
    private var tailAlarm: Alarm?

    private typealias Alarm = (timer: TimerID, time: UInt64)

    init(_ lane: Lane, _ logs: LogLane, delayMilliseconds: Int) {
        self.lane = lane
        self.logs = logs
        policy = SyncPolicy(delayMilliseconds: delayMilliseconds)
        logs.holdsSyncs = true
    }

    /// Notes an append whose sync may be delayed.
    func noteBulkAppend() { policy.noteBulkAppend(at: lane.now) }

    func endTurn() {
        logs.flush()
        let delayEnd = logs.owesSyncs ? policy.delay(areAllBulk: logs.mayDelaySyncs, now: lane.now) : nil
        set(&syncAlarm, to: delayEnd)
        let isTickDue = logs.owesPacedSyncs && tickAlarm?.time ?? .max <= lane.now
        if isTickDue || logs.owesSyncs && delayEnd == nil { beginSyncs(includingPaced: isTickDue) }
        awaitTick()
        set(&tailAlarm, to: logs.writeDueTails(now: lane.now))
    }

    /// Writes and syncs have completed, perhaps after the end of the turn.
    func noteCompletions() {
        if logs.owesSyncs { lane.lookAgain() }
        awaitTick()
        set(&tailAlarm, to: logs.writeDueTails(now: lane.now))
    }

    /// A tick keeps its time until no sync waits for it, even if that time has passed during a visit.
    private func awaitTick() {
        if logs.owesPacedSyncs == (tickAlarm != nil) { return }
        set(&tickAlarm, to: logs.owesPacedSyncs ? logs.nextTick(after: lane.now) : nil)
    }

    private func beginSyncs(includingPaced: Bool) {
        // A visitor leaves them to the lane's own thread.
        if lane.isVisited { return lane.lookAgain() }
        policy.noteSync(at: lane.now)
        logs.syncHeld(includingPaced: includingPaced)
    }

    /// Brings about a turn at `time` or earlier. An earlier timer stays, because these times keep moving.
    private func set(_ alarm: inout Alarm?, to time: UInt64?) {
        if let old = alarm {
            if let time, lane.now < old.time, old.time <= time { return }
            lane.cancel(old.timer)
        }
        alarm = time.map { (lane.schedule(at: $0, self), $0) }
    }

    /// The end of this turn does what is due.
    func timerFired(_ tag: UInt64) {}
}
