import Base
import ClusterMetadata
import Coordinators
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCoordinators
@testable import BrokerCore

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

    @Test("leaving a large group costs no more than leaving a small one")
    func departure() throws {
        let fixture = try LaneFixture()
        fixture.lead(LaneFixture.offsets(0))
        let shard = fixture.groupShard(0)
        func work(memberCount: Int) -> Int {
            for member in 0..<memberCount {
                fixture.settle()
                shard.submit(.enter(group: memberCount, member: member)) { _ in }
            }
            fixture.settle()
            let before = shard.machine.workCount
            let request = ConsumerGroupHeartbeatRequest(
                groupID: "group-\(memberCount)", memberID: "member-0", memberEpoch: -1)
            shard.submit(.consumerHeartbeat(request, GroupRequest.caller)) { _ in }
            return shard.machine.workCount - before
        }
        let (few, many) = (work(memberCount: 2), work(memberCount: 40))
        #expect(many == few && shard.machine.memberCount == 40)
    }

    @Test("slow slices end a turn, whatever work they report")
    func slowSlices() throws {
        let fixture = try LaneFixture()
        var count = 0
        for _ in 0..<10 {
            fixture.core.foreground.run {
                fixture.clock.advance(milliseconds: 10)
                count += 1
                return 1
            }
        }
        #expect(fixture.largestStep(to: 10) { count } == 2)
    }
}
