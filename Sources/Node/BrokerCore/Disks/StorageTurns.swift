internal import LogStorage
internal import Transport

/// Gives the storage engine of a lane its turns, and brings about the next one when the engine wants it.
final class StorageTurns: TimerHandler {
    private let lane: Lane
    private let logs: LogLane
    private var alarm: (timer: TimerID, time: UInt64)?

    init(_ lane: Lane, _ logs: LogLane) { (self.lane, self.logs) = (lane, logs) }

    func endRequests() { take(lane.isVisited ? .visitEnded : .requestsHandled) }

    func takeCompletions() { take(.completions(waitNanoseconds: 0)) }

    private func take(_ occasion: LogLane.Occasion) {
        let time = logs.turn(occasion, now: lane.now)
        if let time, time <= lane.now { return lane.lookAgain() }
        if let old = alarm {
            // An earlier timer stays, because these times keep moving.
            if let time, lane.now < old.time, old.time <= time { return }
            lane.cancel(old.timer)
        }
        alarm = time.map { (lane.schedule(at: $0, self), $0) }
    }

    /// The end of this turn does what is due.
    func timerFired(_ tag: UInt64) {}
}
