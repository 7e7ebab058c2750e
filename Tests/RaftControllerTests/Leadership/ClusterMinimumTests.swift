import ClusterMetadata
import KafkaProtocol
import Testing

@testable import RaftController

@Suite("min.insync.replicas with eligible leader replicas")
struct ClusterMinimumTests {
    private static let name = "min.insync.replicas"
    private static let upgrade = [
        UpdateFeatures.Change("metadata.version", level: 25),
        UpdateFeatures.Change("eligible.leader.replicas.version", level: 1),
    ]

    private func set(_ value: String?, _ resource: ConfigurationResource) -> IncrementalAlterConfigurations {
        IncrementalAlterConfigurations([
            .init(resource, [.init(name: Self.name, operation: value == nil ? .delete : .set, value: value)])
        ])
    }

    private func minimum(_ image: MetadataImage, _ resource: ConfigurationResource = .allBrokers) -> String? {
        image.configurations[resource][Self.name]
    }

    @Test("a new cluster has the value of its first controller for all brokers")
    func bootstrap() throws {
        let fixture = ControllerFixture()
        fixture.configuration.policy.minimumInSyncReplicas = 3
        #expect(minimum(try fixture.start().controller.image) == "3")
        fixture.configuration.policy.minimumInSyncReplicas = 1
        #expect(minimum(try fixture.restart().controller.image) == "3")
    }

    @Test("the value is written with the feature, and those of single brokers are removed")
    func upgrade() throws {
        let fixture = ControllerFixture()
        fixture.configuration.initialFeatures = .kafka39
        let process = try fixture.start()
        _ = try process.run(set("1", .broker(1)))
        #expect(minimum(process.controller.image) == nil)
        _ = try process.run(UpdateFeatures(Self.upgrade))
        #expect(minimum(process.controller.image) == "2")
        #expect(minimum(process.controller.image, .broker(1)) == nil)
    }

    @Test("the batch that raises metadata.version can already name eligible leaders")
    func eligibleInUpgrade() throws {
        let fixture = ControllerFixture()
        fixture.configuration.initialFeatures = .kafka39
        let process = try fixture.start()
        _ = try process.run(CreateTopics(topics: [.init(name: "a", partitionCount: 1)]))
        _ = try process.run(FenceBroker(brokerID: 1))
        let id = try #require(process.controller.image.topics["a"]).id
        var change = PartitionChangeRecord(partitionID: 0, topicID: id, eligibleLeaderReplicas: [1])
        change.inSyncReplicas = []
        let levels = Self.upgrade.map {
            MetadataRecord.feature($0.feature, level: $0.level, hasRackReads: false)
        }
        try process.run(WriteRecords(records: levels + [.partitionChange(change)]))
        #expect(process.controller.image.topics[id]?.partitions[0].eligibleLeaders == [1])
        #expect(try fixture.restart().controller.image.tracksEligibleLeaders)
    }

    @Test("a cluster that has the feature from an earlier release gets the value from its next controller")
    func earlierRelease() throws {
        let fixture = ControllerFixture()
        fixture.configuration.initialFeatures = .kafka39
        try fixture.start().run(
            WriteRecords(
                records: Self.upgrade.map {
                    .featureLevel(FeatureLevelRecord(name: $0.feature, featureLevel: $0.level))
                }))
        #expect(minimum(try fixture.restart().controller.image) == "2")
    }

    @Test("the value cannot be set for one broker, and deleting it sets it back to that of the file")
    func changes() throws {
        let process = try ControllerFixture().start()
        #expect(try process.run(set("1", .broker(1)))[0].refusal?.code == .invalidConfig)
        #expect(try process.run(set("3", .allBrokers))[0].refusal == nil)
        #expect(minimum(process.controller.image) == "3")
        #expect(try process.run(set(nil, .allBrokers))[0].refusal == nil)
        #expect(minimum(process.controller.image) == "2")
        _ = try process.run(AlterConfigurations([.init(.allBrokers, [:])]))
        #expect(minimum(process.controller.image) == "2")
    }

    @Test(
        "a change clears the eligible leaders, unless the partition needs them to get a leader",
        arguments: [ConfigurationResource.allBrokers, .topic("a")])
    func clears(_ resource: ConfigurationResource) throws {
        var led = try PartitionFixture(tracksEligibleLeaders: true)
        try led.apply(.inSync([1]))
        var offline = led
        _ = try led.run(set("3", resource))
        #expect(led.state == "1: 1")
        try offline.apply(.fence(2))
        try offline.apply(.fence(3))
        try offline.apply(.fence(1))
        _ = try offline.run(set("3", resource))
        #expect(offline.state == "none: , eligible 1 2 3, last 1")
    }
}
