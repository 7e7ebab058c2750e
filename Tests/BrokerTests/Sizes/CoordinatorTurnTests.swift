import Base
import ClusterMetadata
import Coordinators
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCoordinators
@testable import BrokerCore

@Suite struct CoordinatorTurnTests {
    @Test("coordinators load and expire their offsets over many turns")
    func loadingAndExpiry() throws {
        let fixture = try LaneFixture()
        for number: Int32 in 0..<4 {
            fixture.lead(LaneFixture.offsets(number))
            let shard = fixture.groupShard(number)
            fixture.settle()
            for group in 0..<25 {
                shard.submit(
                    .commit(ManyTopics.commit(group: group, partitionCount: 50), GroupRequest.caller)
                ) { _ in }
            }
            fixture.settle()
            shard.end()
        }
        let shards = (0..<4).map { fixture.groupShard($0) }
        func count() -> Int { shards.reduce(0) { $0 + $1.machine.groupCount } }
        let loaded = fixture.largestStep(to: 100, count)
        #expect(loaded < 50)
        fixture.settle()
        fixture.clock.advance(milliseconds: 15 * 86_400_000)
        let expired = fixture.largestStep(to: 100) { 100 - count() }
        #expect(expired < 50)
    }
}
