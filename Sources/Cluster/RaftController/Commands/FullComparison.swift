internal import ClusterMetadata
internal import RecordFormat

/// Chooses a leader when a replica that should have all committed records may have lost the last ones
/// (`Completeness.doubted`). One disk is known to be faulty then, so two logs are not enough, as they are for
/// `LogComparison`: all replicas take part, also those that are not eligible.
struct FullComparison {
    struct Entry {
        let nodeID: Int32
        /// Nil until the replica has reported.
        let logEnd: LogEnd?
        let isElectable: Bool
        let isActive: Bool
        /// Whether a reassignment is adding the replica, which may have copied nothing yet.
        var isAdding = false
    }

    /// The replicas that are waited for, in the order of the partition's replica list.
    let entries: [Entry]
    let completeness: Completeness

    /// The replica with the longest log; nil if the partition has to wait.
    /// - Parameter isOverdue: whether the wait for absent replicas is over.
    func winner(isOverdue: Bool) -> Int32? {
        let present = entries.filter { $0.isActive && $0.logEnd != nil }
        guard present.count == entries.count || isOverdue && suffice(present),
            let best = longest(present.filter(\.isElectable)), let end = best.logEnd
        else { return nil }
        // A later epoch alone is no advantage for a replica that was out of sync: it may have led without
        // committing anything.
        let rivals = present.filter { $0.logEnd?.offset ?? .zero >= end.offset }
        return longest([best] + rivals)?.nodeID
    }

    /// Whether the election may go ahead without the absent replicas. A log that has lost its end never wins
    /// by waiting, and does not stand in for an eligible one.
    private func suffice(_ present: [Entry]) -> Bool {
        let needsElectable = entries.contains { $0.isElectable && !completeness.hasLostEnd($0.nodeID) }
        return present.contains {
            !completeness.hasLostEnd($0.nodeID) && ($0.isElectable || !needsElectable && !$0.isAdding)
        }
    }

    /// Of logs with the same end, the first complete one.
    private func longest(_ entries: [Entry]) -> Entry? {
        let end = entries.compactMap(\.logEnd).max()
        let longest = entries.filter { $0.logEnd == end }
        return longest.first { completeness.isComplete($0.nodeID) } ?? longest.first
    }
}
