import RecordFormat
import Testing

@testable import AdminCommands
@testable import DMQClient

@Suite("Replicas of dmq topic alter")
struct ReplicaCountTests {
    private let racks: [Int32: String] = [1: "a", 2: "a", 3: "b", 4: ""]

    private func topic(
        _ replicas: [Int32], inSync: [Int32]? = nil, leader: Int32? = 1, incomplete: [Int32] = []
    ) -> TopicDescription {
        TopicDescription(
            name: "t", id: TopicID.none, isInternal: false,
            partitions: [
                PartitionDescription(
                    partition: 0, leader: leader, leaderEpoch: LeaderEpoch(0), replicas: replicas,
                    inSyncReplicas: inSync ?? replicas, offlineReplicas: [], incompleteReplicas: incomplete)
            ])
    }

    private func replicas(_ count: Int, _ topic: TopicDescription) -> [Int32]? {
        ReplicaCount(count, of: ["t"], [topic], racks: racks).targets[
            TopicPartition(topic: "t", partition: 0)]
    }

    @Test("new replicas are in other racks, and on as many brokers as there are")
    func more() {
        #expect(replicas(2, topic([1])) == [1, 3])
        #expect(replicas(3, topic([1])) == [1, 3, 4])
        #expect(replicas(5, topic([1]))?.count == 4)
        #expect(replicas(1, topic([1])) == nil)
    }

    @Test("the leader stays, and replicas that are in sync before others")
    func fewer() {
        #expect(replicas(2, topic([2, 1, 3], inSync: [1, 3])) == [1, 3])
        #expect(replicas(2, topic([2, 1, 3], incomplete: [2])) == [1, 3])
        #expect(replicas(1, topic([2, 3, 1])) == [1])
        #expect(replicas(1, topic([2, 3], leader: nil)) == [2])
    }
}
