import ClusterMetadata
import KafkaProtocol
import RecordFormat

@testable import RaftController

/// What the replicas of a partition really have, beside what the metadata say about them.
struct PartitionModel {
    /// Records by node ID; a node whose disk was replaced has no log.
    var logs: [Int32: [Int]]
    /// Records that producers were told are safe.
    var committed: [Int] = []
    /// The replica whose disk lost synced records last.
    private var damaged: Int32?

    init(logs: [Int32: [Int]]) { self.logs = logs }

    /// Whether a replica lacks committed records because its disk has lost them after they were synced.
    func isDamaged(_ id: Int32) -> Bool { id == damaged && logs[id]?.starts(with: committed) == false }

    /// Cuts the log of a replica, unless another replica is damaged: one damaged disk is tolerated.
    mutating func damage(_ id: Int32, keeping count: Int) {
        if let damaged, damaged != id, isDamaged(damaged) { return }
        damaged = id
        logs[id] = logs[id].map { Array($0.prefix(count)) }
    }

    /// The records from the first on that two logs share.
    static func shared(_ left: [Int], _ right: [Int]) -> Int {
        zip(left, right).prefix { $0 == $1 }.count
    }

    /// Commits what all in-sync replicas have, if there are enough of them.
    mutating func commit(_ partition: PartitionImage, configuredMinimum: Int) {
        guard let log = logs[partition.leader],
            partition.inSyncReplicas.count >= partition.minimumInSyncReplicas(configuredMinimum)
        else { return }
        let end = partition.inSyncReplicas.map { Self.shared(logs[$0] ?? [], log) }.min() ?? 0
        if end > committed.count { committed = Array(log.prefix(end)) }
    }

    /// Gives up committed records that are on no disk any more: no election could save them. Copies that a
    /// reassignment has not completed do not count.
    mutating func forgetLostRecords(_ partition: PartitionImage) {
        let complete = partition.inSyncReplicas + partition.eligibleLeaders
        let left = partition.replicas.filter {
            complete.contains($0) || !partition.addingReplicas.contains($0)
        }
        let end = left.map { Self.shared(logs[$0] ?? [], committed) }.max() ?? 0
        committed = Array(committed.prefix(end))
    }
}

/// What must hold for each change of a partition.
struct PartitionRules {
    struct Violation: Error, CustomStringConvertible {
        let description: String
    }

    let tracksEligibleLeaders: Bool
    let allowsUncleanLeaders: Bool
    let configuredMinimum: Int
    /// Brokers that have lost records or are gone for good, as the command says.
    let lost: Set<Int32>
    /// Brokers that the leader says are in sync.
    let reported: Set<Int32>
    /// A crashed replica may lead without a comparison of logs.
    let endsWait: Bool
    /// `min.insync.replicas` changes, which clears the eligible leaders of partitions with a leader.
    let changesMinimum: Bool

    /// - Parameter records: of the leader; nil while its process does not run: it will register first.
    /// - Returns: whether the new leader may lack committed records.
    func check(
        _ before: PartitionImage, _ after: PartitionImage, _ model: PartitionModel, records: [Int]?
    ) throws(Violation) -> Bool {
        func require(_ holds: Bool, _ rule: String) throws(Violation) {
            if !holds { throw Violation(description: "\(rule): \(before.summary) became \(after.summary)") }
        }
        let (inSync, eligible) = (after.inSyncReplicas, after.eligibleLeaders)
        let complete = Set(inSync).union(eligible)
        try require(complete.count == inSync.count + eligible.count, "ISR and ELR are disjoint")
        try require(complete.isSubset(of: after.replicas), "ISR and ELR are replicas")
        try require(Set(after.replicas).count == after.replicas.count, "replicas differ")
        try require(after.directories.count == after.replicas.count, "each replica has a directory")
        try require(after.leader == -1 || inSync.contains(after.leader), "the leader is in sync")
        try require(after.partitionEpoch == before.partitionEpoch + 1, "the partition epoch grows")
        let losesReplica = !Set(before.replicas).isSubset(of: after.replicas)
        let grows = after.leaderEpoch > before.leaderEpoch
        try require(
            grows || after.leaderEpoch == before.leaderEpoch && after.leader == before.leader,
            "the leader epoch grows with each change of leader")
        try require(
            grows || !losesReplica || after.leader == -1, "the leader epoch grows when a replica leaves")

        let isNew = after.leader >= 0 && after.leader != before.leader
        let known = Set(before.inSyncReplicas).union(before.eligibleLeaders)
        let isUnclean = isNew && !known.subtracting(lost).union(reported).contains(after.leader)
        try require(
            !isUnclean || after.replicas.count == 1 || after.leaderRecoveryState == .recovering,
            "a leader that may lack records recovers")
        let isComplete = !isNew || records?.starts(with: model.committed) ?? true
        let dropped = known.subtracting(complete).subtracting(lost)
        if tracksEligibleLeaders {
            try require(
                dropped.isEmpty || isUnclean || changesMinimum && before.leader >= 0
                    || complete.count >= after.minimumInSyncReplicas(configuredMinimum),
                "a replica with all committed records counts while there are too few")
        } else {
            try require(
                !inSync.isEmpty || !lost.isEmpty || before.inSyncReplicas.isEmpty,
                "the last replica in sync stays in sync")
        }
        if isUnclean, !allowsUncleanLeaders {
            try require(
                before.eligibleLeaders.allSatisfy(lost.contains) && complete == [after.leader],
                "only the last leader may lead where all have lost records")
        }
        // A damaged disk is found only by a comparison with another eligible replica.
        let isAlone = known.subtracting(lost).intersection(after.replicas) == [after.leader]
        let isTrusted =
            isNew && model.isDamaged(after.leader) && (isAlone || endsWait || allowsUncleanLeaders)
        try require(
            isComplete || isUnclean || isTrusted,
            "a clean leader has all \(model.committed.count) committed records, not only \(records ?? [])")
        return isUnclean || isTrusted
    }
}

extension PartitionImage {
    /// For messages of failed tests.
    var summary: String {
        "replicas \(replicas) +\(addingReplicas) -\(removingReplicas), ISR \(inSyncReplicas), "
            + "ELR \(eligibleLeaders), last \(lastKnownLeaders), leader \(leader) in epoch \(leaderEpoch)"
            + (leaderRecoveryState == .recovering ? ", recovering" : "")
    }
}
