internal import ClusterRules
internal import RecordFormat

/// Why a group is stalled in a partition that has records for it.
enum GroupStandstill: String, CaseIterable {
    /// The next record was deleted before the group has read it.
    case recordDeleted = "RECORD_DELETED"
    /// No member is running.
    case noMember = "NO_MEMBER"
    /// Members are running, but none of them has the partition.
    case notAssigned = "NOT_ASSIGNED"
    /// Members join, or release partitions to each other.
    case rebalancing = "REBALANCING"
    /// A member has the partition and commits nothing.
    case notCommitting = "NOT_COMMITTING"
    /// A streams group lacks topics, so its members get no tasks.
    case notReady = "NOT_READY"

    /// What is known of a group in one partition.
    struct Progress {
        var offset: Int64
        var committedMilliseconds: Int64?
        var startOffset: Int64
        var endOffset: Int64
        /// Timestamp of the record at the offset.
        var nextMilliseconds: Int64?

        var lag: Int64 { GroupLag.recordCount(committed: Offset(offset), end: Offset(endOffset)) }
    }

    /// Whether a commit and the next record are both older than `stallMilliseconds`: a group that works
    /// through its records commits meanwhile, and one that waits for records has no old one before it.
    static func isStill(_ progress: Progress, now: Int64, stallMilliseconds: Int64) -> Bool {
        guard progress.lag > 0 else { return false }
        if progress.offset < progress.startOffset { return true }
        guard let committed = progress.committedMilliseconds, let next = progress.nextMilliseconds else {
            return false
        }
        return now.subtractingSaturated(max(committed, next)) >= stallMilliseconds
    }

    /// - Parameter group: nil if it is not known.
    static func reason(
        _ progress: Progress, _ partition: TopicPartition, _ group: GroupDescription?
    ) -> GroupStandstill {
        if progress.offset < progress.startOffset { return .recordDeleted }
        guard let group, !group.members.isEmpty else { return .noMember }
        if group.problem != nil { return .notReady }
        if group.isReconciling || group.state.hasSuffix("Rebalance") { return .rebalancing }
        return group.members.contains { $0.partitions.contains(partition) } ? .notCommitting : .notAssigned
    }

    /// Lost records come first, and groups that may only be out of use last.
    static let worstFirst: [Self] = [
        .recordDeleted, .notReady, .notCommitting, .rebalancing, .notAssigned, .noMember,
    ]

    /// One sentence for all groups that are stalled for this reason.
    func summary(groups: [String], partitionCount: Int) -> String {
        let reason =
            switch self {
            case .recordDeleted: "unread records were deleted"
            case .noMember: "no member is running"
            case .notAssigned: "no member is assigned"
            case .rebalancing: "a rebalance has not ended"
            case .notCommitting: "the members do not commit"
            case .notReady: "topics of the application are missing or do not fit"
            }
        let names = shortList(groups, limit: 3)
        return (groups.count == 1 ? "Group \(names) is" : "Groups \(names) are")
            + " stalled in \(partitionCount) partition\(partitionCount == 1 ? "" : "s"): \(reason)."
    }

    var message: String {
        switch self {
        case .recordDeleted: "The next records were deleted before the group has read them."
        case .noMember: "No member of the group is running."
        case .notAssigned: "No member of the group reads this partition."
        case .rebalancing: "The members of the group are still dividing the partitions."
        case .notCommitting: "The member that reads this partition does not get past this record."
        case .notReady: "The members get no tasks, because topics are missing or do not fit."
        }
    }

    var hint: String {
        switch self {
        case .recordDeleted:
            "Start the consumers, which continue as auto.offset.reset says, or move the offset. Longer "
                + "retention avoids this."
        case .noMember: "Start the consumers, or delete the group if it is not needed any more."
        case .notAssigned:
            "Subscribe the consumers to the topic, or delete its offsets with dmq group delete-offsets."
        case .rebalancing:
            "Look for a member that does not call poll(): the others wait for it until its time is over."
        case .notCommitting:
            "Look at the record and at the log of the client. To skip the record, stop the group and move "
                + "its offset."
        case .notReady: "Create or correct the topics that dmq group describe names."
        }
    }
}
