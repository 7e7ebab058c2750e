/// Decides whether one lane is stalled: whether it has spent `limit` in a single turn.
///
/// | since the last observation | counts as |
/// | --- | --- |
/// | the lane has ended a turn | the end of any stall |
/// | the observer came late, so the whole process may have been paused | nothing |
/// | the lane's thread runs, or waits for a processor | the CPU time that it got |
/// | the thread waits for anything else | the time that has passed |
public struct LaneProgress: Sendable {
    /// A lane that has work to do, and its thread.
    public struct Observation: Sendable {
        let turnCount: Int
        let cpuTime: Duration
        let isRunnable: Bool

        /// - Parameters:
        ///   - turnCount: the turns that the lane has ended, and `cpuTime` what its thread has used, so far.
        ///   - isRunnable: the thread runs, or waits only for a processor.
        public init(turnCount: Int, cpuTime: Duration, isRunnable: Bool) {
            (self.turnCount, self.cpuTime, self.isRunnable) = (turnCount, cpuTime, isRunnable)
        }
    }

    /// The time between two observations.
    public static let interval = Duration.milliseconds(250)

    private let limit: Duration
    private var last: (observation: Observation, time: Duration)?
    /// What has counted against the present turn.
    private var spent = Duration.zero

    /// A lane that is not stalled.
    public init(limit: Duration) { self.limit = limit }

    /// Whether the lane has ended a turn since its first observation.
    public private(set) var hasAdvanced = false

    /// Whether the present turn has reached the limit.
    public var isStalled: Bool { spent >= limit }

    /// - Parameter now: on the monotonic clock.
    public mutating func observe(_ observation: Observation, now: Duration) {
        defer { last = (observation, now) }
        guard let last else { return }
        let elapsed = now - last.time
        if observation.turnCount != last.observation.turnCount {
            hasAdvanced = true
            spent = .zero
        } else if elapsed <= Self.interval * 3 {
            let cpuTime = max(observation.cpuTime - last.observation.cpuTime, .zero)
            spent += observation.isRunnable ? min(cpuTime, elapsed) : elapsed
        }
    }
}
