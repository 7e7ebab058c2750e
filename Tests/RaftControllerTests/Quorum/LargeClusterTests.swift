import Base
import ClusterMetadata
import Foundation
import KafkaProtocol
import LogStorage
import RecordFormat
import Testing

@testable import RaftController

@Suite("The controllers of a large cluster")
struct LargeClusterTests {
    private static let small = LargeCluster.Size(
        brokers: 6, racks: 3, topics: 30, partitionsPerTopic: 40, itemsPerTurn: 25, maximumRecordCount: 100)

    /// `DMQ_CLUSTER_SIZE` has the numbers of brokers, racks, topics, and partitions of each topic.
    private func requestedSize() throws -> LargeCluster.Size? {
        guard let text = ProcessInfo.processInfo.environment["DMQ_CLUSTER_SIZE"] else { return nil }
        let numbers = text.split(separator: ",").compactMap { Int($0) }
        try #require(numbers.count == 4, "DMQ_CLUSTER_SIZE is four numbers, such as 100,5,5000,100")
        return .init(
            brokers: Int32(numbers[0]), racks: Int32(numbers[1]), topics: numbers[2],
            partitionsPerTopic: numbers[3])
    }

    @Test("outlast a second of silence if they hold many replicas themselves", arguments: [false, true])
    func silence(areBrokers: Bool) throws {
        let cluster = try LargeCluster(.init(brokers: 3, racks: 3, topics: 2, partitionsPerTopic: 5_000))
        let simulation = cluster.simulation
        try cluster.start(areBrokers ? simulation.nodes.map(\.id) : cluster.brokers)
        try cluster.createTopics()
        // The time-outs that are running began with fewer replicas.
        let (epoch, start) = (try cluster.active.epoch, simulation.now + 1_000_000_000)
        try cluster.run { simulation.now >= start }
        simulation.cutOff = simulation.active?.id
        try cluster.run { cluster.controllers.contains { $0.epoch != epoch } }
        let milliseconds = (simulation.now - start) / 1_000_000
        #expect((areBrokers ? 1_200..<4_000 : 0..<1_200).contains(milliseconds))

        // The first election after a start comes before any record is delivered.
        let node = simulation.nodes[0]
        #expect(node.process?.controller.writeSnapshot() == true)
        node.kill()
        try node.start()
        #expect(node.process?.controller.quorum.timeOuts.replicaCount == (areBrokers ? 10_000 : 0))
    }

    @Test("keep all partitions led through the loss of a broker, a rack and a controller")
    func losses() throws {
        let requested = try requestedSize()
        let cluster = try LargeCluster(requested ?? Self.small)
        defer { if requested != nil { print(cluster.report.joined(separator: "\n")) } }
        let size = cluster.size
        try cluster.start(cluster.brokers)
        try cluster.phase("creation", cluster.createTopics)
        #expect(try cluster.count { Set($0.replicas.map { $0 % size.racks }).count == 3 } == size.partitions)
        for (name, ids) in [("broker", [101]), ("rack", cluster.brokers.filter { $0 % size.racks == 0 })] {
            try lose(ids, name, in: cluster)
            try restore(ids, name, in: cluster)
        }
        try failOver(cluster)
        try cluster.phase("deletion") {
            for names in cluster.topicRequests {
                try cluster.submit(DeleteTopics(topics: names.map { .name($0) }))
            }
        }
        #expect(cluster.controllers.map(\.image.topics.partitionCount) == [0, 0, 0])
        #expect(cluster.simulation.checker.deciders.count == 2)
    }

    private func lose(_ ids: [Int32], _ name: String, in cluster: LargeCluster) throws {
        let controller = try cluster.active
        let affected = try cluster.count { $0.replicas.contains(where: ids.contains) }
        let (start, items) = (controller.endOffset, controller.budget.itemCount)
        try cluster.phase("loss of a \(name) with \(affected) replicas") {
            for id in ids { try cluster.submit(FenceBroker(brokerID: id)) }
            try cluster.submit(
                cluster.heartbeat(of: try #require(cluster.brokers.first { !ids.contains($0) })))
            #expect(cluster.unansweredCount == ids.count, "a heartbeat does not wait")
        }
        try expectLeaders(cluster, without: ids)
        #expect(controller.endOffset.rawValue - start.rawValue == Int64(affected + ids.count))
        // Each change is decided, appended and applied once. Other partitions are only passed over.
        #expect(
            controller.budget.itemCount - items <= 3 * affected + ids.count * cluster.size.partitions / 10)
        try controller.quorum.log.forEachBatch(from: start, below: controller.endOffset) { _, header in
            #expect(
                header.nextOffset.rawValue - header.baseOffset.rawValue <= cluster.size.maximumRecordCount)
            #expect(header.byteCount <= MetadataLog.messageByteCount)
        }
    }

    private func expectLeaders(_ cluster: LargeCluster, without ids: [Int32]) throws {
        let count = try cluster.count {
            $0.inSyncReplicas.contains($0.leader) && !$0.inSyncReplicas.contains(where: ids.contains)
        }
        #expect(count == cluster.size.partitions)
    }

    private func restore(_ ids: [Int32], _ name: String, in cluster: LargeCluster) throws {
        try cluster.phase("return of the \(name)") { try cluster.start(ids) }
        try cluster.phase("in-sync replicas", cluster.expandInSyncReplicas)
        try cluster.phase("preferred leaders", batchCount: BalanceLeaders.maximumCount) {
            var hasMore = true
            while exchange(&hasMore, with: false) {
                try cluster.submit(BalanceLeaders(imbalancePercentage: 0)) { hasMore = $0.hasMore }
                try cluster.settle()
            }
        }
        let whole = try cluster.count { $0.inSyncReplicas.count == 3 && $0.leader == $0.replicas[0] }
        #expect(whole == cluster.size.partitions)
    }

    /// The active controller is killed in the middle of a broker's controlled shutdown.
    private func failOver(_ cluster: LargeCluster) throws {
        let node = try #require(cluster.simulation.active)
        let shutdown = try cluster.heartbeat(of: 102, wantsShutDown: true)
        try cluster.phase("snapshot") { try #require(try cluster.active.writeSnapshot()) }
        try cluster.phase("failover during a shutdown") {
            let start = try cluster.active.endOffset
            try cluster.active.submit(shutdown) { _ in }
            try cluster.run { cluster.controllers.allSatisfy { $0.endOffset > start } }
            node.restartAt = .max
            node.kill()
            try cluster.settle()
            try cluster.submit(shutdown)
        }
        try expectLeaders(cluster, without: [102])
        try cluster.phase("start from the snapshot", node.start)
        let image = try cluster.active.image
        let areEqual = cluster.simulation.nodes.allSatisfy {
            $0.process?.controller.image == image && $0.process?.observer.image == image
        }
        #expect(areEqual)
    }

    @Test("refuse each unfinished command once when they resign", arguments: [false, true])
    func resignation(whileAppending: Bool) throws {
        let cluster = try LargeCluster(
            .init(
                brokers: 3, racks: 3, topics: 5, partitionsPerTopic: 9, itemsPerTurn: 5,
                maximumRecordCount: 10))
        try cluster.start(cluster.brokers)
        try cluster.createTopics()
        let controller = try cluster.active
        let start = controller.endOffset
        var codes: [ErrorCode] = []
        for id in cluster.brokers {
            controller.submit(FenceBroker(brokerID: id)) {
                if case .failure(let refusal) = $0 { codes.append(refusal.code) }
            }
        }
        if whileAppending { try cluster.run { controller.endOffset > start } }
        controller.resign()
        try cluster.settle()
        #expect(codes == [.notController, .notController, .notController])
        #expect(try cluster.active.image.brokers.unfenced.count == 3)
    }

    @Test("ask a waiting command whether it is still wanted when its turn comes")
    func preparation() throws {
        let cluster = try LargeCluster(
            .init(
                brokers: 3, racks: 3, topics: 5, partitionsPerTopic: 9, itemsPerTurn: 5,
                maximumRecordCount: 10))
        try cluster.start(cluster.brokers)
        try cluster.createTopics()
        let (controller, ids) = (try cluster.active, Array(cluster.brokers))
        var refusal: CommandRefusal?
        controller.submit(FenceBroker(brokerID: ids[0])) { _ in }
        controller.submit(FenceBroker(brokerID: ids[1]), prepare: { _ in refusal }, completion: { _ in })
        refusal = CommandRefusal(.requestTimedOut, "too late")
        try cluster.run { controller.image.brokers.unfenced.count < 3 }
        try cluster.settle()
        #expect(controller.image.brokers.unfenced.map(\.id) == Array(ids[1...]))
    }

    @Test("compute no more elections than one round of balancing writes")
    func balancing() throws {
        var image = try brokersImage(2)
        let id = TopicID(UniqueID(high: 7, low: 7))
        try image.apply(.topic(TopicRecord(name: "a", topicID: id)))
        for number in 0..<Int32(2 * BalanceLeaders.maximumCount) {
            try image.apply(
                .partition(
                    PartitionRecord(
                        partitionID: number, topicID: id, replicas: [1, 2], inSyncReplicas: [1, 2], leader: 2)
                ))
        }
        let process = try ControllerFixture().start()
        let before = process.controller.budget.itemCount
        var context = decisionContext()
        context.scan = PartitionScan(process.controller.budget)
        #expect(try BalanceLeaders().decide(image, &context).outcome.hasMore)
        #expect(process.controller.budget.itemCount - before == BalanceLeaders.maximumCount + 1)
    }
}
