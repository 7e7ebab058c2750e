internal import AdminViews
internal import KafkaProtocol

/// Decides how long `dmq cluster scrub` waits, and which nodes have not completed their pass.
struct ScrubWatch {
    /// A repair that has failed may succeed on its next attempt, when another replica has become whole.
    private static let retryPatience = Duration.seconds(2)
    /// A node may miss a few questions while it is busy.
    private static let silencePatience = Duration.seconds(15)

    private let first: ScrubStatus
    private var latest: ScrubStatus
    private var lastActivity = Duration.zero

    /// - Parameter first: the answer to the request that started the passes.
    init(_ first: ScrubStatus) {
        self.first = first
        latest = first
    }

    /// - Parameter elapsed: the time since the passes were started.
    /// - Returns: whether to go on waiting.
    mutating func observe(_ status: ScrubStatus, elapsed: Duration) -> Bool {
        latest = status
        let watched = status.nodes.filter { failure(of: $0) == nil }
        if watched.contains(where: { $0.isRunning || $0.damage.contains { $0.obstacle == nil } }) {
            lastActivity = elapsed
            return true
        }
        let quiet = elapsed - lastActivity
        return watched.contains {
            $0.errorCode == .requestTimedOut
                ? quiet < Self.silencePatience : !$0.damage.isEmpty && quiet < Self.retryPatience
        }
    }

    /// The latest status, with a failure for each node whose pass has not ended.
    var outcome: ScrubStatus {
        var outcome = latest
        for node in latest.nodes where node.errorCode == .none {
            outcome.failures[node.nodeID] =
                failure(of: node) ?? (node.isRunning ? "its pass has not ended in time, and goes on" : nil)
        }
        return outcome
    }

    /// Why the node does not run the pass that was asked for.
    private func failure(of node: ScrubResponse.Node) -> String? {
        guard let begun = first.nodes.first(where: { $0.nodeID == node.nodeID }), begun.errorCode == .none
        else {
            return "it was not reached when the scrub began"
        }
        let hasRestarted =
            node.errorCode == .none && node.startTimeMilliseconds != begun.startTimeMilliseconds
        let hasFinished = node.finishedTimeMilliseconds >= begun.currentTimeMilliseconds
        return hasRestarted && !hasFinished ? "it has restarted during its pass" : nil
    }
}
