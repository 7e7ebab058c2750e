import Base
import KafkaProtocol
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The limit of remembered fetches without a session")
struct RememberedFetchLimitTests {
    @Test("all lanes together remember 100,000 topics and partitions, and answer further fetches in full")
    func limit() throws {
        let node = try TestNode(lanes: 2)
        // A new connection goes to the lane with the fewest.
        let (large, small) = (try node.client(), try node.client())

        /// Returns how many partitions the lanes remember afterwards, in ascending order.
        func fetch(_ count: Int32, by client: BrokerClient) throws -> [Int] {
            // Unknown partitions are remembered too, and their errors end the wait at once.
            let request = BrokerClient.fetch("absent", (0..<count).map { ($0, 0) }, wait: 500)
            let answeredCount = try client.fetch(request).count
            #expect(answeredCount == Int(count))
            let counts = Locked<[Int]>([])
            node.node.lanes.performAndWait { lane in
                let remembered = lane.service(FetchService.self).remembered.partitionCount
                counts.withLock { $0.append(remembered) }
            }
            return counts.withLock { $0.sorted() }
        }

        #expect(try fetch(99_900, by: large) == [0, 99_900])
        // The topic counts once for each connection, which leaves room for 98 partitions.
        #expect(try fetch(99, by: small) == [0, 99_900])
        #expect(try fetch(98, by: small) == [98, 99_900])
        // A fetch that outgrows the limit is forgotten, and returns all its room.
        #expect(try fetch(99, by: small) == [0, 99_900])
        #expect(try fetch(98, by: small) == [98, 99_900])
        // One that shrinks to less than half makes room for others.
        #expect(try fetch(16, by: large) == [16, 98])
        #expect(try fetch(99, by: small) == [16, 99])
    }
}
