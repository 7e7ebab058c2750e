import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore

@Suite struct SettingTurnTests {
    @Test("a broker's setting reaches many topics over several turns, also if it changes again meanwhile")
    func change() throws {
        let fixture = try LaneFixture()
        _ = try fixture.listen()
        fixture.apply(ManyTopics.records(0..<150, on: 1))
        fixture.settle()
        func set(_ value: String) {
            fixture.apply([
                .configuration(
                    .init(resourceType: 4, resourceName: "", name: "log.retention.ms", value: value))
            ])
        }
        func count(_ value: Int64) -> Int {
            fixture.core.logs.all.count { $0.configuration.retentionMilliseconds == value }
        }
        set("5000")
        #expect((1..<150).contains(count(5000)))
        set("6000")
        fixture.settle()
        #expect(count(6000) == 150)
    }
}
