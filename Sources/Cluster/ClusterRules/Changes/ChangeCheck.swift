internal import RecordFormat

/// What a cluster could not do after a change (decision 0125).
///
/// Commands, the controller and brokers all ask here, each with the facts that it has. Only what the change
/// makes worse counts, so a repair of a broken cluster is not refused for the damage that it repairs.
public struct ChangeCheck: Sendable {
    /// The worst first.
    public private(set) var consequences: [Consequence] = []
    private let facts: ChangeFacts

    /// Below this many bytes per second, a batch of the usual 16 KiB pauses a client for over 16 s, and two
    /// of them for longer than its requests wait.
    public static let lowestUsableByteRate = 1000.0

    static func stallsClients(quota name: String, value: Double) -> Bool {
        name.hasSuffix("_byte_rate") && value > 0 && value < lowestUsableByteRate
    }

    /// The settings of brokers that throttle replication.
    public static let throttleSettings = [
        "leader.replication.throttled.rate", "follower.replication.throttled.rate",
    ]

    public init(_ change: ClusterChange, _ facts: ChangeFacts = ChangeFacts()) {
        self.facts = facts
        switch change {
        case .stop(let nodes):
            checkQuorum(stopping: Set(nodes))
            checkPartitions(stopping: Set(nodes))
        case .removeVoter(let id, let added): checkQuorum(removing: id, adding: added)
        case .unregister(let id): checkUnregistration(of: id)
        case .cordon(let ids): checkCordons(of: Set(ids))
        case .drain(let plan, let awaited): checkDrain(plan, awaitedBrokers: awaited)
        case .topic(let name, let old, let new): checkTopic(name, from: old, to: new)
        case .internalTopic(let name, let contents): consequences = [.stateLost(name, contents: contents)]
        case .access(let old, let new):
            if old.isAdmitted && !new.isAdmitted || old.isAdmittedAtStart && !new.isAdmittedAtStart {
                consequences = [.nodesLockedOut(new.principal, needsSuperUser: !new.isAdmittedAtStart)]
            }
        case .removePassword(let user, let nodes):
            if !nodes.isEmpty { consequences = [.loginLost(user, nodes: nodes)] }
        case .quota(let name, let value):
            if Self.stallsClients(quota: name, value: value) {
                consequences = [.clientsStalled(name, byteRate: Int(value))]
            }
        case .brokerSetting(let name, let value):
            if Self.throttleSettings.contains(name), Int64(value) != .max {
                consequences = [.throttleStays(name)]
            }
        }
        consequences = Consequence.Weight.allCases.flatMap(consequences(of:))
    }

    /// The consequences of one weight.
    public func consequences(of weight: Consequence.Weight) -> [Consequence] {
        consequences.filter { $0.weight == weight }
    }

    /// Why the change is refused, and how to go on; nil if it may be made.
    public var refusal: String? {
        let lines = consequences(of: .refused).map(\.line)
        return lines.isEmpty ? nil : lines.joined(separator: "; ")
    }

    // MARK: The quorum

    private mutating func checkQuorum(stopping: Set<Int32>) {
        let count = facts.voters.count
        let missing = facts.voters.filter { facts.missingVoters.contains($0) && !stopping.contains($0) }
        let leftCount = count - missing.count - facts.voters.count(where: stopping.contains)
        if count == 0 || 2 * leftCount > count { return }
        // A further node can wait. It must, because without a majority its partitions get no new leaders.
        consequences.append(
            .noMajority(
                leftCount: leftCount, voterCount: count, missing: missing,
                isUnavoidable: missing.isEmpty && stopping.count == 1))
    }

    private mutating func checkQuorum(removing id: Int32, adding added: Int32?) {
        guard facts.voters.contains(id) else { return }
        var after = facts.voters.filter { $0 != id }
        if let added, !after.contains(added) { after.append(added) }
        let missing = after.filter(facts.missingVoters.contains)
        let leftCount = after.count - missing.count
        if after.isEmpty {
            consequences.append(.noVoter(id))
        } else if 2 * leftCount <= after.count {
            consequences.append(
                .noMajority(
                    leftCount: leftCount, voterCount: after.count, missing: missing, isUnavoidable: false))
        } else if after.count == 2 {
            consequences.append(.twoVoters)
        }
    }

    // MARK: Brokers

    private mutating func checkPartitions(stopping: Set<Int32>) {
        var (leaderless, unwritable, unreadable) = (Shortage(), Shortage(), Shortage())
        var (single, tight): ([TopicPartition], [TopicPartition]) = ([], [])
        let running = stopping.subtracting(facts.unreachable)
        for partition in facts.partitions where partition.hasLeader {
            // While `acks=all` is refused, producers wait for the replicas that catch up.
            let isAwaited =
                partition.inSync.count < partition.neededCount
                && partition.replicas.contains(where: running.contains)
            guard isAwaited || partition.inSync.contains(where: stopping.contains) else { continue }
            let left = partition.inSync.filter { !stopping.contains($0) && !facts.unreachable.contains($0) }
            let complete = partition.inSync.filter { !partition.incomplete.contains($0) }
            let missing = partition.replicas.filter { !stopping.contains($0) && !left.contains($0) }
            if left.isEmpty, partition.settledCount == 1 {
                single.append(partition.place)
            } else if left.isEmpty {
                leaderless.add(partition.place, missing)
            } else if complete.contains(where: stopping.contains), !complete.contains(where: left.contains) {
                unreadable.add(partition.place, left)
            } else if left.count >= partition.neededCount {
                continue
            } else if partition.neededCount >= partition.settledCount, left.count == partition.neededCount - 1
            {
                tight.append(partition.place)
            } else {
                unwritable.add(partition.place, missing)
            }
        }
        if !leaderless.partitions.isEmpty { consequences.append(.noLeader(leaderless)) }
        if !unreadable.partitions.isEmpty { consequences.append(.recordsMissing(unreadable)) }
        if !unwritable.partitions.isEmpty { consequences.append(.noWrites(unwritable)) }
        if !single.isEmpty { consequences.append(.onlyReplicaStops(single)) }
        if !tight.isEmpty { consequences.append(.neededReplicaStops(tight)) }
    }

    private mutating func checkUnregistration(of id: Int32) {
        let own = facts.partitions.filter { $0.replicas.contains(id) }
        let leaderless = own.filter { !$0.hasLeader }.map(\.place)
        if !leaderless.isEmpty { consequences.append(.lastCopy(id, leaderless)) }
        if !own.isEmpty { consequences.append(.replicasStay(id, count: own.count)) }
        if facts.voters.contains(id) { consequences.append(.voteStays(id)) }
    }

    private mutating func checkCordons(of ids: Set<Int32>) {
        let openCount = facts.openBrokers.subtracting(ids).count
        let factor = max(facts.partitions.map(\.settledCount).max() ?? 1, 1)
        if openCount < facts.openBrokers.count, openCount < factor {
            consequences.append(.fewOpenBrokers(openCount))
        }
    }

    private mutating func checkDrain(_ plan: DrainPlan, awaitedBrokers: [Int32]) {
        if !plan.stuck.isEmpty { consequences.append(.noPlace(plan.stuck)) }
        if !plan.leaderless.isEmpty { consequences.append(.noSource(plan.leaderless)) }
        if !awaitedBrokers.isEmpty { consequences.append(.movesWait(awaitedBrokers)) }
        if facts.unrestoredCount > 0 { consequences.append(.setAsideStays(count: facts.unrestoredCount)) }
        if let rate = facts.throttle { consequences.append(.copiesThrottled(byteRate: rate)) }
    }

    // MARK: Topics

    private mutating func checkTopic(_ name: String, from old: TopicLayout?, to new: TopicLayout) {
        if new.replicaCount == 1 {
            if let old, old.replicaCount > 1 {
                consequences.append(old.isProtected ? .protectedOnOneDisk(name) : .oneReplica(name))
            } else if new.isProtected, old?.isProtected != true, facts.brokers.count > 1 {
                consequences.append(.oneReplica(name))
            }
        }
        if new.needsAllReplicas, old?.needsAllReplicas != true {
            consequences.append(.allReplicasNeeded(name, count: new.replicaCount))
        }
        if let old, new.replicaCount > old.replicaCount, let rate = facts.throttle {
            consequences.append(.copiesThrottled(byteRate: rate))
        }
    }
}
