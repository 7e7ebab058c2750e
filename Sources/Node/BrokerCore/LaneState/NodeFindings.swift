internal import Base
package import ClusterRules

/// What a node has found wrong with itself or its cluster, until it is withdrawn. The lanes share it, and
/// health reads it also while the node waits for its quorum. For any thread.
package final class NodeFindings: Sendable {
    private let entries = Locked<[(key: String, finding: Finding)]>([])
    /// This node's stalled lanes in words, for the responses to pings; nil while there are none.
    let stallDescription = Locked<String?>(nil)

    package init() {}

    /// Replaces an earlier finding with the same code and key.
    /// - Parameter key: tells several findings of one code apart.
    package func report(_ finding: Finding, key: String = "") {
        entries.withLock { entries in
            entries.removeAll { $0.finding.code == finding.code && $0.key == key }
            entries.append((key, finding))
        }
    }

    package func withdraw(_ code: Finding.Code, key: String = "") {
        entries.withLock { $0.removeAll { $0.finding.code == code && $0.key == key } }
    }

    package var all: [Finding] { entries.withLock { $0.map(\.finding) } }
}
