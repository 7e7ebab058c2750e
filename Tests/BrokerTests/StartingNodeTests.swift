import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Metadata responses of a node that has just started")
struct StartingNodeTests {
    private func image(fenced: Set<Int32>) throws -> MetadataImage {
        var image = MetadataImage()
        for id: Int32 in 1...4 {
            try image.apply(
                .registerBroker(
                    RegisterBrokerRecord(
                        brokerID: id, brokerEpoch: 1,
                        endPoints: [.init(name: "PLAINTEXT", host: "127.0.0.1", port: 1)],
                        fenced: fenced.contains(id))))
        }
        return image
    }

    private func listed(_ client: BrokerClient, _ fixture: LaneFixture) throws -> [Int32] {
        try client.send(MetadataRequest(topics: []), version: 9)
        fixture.settle()
        return try client.receive(MetadataRequest.self, version: 9).brokers.map(\.nodeID)
    }

    @Test("they list brokers that came during recovery, and those fenced less than a session ago")
    func listsAsOthersDo() throws {
        let fixture = try LaneFixture([("broker.session.timeout.ms", "9000")])
        let client = try BrokerClient(port: try fixture.listen(hasBegun: false))
        let current = CurrentMetadata(
            image: try image(fenced: [1, 3, 4]), endOffset: Offset(9),
            fencedMilliseconds: [3: 4_000, 4: 60_000])
        fixture.broker?.begin(try image(fenced: [1, 2, 3, 4]), thenTake: current)
        #expect(try listed(client, fixture) == [1, 2, 3])
        fixture.advance(milliseconds: 5_000)
        #expect(try listed(client, fixture) == [1, 2])
    }

    @Test("a controller without a broker sends none before it has replayed the metadata")
    func controllerAlone() throws {
        let fixture = try LaneFixture([("process.roles", "controller")])
        let port = try fixture.listen()
        #expect(throws: (any Error).self) { try listed(try BrokerClient(port: port), fixture) }
        fixture.broker?.applyMetadataChange(.image(try image(fenced: []), upTo: Offset(9)))
        fixture.broker?.applyMetadataChange(.quorum(QuorumState(hasCaughtUp: true)))
        #expect(try listed(try BrokerClient(port: port), fixture) == [1, 2, 3, 4])
    }
}
