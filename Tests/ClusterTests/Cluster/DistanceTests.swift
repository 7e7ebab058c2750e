import Base
import KafkaProtocol
import LogStorage
import NodeLinks
import RaftController
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Transfers over long and thin links")
struct DistanceTests {
    private func run(
        serverCount: Int32 = 3, _ settings: [String: String?] = [:],
        _ script: (ScriptedCluster) throws -> Void
    ) throws {
        let simulation = try ClusterSimulation(seed: 1, faults: [], serverCount: serverCount, laneCount: 1)
        simulation.checksLogs = false
        simulation.journalOptions = { JournalOptions() }
        for server in simulation.servers { server.dataPathSettings = [:] }
        if serverCount == 4 { simulation.machine(4).awayUntil = .max }
        simulation.settingChanges = settings.merging([
            "broker.heartbeat.interval.ms": nil, "broker.session.timeout.ms": nil,
            "dmq.broker.silence.timeout.ms": nil, "replica.lag.time.max.ms": nil,
            "metadata.log.max.record.bytes.between.snapshots": nil, "dmq.segment.preallocate": "false",
        ]) { own, _ in own }
        let problems = ScriptedCluster.problems(in: simulation) { cluster in
            try cluster.wait("the voters serve") {
                cluster.servers.prefix(3).allSatisfy { $0.node?.isServing == true }
            }
            try script(cluster)
        }
        #expect(problems == [])
    }

    @Test("a broker joins, and gets the metadata once, also if the link stalls", arguments: [false, true])
    func joining(stalls: Bool) throws {
        try run(serverCount: 4) { cluster in
            let simulation = cluster.simulation
            let byteCount = try cluster.addMetadata()
            cluster.narrowLinks(to: [4])
            simulation.machine(4).awayUntil = 0
            simulation.start(simulation.machine(4))
            if stalls {
                try cluster.wait("the transfer begins") { cluster.byteCount(to: 4) > byteCount / 2 }
                for id: Int32 in 1...3 { simulation.network.cuts.cutBothWays(id, 4) }
                simulation.run(milliseconds: 1500)
                simulation.network.cuts.heal()
            }
            try cluster.wait("the broker joins") { simulation.machine(4).node?.isServing == true }
            simulation.run(milliseconds: 1000)
            #expect(cluster.byteCount(to: 4) < byteCount * 12 / 10)
        }
    }

    @Test("a controller keeps its lead while a large batch travels to all other voters")
    func largeBatch() throws {
        try run { cluster in
            let leader = try #require(cluster.controller?.leaderID)
            let epoch = cluster.controller?.epoch
            let followers: [Int32] = [1, 2, 3].filter { $0 != leader }
            cluster.narrowLinks(to: followers)
            cluster.simulation.run(milliseconds: 500)
            let byteCount = try cluster.addMetadata()
            #expect(cluster.controller?.epoch == epoch)
            #expect(cluster.byteCount(to: followers[0]) < byteCount * 12 / 10)
        }
    }

    @Test("a follower gets a batch once that takes longer than its time-out", arguments: [false, true])
    func replication(usesStreams: Bool) throws {
        let settings = ["dmq.replica.stream.enable": "\(usesStreams)", "replica.fetch.wait.max.ms": "20"]
        try run(settings) { cluster in
            let partition = try cluster.createLargeTopic(replicas: [1, 2])
            try cluster.write(byteCount: 10)
            cluster.simulation.run(milliseconds: 300)
            cluster.narrowLinks(to: [2])
            try cluster.write(byteCount: 900_000)
            try cluster.wait("the copy") { try cluster.log(partition, on: 2).logEndOffset == Offset(2) }
            #expect(cluster.byteCount(to: 2) < 900_000 * 12 / 10)
        }
    }

    @Test("a mirror copies one partition at 50 MB/s with round trips of 100 ms")
    func farMirror() throws {
        try run { cluster in
            let simulation = cluster.simulation
            let partition = try cluster.createLargeTopic(replicas: [1])
            simulation.machine(1).node?.memoryPressure.isOn = false
            try cluster.write(byteCount: 1_000_000, times: 24)
            simulation.secondCluster = [11, 12, 13].map {
                SimulatedServer($0, simulation.clock, laneCount: 1, &simulation.random)
            }
            let target = ClusterSite(servers: simulation.secondCluster, client: cluster.site.client)
            for server in target.servers {
                server.pace = .init()
                simulation.start(server)
            }
            try cluster.wait("the target serves") { target.servers.allSatisfy { $0.node?.isServing == true } }
            (simulation.network.distance, simulation.network.longestDelay) = (50_000_000, 100_000)
            try target.order(target.request(.create, from: cluster.site))
            var megabytes: Int64 {
                target.servers.compactMap { $0.node?.log(of: partition)?.logEndOffset.rawValue }.max() ?? 0
            }
            try cluster.wait("the copy begins") { megabytes > 0 }
            let before = megabytes
            simulation.run(milliseconds: 200)
            #expect(megabytes - before >= 10)
        }
    }
}

extension ScriptedCluster {
    fileprivate var controller: Controller? { servers[0].node?.host?.controller }

    /// 500 KB/s, and round trips of 150 ms.
    fileprivate func narrowLinks(to ids: [Int32]) {
        simulation.network.distance = 75_000_000
        for id in ids { simulation.network.bandwidths[id] = 500_000 }
    }

    fileprivate func byteCount(to id: Int32) -> Int { simulation.network.byteCounts[id] ?? 0 }

    /// Commits one batch of metadata, and returns its size.
    fileprivate func addMetadata() throws -> Int {
        let (count, name) = (30, String(repeating: "x", count: 25_000))
        let request = AlterClientQuotasRequest(
            entries: (0..<count).map {
                .init(
                    entity: [.init(entityType: "client-id", entityName: "\($0)\(name)")],
                    ops: [.init(key: "producer_byte_rate", value: 1e6)])
            })
        let leader = try #require(controller?.leaderID)
        var code: ErrorCode?
        site.client.process.run { [site] in
            site.client.ask(request, 0...0, of: leader, milliseconds: 9000) {
                code = $0?.body.entries.first?.errorCode
            }
        }
        try wait("the commit, but \(code?.name ?? "no answer")") { code == ErrorCode.none }
        return count * name.count
    }

    fileprivate func createLargeTopic(replicas: [Int32]) throws -> TopicPartition {
        let settings = ["segment.bytes": "100000000", "min.insync.replicas": "1"]
        let count = ClusterSimulation.partitionCount
        return try create(site.topic, count: count, replicas: replicas, settings)[0]
    }

    fileprivate func write(byteCount: Int, times: Int = 1) throws {
        let batch = TestBatches.batch(value: [UInt8](repeating: 7, count: byteCount))
        let bytes = [UInt8](copying: batch.bytes)
        let request = ProduceRequest(
            acks: 1, timeoutMilliseconds: 1000,
            topicData: [.init(name: site.topic, partitionData: [.init(index: 0, records: .inline(bytes))])])
        for _ in 0..<times {
            _ = try site.call(request, 9, of: 1) {
                $0.body.responses.first?.partitionResponses.first { $0.errorCode == .none }
            }
        }
    }
}
