import Base
import KafkaProtocol
import RecordFormat
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The lane of a follower's connection")
struct FollowerConnectionTests {
    @Test("a follower's session is on the lane that owns all its partitions; other sessions stay")
    func moves() throws {
        let node = try TestNode(lanes: 2, [(key: "num.partitions", value: "4")])
        let client = try node.client()
        try client.metadata(["events"])
        func lane(ofSessionOf replicaID: Int32, _ partitions: [Int32]) throws -> [Int] {
            var request = BrokerClient.fetch("events", partitions.map { ($0, 0) }, session: (0, 0))
            request.replicaID = replicaID
            let id = try client.ask(request, version: 12).sessionID
            let found = Locked<[Int]>([])
            node.node.lanes.performAndWait { lane in
                if lane.service(FetchService.self).sessions[id] != nil {
                    found.withLock { $0.append(lane.index) }
                }
            }
            return found.withLock { $0 }
        }
        let first = PartitionPlacement(laneCount: 2).lane(of: TopicPartition(topic: "events", partition: 0))
        #expect(try lane(ofSessionOf: 2, [0, 2]) == [first])
        #expect(try lane(ofSessionOf: 2, [1, 3]) == [1 - first])
        #expect(try lane(ofSessionOf: 2, [0, 1, 2]) == [1 - first])
        #expect(try lane(ofSessionOf: -1, [0, 2]) == [1 - first])
    }
}
