internal import Transport

/// Repeats work on a lane, one round at a time, with the pauses that the rounds ask for.
final class MirrorLoop {
    /// Ends a round. The next one begins after so many milliseconds; with nil, only after `wake`.
    typealias Finish = (Int64?) -> Void

    private let lane: Lane
    private var round: ((@escaping Finish) -> Void)?
    private var timer: (id: TimerID, time: UInt64)?
    private var isRunning = false
    /// The shortest pause that `wake` has asked for during a round.
    private var wantedPause: Int64?

    /// - Parameter round: is kept until `end`.
    init(_ lane: Lane, _ round: @escaping (@escaping Finish) -> Void) {
        self.lane = lane
        self.round = round
    }

    /// Has the next round begin after this time at the latest, or that long after the present one.
    func wake(afterMilliseconds pause: Int64 = 0) {
        guard round != nil else { return }
        if isRunning {
            wantedPause = min(wantedPause ?? pause, pause)
            return
        }
        let time = lane.moment(afterMilliseconds: pause)
        if let timer {
            if timer.time <= time { return }
            lane.cancel(timer.id)
        }
        timer = (lane.schedule(afterMilliseconds: pause) { [weak self] in self?.run() }, time)
    }

    private func run() {
        timer = nil
        isRunning = true
        round? { [self] pause in
            isRunning = false
            if let wanted = wantedPause.take() { wake(afterMilliseconds: wanted) }
            if let pause { wake(afterMilliseconds: pause) }
        }
    }

    func end() {
        round = nil
        if let timer = timer.take() { lane.cancel(timer.id) }
    }
}
