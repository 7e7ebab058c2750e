import Base
import ClusterMetadata
import Coordinators
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker

@Suite struct JoinTurnTests {
    @Test("a burst of joins takes many turns, and later requests do not overtake it")
    func burst() throws {
        let fixture = try LaneFixture()
        _ = try fixture.listen()
        fixture.apply(ManyTopics.records(0..<1, partitionCount: 300))
        fixture.lead(LaneFixture.offsets(0))
        let shard = fixture.groupShard(0)
        fixture.settle()
        var answered: [Int] = []
        for member in 0..<20 {
            shard.submit(.enter(group: 0, member: member)) { _ in answered.append(member) }
        }
        shard.submit(.describeConsumer(group: "group-0")) { _ in answered.append(20) }
        let joined = fixture.largestStep(to: 20) { shard.machine.memberCount }
        #expect(joined < 10)
        fixture.settle()
        #expect(answered == Array(0...20))
    }
}
