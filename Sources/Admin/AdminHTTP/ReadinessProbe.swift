internal import Base
internal import ClusterRules
internal import RecordFormat
internal import SystemIO

/// Answers whether the node has rejoined its cluster since it started. The reasons for waiting go to the log
/// too, because Kubernetes shows only the status of a failed probe.
final class ReadinessProbe: Sendable {
    private struct State {
        var readiness = Readiness()
        /// On the monotonic clock.
        var nextReport: UInt64?
    }

    /// Most starts need a few probes, which are not worth a line.
    private static let reportMilliseconds: Int64 = 15_000

    private let state = Locked(State())
    private let timeSource: any TimeSource
    private let logger: Logger

    init(timeSource: any TimeSource, logger: Logger) {
        self.timeSource = timeSource
        self.logger = logger
    }

    /// - Throws: status 503 with the reason while the node is not ready.
    func check(_ node: any ServedNode) throws(RequestRefusal) {
        if state.withLock({ $0.readiness.isReached }) { return }
        guard let facts = node.readinessFacts() else { throw .stopping }
        switch state.withLock({ $0.readiness.check(facts) }) {
        case .ready(let leaderless):
            guard let example = leaderless.example else { return }
            logger.log(
                .warn, "ready, although partitions have no leader",
                [LogField("count", leaderless.count), LogField("example", "\(example)")])
        case .waiting(let obstacle):
            let (message, hint) = Self.words(obstacle)
            if isReportDue() {
                logger.log(.warn, "not ready", [LogField("reason", message), LogField("hint", hint)])
            }
            throw .unavailable(message, hint: hint)
        }
    }

    private func isReportDue() -> Bool {
        let now = timeSource.monotonicNanoseconds()
        return state.withLock { state in
            let isDue = state.nextReport.map { $0 <= now }
            if isDue != false { state.nextReport = now.adding(milliseconds: Self.reportMilliseconds) }
            return isDue == true
        }
    }

    private static func words(_ obstacle: Readiness.Obstacle) -> (message: String, hint: String) {
        func named(_ replicas: Readiness.Replicas) -> String {
            "\(replicas.count), such as \(replicas.example.map { "\($0)" } ?? "")"
        }
        return switch obstacle {
        case .noQuorum:
            ("This node has not caught up with a leader of the metadata quorum.", "Start most of the voters.")
        case .fenced: ("The controller has not unfenced this broker yet.", "Try again in a moment.")
        case .failedDirectory(let replicas):
            (
                "Replicas of this broker are in a log directory that is offline: \(named(replicas)).",
                "Repair or replace the disk, and restart the broker; dmq log-dirs names it."
            )
        case .repairing(let replicas):
            (
                "Replicas of this broker are incomplete: \(named(replicas)).",
                "Wait before you stop another node; dmq cluster scrub --status shows what remains."
            )
        case .catchingUp(let replicas):
            (
                "Replicas of this broker are not in sync yet: \(named(replicas)).",
                "Wait before you stop another node; dmq cluster health shows how far they are behind."
            )
        }
    }
}
