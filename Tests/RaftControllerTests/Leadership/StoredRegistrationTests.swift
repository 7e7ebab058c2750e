import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

@Suite("Registrations in a cluster that release 0.1.0 has created")
struct StoredRegistrationTests {
    /// Three brokers whose registrations omit eligible leader replicas.
    private func registered(upTo newest: Int16) throws -> MetadataImage {
        var image = MetadataImage()
        let features: [String: ClosedRange<Int16>] = [
            "kraft.version": 0...1, "metadata.version": 7...newest, "transaction.version": 0...2,
        ]
        for id: Int32 in 1...3 {
            _ = try image.run(
                RegisterBroker(
                    brokerID: id, incarnationID: UniqueID(high: 9, low: UInt64(id)), endpoints: [],
                    features: features, directories: [DirectoryID(UniqueID(high: 50, low: UInt64(id)))],
                    isAlive: true, wasShutDownCleanly: true))
        }
        return image
    }

    @Test("Internal topics grow and new topics are replicated without a change of the metadata version")
    func replicas() throws {
        var image = try registered(upTo: 30)
        _ = try image.run(CreateTopics(topics: [.init(name: "__consumer_offsets", replicationFactor: 1)]))
        for id: Int32 in 1...3 { try image.start(id) }
        #expect(try image.run(GrowReplicas(internalFactors: ["__consumer_offsets": 3])) == 1)
        _ = try image.run(CreateTopics(topics: [.init(name: "after")]))
        #expect(image.topics["after"]?.partitions.first?.replicas.count == 3)
    }

    @Test("A broker that knows a newer metadata version supports eligible leader replicas")
    func levels() throws {
        let feature = "eligible.leader.replicas.version"
        #expect(try registered(upTo: 30).brokers[1]?.levels(of: feature) == 0...0)
        #expect(try registered(upTo: 33).brokers[1]?.levels(of: feature) == 0...1)
    }
}
