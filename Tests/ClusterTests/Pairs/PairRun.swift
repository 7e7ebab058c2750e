import Base
import ClusterMetadata
import KafkaProtocol
import LogStorage
import NodeLinks
import RecordFormat
import SimulationKit

@testable import Broker
@testable import BrokerCore
@testable import BrokerIntegrity

/// One run of a pair: fills the topics, plays both events, lets the cluster heal, and checks its records.
final class PairRun {
    let pair: EventPair
    let cluster: ScriptedCluster
    let store: SimulatedObjectStore
    let history: PairHistory
    let client: PairClient
    let mistaken: MistakenOperator?
    var owed: [OwedRecords] = []
    /// The partitions in which the operator has given records up, and so knows of the loss.
    private(set) var givenUp: Set<TopicPartition> = []
    private var hasScrubbed = false
    private var postponed: [() throws -> Void] = []

    var simulation: ClusterSimulation { cluster.simulation }

    init(_ pair: EventPair, _ cluster: ScriptedCluster, _ store: SimulatedObjectStore) throws {
        (self.pair, self.cluster, self.store) = (pair, cluster, store)
        history = try PairHistory(cluster, before: pair)
        mistaken = pair.mistake.map { [history] in MistakenOperator($0, history) }
        client = PairClient(cluster)
        // Nodes that start from now on write checkpoints, which make their wrong conclusions durable.
        simulation.settingChanges["log.flush.offset.checkpoint.interval.ms"] = "500"
    }

    // MARK: Nodes and files

    func crash(_ id: Int32, losesAll: Bool = false) {
        let server = simulation.machine(id)
        server.awayUntil = .max
        simulation.crash(server, losesPower: !losesAll && simulation.random.chance(2, in: 3))
        if losesAll { server.disk.crash(&simulation.random, mode: .loseAll) }
    }

    /// Starts nodes one after the other. The wait is limited, because a node may need one that is still down.
    func start(_ ids: [Int32]) {
        let servers = ids.map(simulation.machine)
        for server in servers where server.node == nil {
            server.awayUntil = 0
            simulation.start(server)
            if server !== servers.last { simulation.run(milliseconds: 100) }
        }
        simulation.run(milliseconds: 3000) { servers.allSatisfy { $0.node?.isServing == true } }
    }

    /// Sends an operator's request, or keeps it until the quorum works again.
    func order(_ request: @escaping () throws -> Void) throws {
        let lacksVotes = pair.mistake?.kind == .emptyVolume && simulation.machine(2).node == nil
        if lacksVotes || pair.mistake?.breaksQuorum == true {
            postponed.append(request)
        } else {
            try request()
        }
    }

    /// Takes node 1 down, changes the files, and notes what the disks still have.
    /// - Parameter stops: stops node 1 even if the first event happens while it runs.
    func strike(crashing: [Int32] = [], stops: Bool = false, thenStarting starting: [Int32]) throws {
        let (first, original) = (pair.first, DiskSurvey(cluster, store, journalsOf: []))
        let isLive = first == .folderRemovedLive
        for server in cluster.servers { server.wasEverDamaged = !pair.isControl }
        // Records in flight leave torn and diverging ends, which are no loss.
        if pair.isControl { client.write(waitMilliseconds: 1) }
        if isLive { try applyFirstEvent() }
        if first.needsPowerLoss { crash(1, losesAll: true) }
        for id in crashing { crash(id) }
        if stops || !isLive { try cluster.stop(1) }
        let restarted = (pair.mistake?.nodes ?? []).filter { simulation.machine($0).node != nil }
        for id in restarted { try cluster.stop(id) }
        if !isLive { try applyFirstEvent() }
        if let (event, node) = pair.second.damage { try FileChange(history: history, id: node).apply(event) }
        // If all nodes have the wrong volumes, the real ones return in the end, and their records are owed.
        if pair.mistake?.hitsAll == false { mistaken?.changeMachines() }
        noteOwedRecords(original: original)
        if pair.mistake?.hitsAll == true { mistaken?.changeMachines() }
        start(restarted + starting)
    }

    private func noteOwedRecords(original: DiskSurvey) {
        // A running node never reads its journal, whose batches are in its segments and tails.
        let survey = DiskSurvey(
            cluster, store, journalsOf: cluster.servers.filter { $0.node == nil }.map(\.id))
        owed = TopicShape.all.map { shape in
            let copies = survey.copies[shape.partition] ?? []
            // Where node 2 is damaged too, node 3 has left the in-sync replicas and is down at the election.
            let ends = copies.filter { $0.node != 3 || pair.second.damage?.node != 2 }.map {
                $0.unbrokenEnd(replaysJournal: $0.node != 1 || !pair.first.breaksJournal)
            }
            return OwedRecords(
                shape, committed: history.writer(of: shape).committed,
                original: (original.copies[shape.partition] ?? []).flatMap(\.segments), copies: copies,
                unbrokenEnd: ends.max() ?? 0)
        }
    }

    private func applyFirstEvent() throws {
        let disk = simulation.machine(1).disk
        let before = DiskImage(of: disk)
        simulation.trace.note("pair: \(pair.first) happens")
        try FileChange(history: history, id: 1).apply(pair.first)
        if pair.first != .nothing, DiskImage(of: disk).files == before.files {
            cluster.problems.append("the first event has changed no file")
        }
    }

    // MARK: Healing

    private func damage(on server: SimulatedServer) -> [IntegrityStatus.Damage] {
        server.node?.integrity?.status.damage ?? []
    }

    /// Gives up the records of these partitions that a node says it cannot repair, without force.
    func giveUp(_ partitions: [TopicPartition]) throws {
        for server in cluster.servers {
            let advised = damage(on: server).filter { $0.obstacle != nil && !$0.offsets.isEmpty }.map(
                \.partition)
            for partition in partitions where advised.contains(partition) {
                let request = ScrubRequest(
                    operation: ScrubOperation.giveUp.rawValue, topic: partition.topic, partitionIndex: 0)
                let refusal = try cluster.site.call(request, 0, of: server.id) { $0.body }.errorMessage
                simulation.trace.note("pair: b\(server.id) is to give up \(partition): \(refusal ?? "done")")
                if refusal == nil { givenUp.insert(partition) }
            }
        }
    }

    /// Ends all faults, scrubs, and waits until each partition is whole and takes records.
    func heal() throws {
        simulation.trace.note("pair: the faults end")
        simulation.network.cuts.heal()
        simulation.machine(1).disk.setCapacity(nil)
        store.isDown = false
        if let mistaken { try correct(mistaken) }
        try cluster.startAll()
        for request in exchange(&postponed, with: []) { try request() }
        try checkAbortedRecords()
        try checkHealth("before the scrub")
        simulation.scrub(cluster.servers)
        hasScrubbed = true
        var open = cluster.partitions
        // A node looks only every 5 s whether a full disk has room again.
        for round in 0..<80 where !open.isEmpty && simulation.failure == nil {
            if round == 60 { givenUp.formUnion(try mistaken?.electWhereAdvised() ?? []) }
            try giveUp(owed.filter(\.hasLoss).map(\.shape.partition))
            simulation.run(milliseconds: 100)
            let damaged = cluster.servers.flatMap(damage).map(\.partition)
            open = cluster.partitions.filter {
                damaged.contains($0) || !cluster.isSettled($0) || cluster.image($0)?.removingReplicas != []
            }
        }
        if let failure = simulation.failure { throw ClusterSite.Failure(description: failure) }
        for partition in open {
            guard let image = cluster.image(partition) else { continue }
            cluster.problems.append(
                "\(partition.topic): does not heal: leader \(image.leader), \(image.inSyncReplicas) of "
                    + "\(image.replicas) in sync, ends \(cluster.logs(partition).map(\.logEndOffset))")
        }
        cluster.problems += simulation.remainingDamage.map { "damage remains: \($0)" }
        cluster.problems += client.writeToAll().map { "\($0.topic): takes no records" }
        let healed = cluster.partitions.filter { !open.contains($0) }
        try cluster.wait("the last records reach all replicas") { healed.allSatisfy(cluster.isSettled) }
    }

    private func correct(_ mistaken: MistakenOperator) throws {
        start([1, 2, 3])
        // Retention and the sweep of the bucket get their turn.
        simulation.run(milliseconds: mistaken.mistake.breaksQuorum ? 4500 : 700)
        try checkHealth("before the correction")
        try mistaken.correct()
        if mistaken.hasDroppedVolumes { client.acknowledged = [:] }
    }

    // MARK: Checks

    /// Without the inventory the indexes are adopted, and are trusted until the first scrub.
    var trustsDamagedIndexes: Bool {
        !hasScrubbed && pair.first == .indexBits && pair.second == .also(.inventoryRemoved)
    }

    /// While damage remains a consumer may be stopped, but it must get no aborted record.
    private func checkAbortedRecords() throws {
        if trustsDamagedIndexes { return }
        for records in owed where records.shape.kind == .transactional {
            let partition = records.shape.partition
            let reading = try client.read(partition, on: 1, isCommitted: true, attemptLimit: 2)
            cluster.problems += records.problems(inCommitted: reading, of: []).map {
                "\(partition.topic): before the scrub, b1 \($0)"
            }
        }
    }

    func checkRecords() throws {
        try cluster.wait("the set-aside folders have their summaries") {
            cluster.servers.allSatisfy { server in
                let paths = server.disk.allPaths.filter { $0.contains(".5e7a51de") && $0.contains("-stray/") }
                return paths.allSatisfy { paths.contains(LogLayout.parent(of: $0) + "/set-aside.properties") }
            }
        }
        let folders = FoundSetAside.all(in: cluster)
        for var records in owed {
            let (shape, partition) = (records.shape, records.shape.partition)
            guard let image = cluster.image(partition) else { continue }
            records.later = client.acknowledged[partition] ?? []
            records.hasEvictedSetAside =
                pair.second == .retentionOnFullDisk
                && simulation.trace.all.contains {
                    $0.contains("/\(partition).5e7a51de") && $0.contains("appends need the space")
                }
            // Until a node notices the removal, it appends to files that no disk has.
            if pair.first == .folderRemovedLive, shape.replicas == [1] {
                records.later = records.later.suffix(1)
            }
            var problems =
                pair.isControl && records.hasLoss ? ["the disks have lost records without damage"] : []
            // Only the leader reads from the bucket.
            for id in image.replicas
            where id == image.leader || shape.kind != .tiered && image.inSyncReplicas.contains(id) {
                let all = try client.read(partition, on: id, isCommitted: false)
                let committed =
                    shape.kind == .transactional ? try client.read(partition, on: id, isCommitted: true) : all
                let found =
                    records.problems(in: all, setAside: folders.filter { $0.partition == partition })
                    + records.problems(inCommitted: committed, of: all.entries)
                problems += found.map { "b\(id) \($0)" }
            }
            if problems.isEmpty { continue }
            cluster.problems.append(
                "\(partition.topic): \(problems.joined(separator: "; "))\n    \(records.evidence)")
        }
        if pair.isControl {
            cluster.problems += folders.filter(\.reportsLoss).map {
                "\($0.name) reports a loss without damage"
            }
        }
    }

    func checkDeletion() throws {
        let remaining = {
            // The report of a recovered quorum belongs to no topic, and stays until it is accepted.
            FoundSetAside.all(in: self.cluster).filter { $0.partition?.topic != "dmq-quorum" }.filter {
                $0.isOfJournal ? !$0.batches.isEmpty : $0.partition?.topic.hasPrefix("__") != true
            }
        }
        if remaining().isEmpty { return }
        let request = DeleteTopicsRequest(
            topicNames: cluster.partitions.map(\.topic), timeoutMilliseconds: 1000)
        try cluster.site.insist(request, 5, or: .unknownTopicOrPartition)
        try cluster.site.repeating("\(remaining().map(\.name)) go with their topics") { remaining().isEmpty }
    }
}
