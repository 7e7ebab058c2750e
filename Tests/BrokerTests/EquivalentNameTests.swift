import Base
import ClusterMetadata
import ClusterRules
import Foundation
import KafkaProtocol
import RecordFormat
import Security
import Settings
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import RaftController
@testable import Replication

/// Names that differ in their bytes, but that the standard library takes for equal.
@Suite("Equivalent spellings of names")
struct EquivalentNameTests {
    private static let (plain, twin) = ("Kafka", "\u{212A}afka")

    private func start(_ directory: TemporaryDirectory, takesSnapshots: Bool) throws -> TestNode {
        let settings = [
            ("offsets.topic.num.partitions", "1"), ("transaction.state.log.num.partitions", "1"),
            ("metadata.log.max.record.bytes.between.snapshots", takesSnapshots ? "1" : "100000000"),
        ]
        let node = try TestNode(TestNode.authorizer(superUsers: "User:ANONYMOUS") + settings, in: directory)
        let client = try node.client()
        try client.metadata(["events"])
        for type in 0...1 as ClosedRange<Int8> {
            _ = try client.ask(FindCoordinatorRequest(keyType: type, coordinatorKeys: ["any"]), version: 4)
        }
        let loading: [ErrorCode?] = [.notCoordinator, .coordinatorLoadInProgress]
        while loading.contains(try client.ask(HeartbeatRequest(groupID: "any"), version: 4).errorCode) {}
        let question = DescribeTransactionsRequest(transactionalIDs: ["any"])
        while loading.contains(try client.ask(question, version: 0).transactionStates.first?.errorCode) {}
        return node
    }

    /// Changes the metadata until a snapshot has everything before these changes.
    private func awaitSnapshot(_ node: TestNode) throws {
        let end = BlockingCall.wait { done in node.node.lanes.first.perform { done($0.core.metadataOffset) } }
        let client = try node.client()
        for number in 1...10_000 {
            let files = try FileManager.default.contentsOfDirectory(
                atPath: node.directory.path + "/data/__cluster_metadata-0")
            let ends = files.filter { $0.hasSuffix(".checkpoint") }.compactMap { Int64($0.prefix(20)) }
            if ends.contains(where: { $0 >= end.rawValue }) { return }
            try NamedThing.key.write(client, "filler", number)
            // Snapshots are written by a timer.
            if number % 20 == 0 { node.advance(milliseconds: 1_000) }
        }
        Issue.record("no snapshot was written")
    }

    @Test(
        "each kind of identifier keeps its spellings apart, also after a restart", arguments: [false, true])
    func apart(takesSnapshots: Bool) throws {
        let directory = try TemporaryDirectory()
        var node = try start(directory, takesSnapshots: takesSnapshots)
        var client = try node.client()
        func check(_ expected: [[Int]], _ moment: String) throws {
            for (kind, thing) in NamedThing.all {
                let found = try [Self.plain, Self.twin].map { try thing.read(client, $0) }
                // Names of keys and leases must be ASCII.
                let isRefused = kind == "key" || kind == "lease"
                #expect(found == (isRefused ? [[1], []] : expected), "\(kind), \(moment)")
            }
        }
        for (_, thing) in NamedThing.all { try thing.write(client, Self.plain, 1) }
        try check([[1], []], "with one spelling")
        for (_, thing) in NamedThing.all { try thing.write(client, Self.twin, 2) }
        try check([[1], [2]], "with both")
        if takesSnapshots { try awaitSnapshot(node) }
        node.stop()
        node = try start(directory, takesSnapshots: takesSnapshots)
        client = try node.client()
        try check([[1], [2]], "after a restart")
    }

    @Test("racks with equivalent names are two racks, for placing replicas and for choosing the nearest")
    func racks() throws {
        let racks: [Int32: String] = [1: Self.plain, 2: Self.plain, 3: Self.twin]
        var image = MetadataImage()
        for (id, rack) in racks {
            try image.apply(.registerBroker(RegisterBrokerRecord(brokerID: id, rack: rack, fenced: false)))
        }
        var generator = SeededGenerator(seed: 1)
        var placer = ReplicaPlacer(
            [1, 2, 3].compactMap { image.brokers[$0] }, holding: image.topics, &generator)
        for _ in 0..<6 {
            let replicas = placer.place(2)
            #expect(replicas.contains(3))
        }
        let followers = ([2, 3] as [Int32]).map {
            FollowerStatus(nodeID: $0, isInSync: true, logEndOffset: .zero, logStartOffset: .zero, lag: .zero)
        }
        let nearest = [Self.plain, Self.twin].map { rack in
            ReplicaSelector.nearest(to: rack, from: .zero, followers) { racks[$0] }
        }
        #expect(nearest == [2, 3])
    }

    @Test("no request reaches a topic by an equivalent name")
    func topic() throws {
        let node = try TestNode()
        let client = try node.client()
        let twin = "\u{212A}YC"
        #expect(
            try client.metadata(["KYC", twin]).topics.map(\.errorCode) == [.none, .invalidTopicException])
        try client.produce("KYC", TestBatches.batch())
        #expect(try client.produce(twin, TestBatches.batch()).errorCode == .unknownTopicOrPartition)
        #expect(
            try client.fetch(BrokerClient.fetch(twin, [(0, 0)]))[0].0.errorCode == .unknownTopicOrPartition)
        let change = IncrementalAlterConfigsRequest(resources: [
            .init(resourceType: 2, resourceName: twin, configs: [.init(name: "retention.ms", value: "1")])
        ])
        #expect(try client.ask(change, version: 1).responses[0].errorCode == .unknownTopicOrPartition)
        let deletion = DeleteTopicsRequest(topicNames: [twin], timeoutMilliseconds: 30_000)
        #expect(try client.ask(deletion, version: 5).responses[0].errorCode == .unknownTopicOrPartition)
    }

    @Test(
        "records that an earlier release wrote with mixed spellings keep their effect")
    func storedRecords() throws {
        var image = MetadataImage()
        let records: [MetadataRecord] = [
            .userScramCredential(UserScramCredentialRecord(name: Self.plain, mechanism: 1, iterations: 4096)),
            .removeUserScramCredential(RemoveUserScramCredentialRecord(name: Self.twin, mechanism: 1)),
            CoordinationRecord.key(Self.plain, KeyImage(value: "", version: 1, session: nil)).record,
            CoordinationRecord.keyEnd(Self.twin).record,
            .configuration(
                ConfigRecord(resourceType: 2, resourceName: "\u{212A}YC", name: "retention.ms", value: "-1")),
        ]
        for record in records { try image.apply(record) }
        #expect(image.credentials.isEmpty && image.coordination.keys.count == 0)
        #expect(image.configurations[.topic("KYC")] == ["retention.ms": "-1"])
    }
}
