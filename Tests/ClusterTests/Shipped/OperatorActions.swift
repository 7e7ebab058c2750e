import Base
import ClusterMetadata
import ClusterRules
import KafkaProtocol
import RaftController
import RecordFormat
import Settings
import SimulationKit
import SystemIO

@testable import Broker
@testable import BrokerCore

/// What an operator does to a `ShippedCluster`, in the steps of the manual.
struct OperatorActions {
    let site: ClusterSite
    /// The mirror's target.
    let copy: ClusterSite?
    let ledger: TaskLedger
    let balanced: BalancedCluster

    private var simulation: ClusterSimulation { site.simulation }
    private var brokers: [Int32] { site.servers.map(\.id).shuffled(using: &simulation.random) }

    /// - Returns: whether it has taken effect.
    func perform(_ action: ShippedCluster.Action) throws -> Bool {
        switch action {
        case .addPartitions: try ledger.addPartition(at: site)
        case .recreateTopic:
            try deleteTopic(at: site)
            ledger.giveUp(nil)
            try ledger.create(at: site)
            try copyAnew()
        case .trimTopic: try trim()
        case .changeSettings:
            try site.set(
                ["segment.bytes": "\(4096 << (simulation.random.next() % 4))"], of: ClusterSimulation.topic)
            try site.set(["compression.type": "lz4"], of: site.topic)
            try site.set(["dmq.share.fetch.max.records": "2"], of: QueueHistory.group, type: .group)
        case .reassign:
            for topic in simulation.metadata.topics.sortedByName {
                try reassign(topic.name, to: Array(brokers.prefix(3)))
            }
        case .drainBroker: return try drain(isReplaced: false)
        case .replaceBroker: return try drain(isReplaced: true)
        case .electUncleanly: try electUncleanly()
        case .recoverQuorum: try withoutFaults(recoverQuorum)
        case .loseControllerOnSlowDisks: try withoutFaults(loseControllerOnSlowDisks)
        case .promote, .reverse: return false
        }
        return true
    }

    // MARK: Topics

    /// Switches replication through the bucket, mostly on, and draws a rack for the leaders.
    func changeZoneSettings() throws {
        for topic in [ClusterSimulation.topic, site.topic] {
            let settings: KeyValuePairs = [
                "dmq.replica.bucket.enable": "\(simulation.random.chance(4, in: 5))",
                "dmq.leader.rack": ["a", "b", "c", "missing", ""][Int(simulation.random.next() % 5)],
            ]
            try site.set(settings, of: topic)
        }
    }

    private func deleteTopic(at site: ClusterSite) throws {
        let id = try site.topicImage().id
        try site.insist(
            DeleteTopicsRequest(topics: [.init(name: nil, topicID: id)], timeoutMilliseconds: 1000), 6,
            or: .unknownTopicID)
    }

    /// A mirror stops when its source has other records, until the copy is deleted.
    private func copyAnew() throws {
        guard let copy else { return }
        let present = try site.topicImage()
        try site.repeating("all brokers know the change") {
            site.servers.allSatisfy {
                let known = $0.node?.host?.image.topics[present.id]
                return known?.partitions[0].leaderEpoch ?? .none >= present.partitions[0].leaderEpoch
            }
        }
        try deleteTopic(at: copy)
    }

    private func trim() throws {
        simulation.clusterOperator?.deleteRecords()
        ledger.noteTrim()
        let part = DeleteRecordsRequest.DeleteRecordsPartition(
            partitionIndex: 0, offset: max(.zero, try site.offset(-1, 0) - 2))
        try site.insist(
            DeleteRecordsRequest(
                topics: [.init(name: site.topic, partitions: [part])], timeoutMilliseconds: 1500), 2)
    }

    // MARK: Replicas

    private func reassign(_ topic: String, to replicas: [Int32]) throws {
        let request = AlterPartitionReassignmentsRequest(
            timeoutMilliseconds: 1000,
            topics: [.init(name: topic, partitions: [.init(partitionIndex: 0, replicas: replicas)])])
        try site.insist(request, 0)
    }

    /// Demoted brokers take no replicas for minutes, so the operator calls off a drain that they hold up.
    private func drain(isReplaced: Bool) throws -> Bool {
        let ids = brokers
        var request = BalanceRequest(
            operation: BalanceOperation.drain.rawValue, brokerID: ids[0],
            replacementID: isReplaced ? ids[1] : -1)
        try site.insist(request, 0)
        let (before, patience) = (balanced.replicaCount(of: ids[0]), site.client.now.rawValue + 5000)
        try site.repeating("b\(ids[0]) is drained") {
            balanced.replicaCount(of: ids[0]) == 0
                || (site.client.now.rawValue > patience && !simulation.metadata.demotions.isEmpty)
        }
        let hasMoved = balanced.replicaCount(of: ids[0]) < before
        request.operation = BalanceOperation.endDrain.rawValue
        try site.insist(request, 0)
        return hasMoved
    }

    /// One replica gets tasks, which are done. The other, which lacks them, takes over.
    private func electUncleanly() throws {
        let pair = Array(brokers.prefix(2))
        let (first, second) = (simulation.machine(pair[0]), simulation.machine(pair[1]))
        var partition: PartitionImage { get throws { try site.topicImage().partitions[0] } }
        try reassign(site.topic, to: pair)
        try site.repeating("the replicas are \(pair)") { try Set(partition.replicas) == Set(pair) }
        try withoutFaults {
            try site.repeating("both are in sync") { try partition.inSyncReplicas.count == 2 }
            try site.set(["min.insync.replicas": "1"], of: site.topic)
            keepAway(second)
            // A cut that has just healed can still demote the first, which leaves no replica that may lead.
            simulation.schedule(after: 20_000 * BalancedCluster.millisecond) {
                guard second.awayUntil == .max, first.awayUntil != .max, let now = try? partition,
                    !(now.inSyncReplicas + now.eligibleLeaders).contains(first.id)
                else { return }
                bringBack(second)
            }
            try ledger.write(at: site)
            try ledger.work(at: site)
            keepAway(first)
            bringBack(second)
        }
        ledger.noteUncleanElection()
        let election = ElectLeadersRequest(
            electionType: 1, topicPartitions: [.init(topic: site.topic, partitions: [0])],
            timeoutMilliseconds: 1000)
        try site.repeating("b\(second.id) is elected") {
            try site.insist(election, 2, or: .electionNotNeeded)
            return try partition.leader == second.id
        }
        bringBack(first)
        try site.set(["min.insync.replicas": "2"], of: site.topic)
        try copyAnew()
    }

    // MARK: Nodes

    private func keepAway(_ server: SimulatedServer) {
        server.awayUntil = .max
        simulation.crash(server, losesPower: false)
    }

    private func bringBack(_ server: SimulatedServer) {
        server.awayUntil = 0
        simulation.start(server)
    }

    private func withoutFaults(_ body: () throws -> Void) throws {
        simulation.planner.isSuspended = true
        defer { simulation.planner.isSuspended = false }
        for server in site.servers { server.mendDisk() }
        try site.repeating("all nodes serve") {
            simulation.isQuorumWhole && balanced.controller != nil
                && site.servers.allSatisfy {
                    $0.node?.isServing == true && $0.node?.process.isPaused == false
                }
        }
        simulation.network.cuts.heal()
        try body()
    }

    private func recoverQuorum() throws {
        for server in site.servers { keepAway(server) }
        simulation.noteQuorumChange()
        let survivors = try site.servers.prefix(3).map { server in
            let values = try SettingValues.starting(
                file: nil, commandLine: simulation.settings(of: server.id)
            ).values
            let configuration = try BrokerConfiguration(
                values, directoryPaths: simulation.planner.directoryPaths, coreCount: 1)
            return (
                server,
                try SurvivingNode(
                    configuration, fileSystem: server.disk.mount(), timeSource: server.clock, logger: .silent)
            )
        }
        let ranked = survivors.sorted {
            ($0.1.findings.epoch, $0.1.findings.endOffset) > ($1.1.findings.epoch, $1.1.findings.endOffset)
        }
        try ranked[0].1.recover()
        for (server, node) in survivors {
            node.close()
            server.disk.killProcesses(&simulation.random)
        }
        for server in ranked.map(\.0) + [site.servers[3]] {
            bringBack(server)
            try site.repeating("b\(server.id) serves") { server.node?.isServing == true }
        }
        try site.repeating("the quorum has three voters") { simulation.isQuorumWhole }
    }

    /// Shared storage is in trouble, and the operator restarts the active controller.
    private func loseControllerOnSlowDisks() throws {
        guard let controller = balanced.controller else { return }
        let sync = 300 + simulation.random.next() % 900
        for server in site.servers { server.disturbance = (.slow(milliseconds: sync), .max) }
        keepAway(controller)
        // A split vote costs two more syncs.
        let limit = 2000 + 14 * sync
        simulation.run(milliseconds: limit) { balanced.controller != nil }
        if balanced.controller == nil {
            simulation.fail("no controller after \(limit) ms with syncs of \(sync) ms")
        }
        for server in site.servers { server.mendDisk() }
        bringBack(controller)
    }
}
