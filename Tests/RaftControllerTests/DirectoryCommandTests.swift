import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

@Suite("Log directories and features")
struct DirectoryCommandTests {
    private func directory(_ number: UInt64) -> DirectoryID { DirectoryID(UniqueID(high: 90, low: number)) }

    /// Broker 1 with two directories, broker 2 with one, and a topic on both.
    private func image(metadataVersion: Int16 = 30) throws -> MetadataImage {
        var image = MetadataImage()
        try image.apply(
            .featureLevel(FeatureLevelRecord(name: "metadata.version", featureLevel: metadataVersion)))
        for (id, directories) in [(Int32(1), [directory(1), directory(2)]), (2, [directory(3)])] {
            _ = try image.run(
                RegisterBroker(
                    brokerID: id, incarnationID: UniqueID(high: 7, low: UInt64(id)), endpoints: [],
                    directories: directories, isAlive: true, wasShutDownCleanly: true))
        }
        _ = try image.run(CreateTopics(topics: [.init(name: "a", assignments: [0: [1, 2], 1: [1, 2]])]))
        return image
    }

    private func assign(
        _ image: inout MetadataImage, _ partition: Int32, _ directory: DirectoryID, broker: Int32 = 1,
        topic: TopicID? = nil
    ) throws -> ErrorCode? {
        let id = try #require(image.topics.id(named: "a"))
        return try image.run(
            AssignReplicas(
                brokerID: broker, brokerEpoch: 100,
                [.init(topicID: topic ?? id, partition: partition, directory: directory)]))[0]?.code
    }

    @Test("a broker says where its replicas lie; those of a directory that fails lead nothing")
    func offlineDirectory() throws {
        var image = try image()
        #expect(image.topics["a"]?.partitions[0].directories == [.unassigned, directory(3)])
        #expect(try assign(&image, 0, directory(1)) == nil)
        #expect(try assign(&image, 1, directory(2)) == nil)
        #expect(try assign(&image, 9, directory(2)) == .unknownTopicOrPartition)
        #expect(
            try assign(&image, 0, directory(2), topic: TopicID(UniqueID(high: 1, low: 1))) == .unknownTopicID)
        #expect(image.topics["a"]?.partitions.map(\.leader) == [1, 1])

        var heartbeat = BrokerHeartbeat(brokerID: 1, brokerEpoch: 100)
        heartbeat.offlineDirectories = [directory(1)]
        #expect(try !image.run(heartbeat).isFenced)
        #expect(image.brokers[1]?.directories == [directory(2)])
        #expect(image.topics["a"]?.partitions.map(\.leader) == [2, 1])
        #expect(image.topics["a"]?.partitions.map(\.inSyncReplicas) == [[2], [1, 2]])
        let offline = image.topics["a"]?.partitions.map { image.offlineReplicas(of: $0) }
        #expect(offline == [[1], []])
        // The failure is already known, and the replica does not come back to lead.
        #expect(try !image.run(heartbeat).isFenced)
        #expect(
            try image.run(ElectLeaders(.preferred, nil)).map { $0.refusal?.code } == [
                .preferredLeaderNotAvailable
            ])
        // In another directory it may.
        #expect(try assign(&image, 0, directory(2)) == nil)
        _ = try image.run(FenceBroker(brokerID: 2))
        #expect(image.topics["a"]?.partitions[0].leader == PartitionImage.noLeader)
        heartbeat.offlineDirectories = [directory(1), directory(2)]
        #expect(try image.run(heartbeat).isFenced)
    }

    @Test("the only replica leads again when its broker has found it in another directory")
    func reassignedDirectory() throws {
        var image = try image()
        _ = try image.run(CreateTopics(topics: [.init(name: "b", assignments: [0: [1], 1: [1]])]))
        let id = try #require(image.topics.id(named: "b"))
        func assign(_ partition: Int32, _ directory: DirectoryID) throws {
            let epoch = try #require(image.brokers[1]).epoch
            let assignment = AssignReplicas.Assignment(
                topicID: id, partition: partition, directory: directory)
            #expect(try image.run(AssignReplicas(brokerID: 1, brokerEpoch: epoch, [assignment])) == [nil])
        }
        try assign(0, directory(1))
        try assign(1, directory(2))
        // The node comes back without the directory that had the replica.
        _ = try image.run(
            RegisterBroker(
                brokerID: 1, incarnationID: UniqueID(high: 8, low: 1), endpoints: [],
                directories: [directory(2)], isAlive: true, wasShutDownCleanly: true))
        #expect(image.topics["b"]?.partitions.map(\.leader) == [PartitionImage.noLeader, 1])
        try assign(0, directory(2))
        #expect(image.topics["b"]?.partitions.map(\.leader) == [1, 1])
    }

    @Test("cordoned directories are known from heartbeats, where the metadata can say so")
    func cordonedDirectories() throws {
        for version: Int16 in [21, 30] {
            var image = try image(metadataVersion: version)
            var heartbeat = BrokerHeartbeat(brokerID: 1, brokerEpoch: 100)
            heartbeat.cordonedDirectories = [directory(1), directory(77)]
            _ = try image.run(heartbeat)
            #expect(image.brokers[1]?.cordonedDirectories == (version == 30 ? [directory(1)] : []))
            #expect(image.brokers[1]?.defaultDirectory == (version == 30 ? directory(2) : .unassigned))
            heartbeat.cordonedDirectories = [directory(1), directory(2)]
            _ = try image.run(heartbeat)
            #expect(image.openBrokers.map(\.id) == (version == 30 ? [2] : [1, 2]))
            // A snapshot keeps it.
            var copy = MetadataImage()
            for record in image.records() { try copy.apply(record) }
            #expect(copy == image)
            heartbeat.cordonedDirectories = []
            _ = try image.run(heartbeat)
            #expect(image.openBrokers.map(\.id) == [1, 2])
        }
    }

    // MARK: Features

    @Test("features go up where all brokers can follow, and back where nothing is lost")
    func features() throws {
        var image = try image(metadataVersion: 21)
        func update(
            _ feature: String, _ level: Int16, _ direction: UpdateFeatures.Direction = .upgrade,
            validateOnly: Bool = false, kraftVersion: Int16 = 0
        ) throws -> ErrorCode? {
            var context = DecisionContext(
                nextOffset: Offset(1), now: Timestamp(1), policy: CommandPolicy(rules: .permissive),
                kraftVersion: kraftVersion, generator: SeededGenerator(seed: 1))
            do {
                let command = UpdateFeatures(
                    [.init(feature, level: level, direction: direction)], validateOnly: validateOnly)
                for record in try command.decide(image, &context).records { try image.apply(record) }
                return nil
            } catch let refusal as CommandRefusal {
                return refusal.code
            }
        }
        #expect(try update("metadata.version", 25, validateOnly: true) == nil)
        #expect(image.metadataVersion == MetadataVersion(21))
        #expect(try update("metadata.version", 22) == nil)
        #expect(image.metadataVersion == MetadataVersion(22))
        #expect(try update("metadata.version", 21) == .invalidUpdateVersion)
        #expect(try update("metadata.version", 21, .safeDowngrade) == nil)
        #expect(try update("metadata.version", 25) == nil)
        #expect(try update("metadata.version", 22, .safeDowngrade) == .invalidUpdateVersion)
        #expect(try update("metadata.version", 22, .unsafeDowngrade) == .invalidUpdateVersion)
        #expect(try update("metadata.version", 99) == .invalidUpdateVersion)
        #expect(try update("metadata.version", 0, .safeDowngrade) == .invalidUpdateVersion)
        #expect(try update("time.travel", 1) == .invalidUpdateVersion)
        #expect(try update("transaction.version", 2) == nil)
        #expect(image.level(of: .transactionVersion) == 2)
        #expect(try update("transaction.version", 0, .safeDowngrade) == nil)
        #expect(image.level(of: .transactionVersion) == 0)
        // The quorum's own.
        #expect(try update("kraft.version", 1, .safeDowngrade) == .invalidUpdateVersion)
        #expect(try update("kraft.version", 1, kraftVersion: 1) == nil)
        #expect(try update("kraft.version", 0, .safeDowngrade, kraftVersion: 1) == .invalidUpdateVersion)

        // A broker of an older release stands against it.
        _ = try image.run(
            RegisterBroker(
                brokerID: 3, incarnationID: UniqueID(high: 9, low: 3), endpoints: [],
                features: ["metadata.version": 7...25], directories: [], isAlive: false,
                wasShutDownCleanly: true))
        #expect(try update("metadata.version", 26) == .invalidUpdateVersion)
        #expect(try update("transaction.version", 1) == .invalidUpdateVersion)
    }
}
