import KafkaProtocol
import RecordFormat
import Testing

/// Moments in the life of `_schemas` that random faults hardly ever meet.
@Suite("The schema registry and the leader of its topic")
struct SchemaLeaderTests {
    private let partition = SchemaTopic.partition
    private let first = SchemaHistory.Schema(subject: "s", type: "int", number: 0)
    private let incompatible = SchemaHistory.Schema(subject: "s", type: "string", number: 0)

    private func run(
        _ changes: [String: String?] = [:], topic: [String: String] = [:],
        _ script: (ScriptedCluster, SchemaHistory) throws -> Void
    ) throws {
        let simulation = try ClusterSimulation(seed: 1, faults: [], serverCount: 3)
        simulation.settingChanges = changes
        ScriptedCluster.run(simulation) { cluster in
            let settings = topic.merging([SchemaTopic.writerSetting: SchemaTopic.ownWriter]) { $1 }
            _ = try cluster.create(SchemaTopic.name, isCompacted: true, settings)
            try script(cluster, SchemaHistory(simulation))
        }
    }

    /// Sends a registration once, without waiting for the response.
    private func submit(
        _ schema: SchemaHistory.Schema, to node: Int32, _ cluster: ScriptedCluster, _ history: SchemaHistory
    ) {
        let client = cluster.site.client
        client.process.run {
            client.ask(schema.registration, 0...0, of: node, milliseconds: 20_000) { answer in
                if let answer { _ = history.note(answer.body, to: schema) }
            }
        }
    }

    @Test("A change is not appended behind one that has timed out, and that its decision has not seen")
    func uncommittedChange() throws {
        let names = ["broker.session.timeout.ms", "dmq.broker.silence.timeout.ms", "replica.lag.time.max.ms"]
        try run(Dictionary(uniqueKeysWithValues: names.map { ($0, "60000") })) { cluster, history in
            let (log, follower) = (try cluster.log(partition, on: 1), cluster.simulation.process(3))
            follower?.isPaused = true
            submit(first, to: 1, cluster, history)
            try cluster.wait("the append") { log.logEndOffset > .zero }
            let end = log.logEndOffset
            submit(incompatible, to: 2, cluster, history)
            cluster.simulation.run(milliseconds: 6_000)
            #expect(log.highWatermark == .zero && log.logEndOffset == end)
            follower?.isPaused = false
            try cluster.wait("both responses") { history.confirmed.count + history.refusedCount == 2 }
            try history.check(at: cluster.site)
        }
    }

    @Test("A new leader whose high watermark lags does not deny a confirmed schema")
    func laggingHighWatermark() throws {
        try run(topic: ["min.insync.replicas": "3"]) { cluster, history in
            let simulation = cluster.simulation
            let logs = try [2, 3].map { try cluster.log(partition, on: $0) }
            submit(first, to: 1, cluster, history)
            let leaderLog = try cluster.log(partition, on: 1)
            simulation.expect({ "the schema is committed" }) { leaderLog.highWatermark > .zero }
            for id: Int32 in [2, 3] { simulation.network.cuts.cut(from: 1, to: id) }
            try cluster.wait("the confirmation") { history.confirmed[1] == first }
            try cluster.wait("a new leader") { cluster.image(partition)?.leader ?? 0 > 1 }
            #expect(logs.allSatisfy { $0.highWatermark == .zero })
            simulation.schedule(after: 1_000_000_000) {
                simulation.network.cuts.heal()
            }
            let request = SchemaRegistryRequest(method: "GET", path: ["schemas", "ids", "1"])
            #expect(try cluster.site.call(request, 0, of: 2) { $0.body.status } == 200)
        }
    }

    @Test("After an unclean election all nodes serve the new leader's schemas, and no lost ID returns")
    func uncleanElection() throws {
        try run(topic: ["min.insync.replicas": "1", "unclean.leader.election.enable": "true"]) {
            cluster, history in
            let simulation = cluster.simulation
            // Node 3 is no replica from here on, and remembers what it has read from node 1.
            let move = AlterPartitionReassignmentsRequest(
                topics: [
                    .init(name: partition.topic, partitions: [.init(partitionIndex: 0, replicas: [1, 2])])
                ])
            _ = try cluster.site.call(move, 0) { $0.body.errorCode == .none ? true : nil }
            try cluster.stop(2)
            submit(first, to: 3, cluster, history)
            try cluster.wait("the confirmation") { history.confirmed[1] == first }
            _ = try cluster.site.call(SchemaRegistryRequest(method: "GET", path: ["schemas"]), 0, of: 3) {
                $0.body.json.array
            }
            simulation.machine(1).awayUntil = .max
            simulation.crash(simulation.machine(1), losesPower: false)
            simulation.machine(2).awayUntil = 0
            simulation.start(simulation.machine(2))
            try cluster.wait("the election") { cluster.image(partition)?.leader == 2 }
            submit(history.draw(), to: 2, cluster, history)
            try cluster.wait("the second confirmation") { history.confirmed.count == 2 }
            try cluster.startAll()
            try history.check(at: cluster.site, except: [1])
        }
    }
}
