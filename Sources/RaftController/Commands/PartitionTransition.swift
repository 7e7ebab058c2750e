internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// Decides what becomes of a partition when brokers, replicas or settings change. Replicas, in-sync replicas
/// (ISR), eligible leaders (ELR, KIP-966) and the leader depend on each other, so they are decided together.
///
/// | in-sync replicas then | eligible leaders then | leader |
/// | --- | --- | --- |
/// | `min.insync.replicas` or more | none | the present one, or the first in sync, if active |
/// | fewer | those that have left since there were enough | the same |
/// | none | the same | the first of them that is active and has not crashed; it alone is in sync |
/// | none | the same, and the active ones have crashed | the one with the longest log (`LogComparison`) |
/// | none, and none is eligible | none | the last leader once it is active: it may lack records |
///
/// Where eligible leaders are not tracked, the last replica in sync stays in sync though it is not active.
/// In each case another active replica leads if none above can and `election` is `unclean`; it may lack
/// records too.
struct PartitionTransition {
    enum Election {
        /// The present leader stays if it can.
        case online
        /// The first replica leads if it can.
        case preferred
        /// As `online`; any active replica leads if no other can.
        case unclean
    }

    /// What a replica may have lost.
    enum Loss: Equatable {
        /// Its last records: the broker did not stop cleanly. Only matters where eligible leaders are
        /// tracked.
        case lastRecords(Int32)
        /// The records that it had not synced. Only matters where those are acknowledged too.
        case unsyncedRecords(Int32)
        /// Its log: the replica begins anew.
        case log(Int32)
    }

    let topicID: TopicID
    let number: Int32
    let partition: PartitionImage
    private let rules: ReplicationRules.Topic
    private let image: MetadataImage

    var reassignment: Reassignment
    /// Those to be; replicas that the partition no longer has are left out.
    var inSyncReplicas: [Int32]
    var election: Election
    var recoveryState: LeaderRecoveryState
    /// A broker that may lead from now on, though the image does not say so yet.
    var arriving: Int32?
    /// A broker that may not lead from now on, though the image says so.
    var departing: Int32?
    var loss: Loss?
    /// What a crashed replica has just said of its log.
    var reported: (replica: Int32, report: LogEndReport)?
    /// Where the replica of a broker lies from now on.
    var newDirectory: (replica: Int32, directory: DirectoryID)?
    /// The leader stays in sync and leads if no other replica can, though its broker is about to stop.
    var keepsLeader = false
    /// A leader that stays leads in a new epoch.
    var startsEpoch = false
    /// Replicas that are not in sync are no longer known to have all committed records.
    var forgetsEligibleLeaders = false

    /// Nothing is changed but what is overdue.
    init(
        _ partition: PartitionImage, _ topicID: TopicID, _ number: Int32, _ rules: ReplicationRules.Topic,
        _ image: MetadataImage
    ) {
        self.topicID = topicID
        self.number = number
        self.partition = partition
        self.rules = rules
        self.image = image
        reassignment = Reassignment(of: partition)
        inSyncReplicas = partition.inSyncReplicas
        election = rules.allowsUncleanLeaders ? .unclean : .online
        recoveryState = partition.leaderRecoveryState
    }

    /// Replicas with all committed records.
    private struct CompleteReplicas {
        var inSync: [Int32]
        var eligible: [Int32]

        /// Whether a clean election may choose the replica.
        func mayLead(_ replica: Int32) -> Bool {
            inSync.contains(replica) || inSync.isEmpty && eligible.contains(replica)
        }
    }

    private struct Choice {
        var leader = PartitionImage.noLeader
        /// Whether committed records may be missing.
        var isUnclean = false
        /// Whether the leader stays though its broker is about to stop.
        var isKept = false
    }

    /// The record of the change; nil when nothing changes.
    func record() -> PartitionChangeRecord? {
        // Replicas are removed for active ones only: while a broker is gone, its records may be too.
        var next = reassignment.completed(inSync: inSyncReplicas.filter(isActive))
        var complete = completeReplicas(next, inSync: next.replicas.filter(inSyncReplicas.contains))
        let choice = choose(next, complete)
        if choice.isKept {
            let inSync = next.replicas.filter { complete.inSync.contains($0) || $0 == choice.leader }
            complete = completeReplicas(next, inSync: inSync)
        } else if choice.isUnclean {
            complete = CompleteReplicas(inSync: [choice.leader], eligible: [])
        } else if choice.leader != PartitionImage.noLeader, complete.inSync.isEmpty {
            next = reassignment.completed(inSync: [choice.leader])
            complete = completeReplicas(next, inSync: [choice.leader])
        }
        return record(next, complete, choice)
    }

    private func isActive(_ replica: Int32) -> Bool {
        if replica == arriving { return true }
        return replica != departing && image.canLead(replica, partition)
    }

    private func completeReplicas(_ next: Reassignment, inSync: [Int32]) -> CompleteReplicas {
        let minimum = PartitionImage.minimumInSyncReplicas(
            rules.minimumInSyncReplicas, replicas: next.replicas.count, adding: next.adding.count)
        if rules.tracksEligibleLeaders, inSync.count >= minimum {
            return CompleteReplicas(inSync: inSync, eligible: [])
        }
        if !rules.tracksEligibleLeaders, !inSync.isEmpty {
            return CompleteReplicas(inSync: inSync, eligible: [])
        }
        let eligible = forgetsEligibleLeaders ? [] : partition.eligibleLeaders
        let others = next.replicas.filter { replica in
            !inSync.contains(replica) && !hasLost(replica)
                && (partition.inSyncReplicas.contains(replica) || eligible.contains(replica))
        }
        if rules.tracksEligibleLeaders { return CompleteReplicas(inSync: inSync, eligible: others) }
        // Eligible leaders are left from when they were tracked; until then the last in sync stays so.
        let last = others.filter(partition.inSyncReplicas.contains)
        return CompleteReplicas(inSync: last, eligible: last.isEmpty ? others : [])
    }

    /// Whether others may have records that the replica lacks. The only replica has all.
    private func hasLost(_ replica: Int32) -> Bool {
        switch loss {
        case .log(replica): return partition.replicas.count > 1
        case .unsyncedRecords(replica) where rules.acknowledgesOnlySynced: return false
        case .lastRecords(replica), .unsyncedRecords(replica):
            let others = partition.replicas.filter { other in
                other != replica
                    && (!partition.addingReplicas.contains(other)
                        || partition.inSyncReplicas.contains(other)
                        || partition.eligibleLeaders.contains(other))
            }
            return rules.tracksEligibleLeaders && !others.isEmpty
        default: return false
        }
    }

    private func choose(_ next: Reassignment, _ complete: CompleteReplicas) -> Choice {
        let crashed = LogComparison(replicas: complete.inSync.isEmpty ? crashedReplicas(complete) : [])
        func isCandidate(_ replica: Int32) -> Bool {
            complete.mayLead(replica) && isActive(replica) && !crashed.includes(replica)
        }
        let present = partition.leader
        if election == .preferred, let first = next.replicas.first, isCandidate(first) {
            return Choice(leader: first)
        }
        if isCandidate(present) { return Choice(leader: present) }
        if let first = next.replicas.first(where: isCandidate) { return Choice(leader: first) }
        if keepsLeader, next.replicas.contains(present), partition.inSyncReplicas.contains(present) {
            return Choice(leader: present, isKept: true)
        }
        let waits = complete.eligible.count > 1 && election != .unclean && reported?.report.isOverdue != true
        if let longest = waits ? crashed.winner(isActive) : crashed.bestActive(isActive) {
            return Choice(leader: longest)
        }
        if complete.inSync.isEmpty, complete.eligible.isEmpty, let last = lastLeader,
            next.replicas.contains(last), isActive(last)
        {
            return Choice(leader: last, isUnclean: true)
        }
        if election == .unclean, let any = next.replicas.first(where: isActive) {
            return Choice(leader: any, isUnclean: true)
        }
        return Choice()
    }

    private func crashedReplicas(_ complete: CompleteReplicas) -> [CrashedReplica] {
        complete.eligible.compactMap { replica in
            if loss == .unsyncedRecords(replica) { return CrashedReplica(nodeID: replica) }
            var known = partition.crashedReplicas.first { $0.nodeID == replica }
            if let reported, reported.replica == replica { known?.logEnd = reported.report.logEnd }
            return known
        }
    }

    /// The replica that led last, and has more than the others if all may have lost records.
    private var lastLeader: Int32? {
        let last: Int32?
        if partition.leader != PartitionImage.noLeader {
            last = partition.leader
        } else if partition.lastKnownLeaders.isEmpty {
            // Written before eligible leaders were tracked.
            last = partition.inSyncReplicas.count == 1 ? partition.inSyncReplicas[0] : nil
        } else {
            last = partition.lastKnownLeaders.count == 1 ? partition.lastKnownLeaders[0] : nil
        }
        return last.flatMap { loss == .log($0) ? nil : $0 }
    }

    // MARK: The record

    private func record(
        _ next: Reassignment, _ complete: CompleteReplicas, _ choice: Choice
    ) -> PartitionChangeRecord? {
        let unchanged = PartitionChangeRecord(partitionID: number, topicID: topicID)
        var record = unchanged
        noteReplicas(next, choice, in: &record)
        if !Self.isSame(complete.inSync, partition.inSyncReplicas) { record.inSyncReplicas = complete.inSync }
        if !Self.isSame(complete.eligible, partition.eligibleLeaders) {
            record.eligibleLeaderReplicas = complete.eligible
        }
        let hasLeader = choice.leader != PartitionImage.noLeader
        // Logs change while there is a leader.
        let crashed = crashedReplicas(complete).map { hasLeader ? CrashedReplica(nodeID: $0.nodeID) : $0 }
        if crashed != partition.crashedReplicas {
            record.unknownTaggedFields = [CrashedReplicasField.make(crashed)]
        }
        let last = lastKnownLeaders(choice)
        if last != partition.lastKnownLeaders { record.lastKnownEligibleLeaderReplicas = last }
        // A new epoch fences the fetches of a replica that has left. One that is only out of sync needs none:
        // the partition epoch fences a leader that has not heard of the change (KAFKA-15021).
        let isFewer = !partition.replicas.allSatisfy(next.replicas.contains)
        if choice.leader != partition.leader || hasLeader && (isFewer || choice.isUnclean || startsEpoch) {
            record.leader = choice.leader
        }
        // Where there is no other replica, nothing has to be recovered from one.
        let state = choice.isUnclean && next.replicas.count > 1 ? .recovering : recoveryState
        if state != partition.leaderRecoveryState { record.leaderRecoveryState = state.rawValue }
        return record == unchanged ? nil : record
    }

    private func noteReplicas(
        _ next: Reassignment, _ choice: Choice, in record: inout PartitionChangeRecord
    ) {
        if next.replicas != partition.replicas { record.replicas = next.replicas }
        if next.adding != partition.addingReplicas { record.addingReplicas = next.adding }
        if next.removing != partition.removingReplicas { record.removingReplicas = next.removing }
        guard image.metadataVersion.hasDirectories else { return }
        let directories = next.replicas.map { directory(of: $0, choice) }
        // Kafka keeps the list as it is unless the record has one, also when replicas leave or change places.
        if directories != partition.directories { record.directories = directories }
    }

    private func directory(of replica: Int32, _ choice: Choice) -> DirectoryID {
        // An empty replica may not lead. It is a follower like others as soon as another one leads.
        if loss == .log(replica), hasLost(replica), choice.leader == PartitionImage.noLeader { return .lost }
        if let newDirectory, newDirectory.replica == replica { return newDirectory.directory }
        return partition.directory(of: replica) ?? image.brokers[replica]?.defaultDirectory ?? .unassigned
    }

    private func lastKnownLeaders(_ choice: Choice) -> [Int32] {
        if choice.leader != PartitionImage.noLeader { return [] }
        let known = partition.lastKnownLeaders.filter { loss != .log($0) }
        guard rules.tracksEligibleLeaders, partition.lastKnownLeaders.isEmpty,
            partition.leader != PartitionImage.noLeader || loss != nil
        else { return known }
        return lastLeader.map { [$0] } ?? []
    }

    /// Whether both have the same members; neither names one twice.
    private static func isSame(_ left: [Int32], _ right: [Int32]) -> Bool {
        left.count == right.count && left.allSatisfy(right.contains)
    }
}

extension MetadataImage {
    /// Whether a broker may lead a partition, or be in sync: it is active, and so is the directory that its
    /// replica lies in.
    func canLead(_ brokerID: Int32, _ partition: PartitionImage) -> Bool {
        guard let broker = brokers[brokerID], broker.isActive else { return false }
        return broker.hasDirectory(of: partition)
    }
}

extension BrokerImage {
    /// Whether the directory of its replica of a partition works, as far as is known.
    func hasDirectory(of partition: PartitionImage) -> Bool {
        let directory = partition.directory(of: id) ?? .unassigned
        // Brokers of old versions name none.
        return directory.isUnspecified || directories.isEmpty || directories.contains(directory)
    }
}

extension DirectoryID {
    /// Whether it leaves open in which directory a replica lies. Kafka has two such values, for new replicas
    /// and for those that were made before directories were known.
    var isUnspecified: Bool { isReserved && self != .lost }
}
