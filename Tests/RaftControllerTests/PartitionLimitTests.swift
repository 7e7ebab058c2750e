import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

@Suite("How many partitions a broker takes")
struct PartitionLimitTests {
    private var policy: CommandPolicy {
        var policy = CommandPolicy(rules: .permissive)
        policy.partitionLimit = 12
        return policy
    }

    /// Creates the topics t0, t1 and so on with one request.
    private func create(_ counts: Int32..., in image: inout MetadataImage) throws -> [ErrorCode?] {
        let topics = counts.enumerated().map {
            CreateTopics.NewTopic(name: "t\($0.offset)", partitionCount: $0.element, replicationFactor: 1)
        }
        return try image.run(CreateTopics(topics: topics), policy: policy).map { outcome -> ErrorCode? in
            if case .failure(let refusal) = outcome.result { refusal.code } else { nil }
        }
    }

    @Test("three brokers hold three times as many, and are reported before they are full")
    func eachBroker() throws {
        var image = try brokersImage(3)
        #expect(try create(33, 4, in: &image) == [nil, .policyViolation])
        #expect(PartitionLimit(image, fallback: 12).warning(for: 1)?.contains("11 of 12") == true)
        #expect(PartitionLimit(image, fallback: 13).warning(for: 1) == nil)
    }

    @Test("a broker with a lower limit is left out when it is full, and takes no reassigned replica")
    func smallBroker() throws {
        var image = try brokersImage(3)
        _ = try image.run(AlterConfigurations([.init(.broker(2), ["dmq.broker.partitions.max": "2"])]))
        #expect(try create(27, 26, in: &image) == [.policyViolation, nil])
        #expect([1, 2, 3].map { image.topics.replicaCounts[$0]?.replicas } == [12, 2, 12])
        let move = AlterPartitionReassignments([
            .init(TopicPartition(topic: "t1", partition: 0), replicas: [1, 2])
        ])
        #expect(try image.run(move, policy: policy)[0].refusal?.code == .policyViolation)
    }

    @Test("topics and further partitions of one request are counted together with those that are there")
    func commands() throws {
        var image = try brokersImage(1)
        #expect(try create(8, 5, 3, in: &image) == [nil, .policyViolation, nil])
        let grown = try image.run(
            CreatePartitions(topics: [
                .init(name: "t0", partitionCount: 9), .init(name: "t2", partitionCount: 4),
            ]), policy: policy)
        #expect(grown.map(\.refusal?.code) == [nil, .policyViolation])
        #expect(image.topics.partitionCount == 12)
    }
}
