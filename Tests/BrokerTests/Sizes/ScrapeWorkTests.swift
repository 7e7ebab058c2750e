import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import BrokerMetrics

@Suite struct ScrapeWorkTests {
    @Test("a scrape costs the lanes no work for each committed offset")
    func offsets() throws {
        let node = try TestNode([("num.partitions", "20"), ("offsets.topic.num.partitions", "1")])
        let client = try node.client()
        try client.metadata([ManyTopics.name(0)])
        try client.produce(ManyTopics.name(0), TestBatches.batch(count: 3), partition: 7)
        _ = try client.ask(FindCoordinatorRequest(key: "any"), version: 3)
        func work(groupCount: Int) throws -> Int {
            for group in 0..<groupCount {
                let request = ManyTopics.commit(group: group, partitionCount: 20)
                while try client.ask(request, version: 8).topics[0].partitions[0].errorCode.isRetriable {}
            }
            var counts: [Int64]?
            let work = try node.countLaneWork {
                counts = NodeMetrics(of: node.node)?.lags.lags.map(\.recordCount)
            }
            #expect(counts == Array(repeating: 3, count: groupCount))
            return work
        }
        let (few, many) = (try work(groupCount: 1), try work(groupCount: 60))
        #expect(many < 2 * few)
    }
}
