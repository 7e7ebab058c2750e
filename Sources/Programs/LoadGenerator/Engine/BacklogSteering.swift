/// Decides when a backlog is complete, when it is drained, and when the run ends. Times are nanoseconds from
/// the start.
struct BacklogSteering {
    /// A backlog that comes no closer to its goal for so long never will: writes fail, the consumers are too
    /// slow, or its records are lost.
    static let patienceNanoseconds: UInt64 = 30_000_000_000

    private let fullCount: Int
    private let drainedCount: Int
    private let durationNanoseconds: UInt64
    /// The count that was closest to the present goal, and its time.
    private var best: (count: Int, time: UInt64) = (0, 0)
    private(set) var backlog = Measurement.Backlog()
    private(set) var isStuck = false
    private(set) var end: UInt64?

    init(_ workload: Workload) {
        let count = Double(workload.backlogByteCount) / workload.payload.meanByteCount
        // The floor is OpenMessaging's. At a high rate more records than that are always on their way.
        let rate = workload.ramp.reduce(workload.rate ?? 0) { max($0, $1.rate) }
        let usual = max(1_000, rate * workload.subscriptionsPerTopic / 10)
        (fullCount, drainedCount) = (
            Int(count.rounded(.up)), max(usual, Int((1 - workload.drainRatio) * count))
        )
        durationNanoseconds = workload.durationNanoseconds
    }

    var isBuilding: Bool { backlog.builtNanoseconds == nil }

    mutating func note(unreadCount: Int, at time: UInt64) {
        guard end == nil else { return }
        if isBuilding ? unreadCount > best.count : unreadCount < best.count { best = (unreadCount, time) }
        if isBuilding, unreadCount >= fullCount {
            backlog.builtNanoseconds = time
        } else if !isBuilding, unreadCount <= drainedCount {
            (backlog.drainedNanoseconds, end) = (time, time + durationNanoseconds)
        } else if time - best.time > Self.patienceNanoseconds {
            (isStuck, end) = (true, time)
        }
    }
}
