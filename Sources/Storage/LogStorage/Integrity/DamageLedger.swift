internal import Base

/// Counts and logs the damaged files of one log directory, and their repairs. Thread-safe.
public final class DamageLedger: Sendable {
    /// A file that is whole again.
    public struct Repair: Sendable {
        /// Milliseconds since the Unix epoch.
        public let timeMilliseconds: Int64
        public let path: String
        /// What was wrong.
        public let reason: String
    }

    /// The figures since the directory was opened.
    public struct Totals: Sendable {
        public var foundCount = 0
        public var repairedCount = 0
        /// The last repairs, oldest first.
        public var recentRepairs: [Repair] = []
    }

    /// The most repairs that are remembered; the log has all of them.
    public static let repairLimit = 20

    private let logger: Logger
    private let timeSource: (any TimeSource)?
    private let state = Locked(Totals())

    init(_ logger: Logger, _ timeSource: (any TimeSource)?) {
        self.logger = logger.named("integrity")
        self.timeSource = timeSource
    }

    public var totals: Totals { state.withLock { $0 } }

    func noteFound(_ path: String, _ reason: String) {
        state.withLock { $0.foundCount += 1 }
        logger.log(.warn, "damaged file found", [LogField("path", path), LogField("reason", reason)])
    }

    /// Reports the faults of a segment.
    func noteFound(_ path: String, _ faults: [SegmentFault]) {
        guard let first = faults.first else { return }
        state.withLock { $0.foundCount += 1 }
        logger.log(
            .error, "synced records are damaged or missing",
            [
                LogField("path", path), LogField("position", first.positions.lowerBound),
                LogField("reason", first.reason), LogField("firstOffset", first.offsets.lowerBound),
                LogField("endOffset", first.offsets.upperBound), LogField("ranges", faults.count),
            ])
    }

    /// - Parameter isNew: the damage was repaired as soon as it was found, and is not counted yet.
    func noteRepaired(_ path: String, _ reason: String, isNew: Bool = true) {
        let now = timeSource?.wallClockMilliseconds() ?? 0
        state.withLock { totals in
            if isNew { totals.foundCount += 1 }
            totals.repairedCount += 1
            totals.recentRepairs.append(Repair(timeMilliseconds: now, path: path, reason: reason))
            totals.recentRepairs = totals.recentRepairs.suffix(Self.repairLimit)
        }
        logger.log(.warn, "damaged file repaired", [LogField("path", path), LogField("reason", reason)])
    }
}
