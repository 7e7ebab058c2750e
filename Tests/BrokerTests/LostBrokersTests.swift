import ClusterMetadata
import KafkaProtocol
import Testing

@testable import Broker
@testable import BrokerCore

/// Metadata requests that wait for a metadata update about a broker whose connections were lost.
@Suite struct LostBrokersTests {
    private func image(isFenced: Bool) throws -> MetadataImage {
        var image = MetadataImage()
        try image.apply(.registerBroker(RegisterBrokerRecord(brokerID: 2, brokerEpoch: 1, fenced: isFenced)))
        return image
    }

    @Test("A wait ends when the broker is fenced, when it answers, or after half a second")
    func waits() throws {
        let fixture = try LaneFixture()
        let lost = LostBrokers(fixture.core.lane)
        let endings: [() throws -> Void] = [
            { lost.brokersChanged(try image(isFenced: true).brokers) },
            { lost.noteAnswer(of: 2) },
            { fixture.advance(milliseconds: 500) },
        ]
        for end in endings {
            #expect(!lost.contains(2))
            lost.noteLost(2)
            #expect(lost.contains(2) && !lost.contains(1))
            var count = 0
            lost.wait { count += 1 }
            fixture.advance(milliseconds: 499)
            #expect(count == 0)
            try end()
            #expect(count == 1)
            fixture.advance(milliseconds: 1_000)
            #expect(count == 1)
        }
    }

    @Test("A broker that stays lost is waited for once only")
    func once() throws {
        let fixture = try LaneFixture()
        let lost = LostBrokers(fixture.core.lane)
        for _ in 0..<20 {
            lost.noteLost(2)
            fixture.advance(milliseconds: 100)
        }
        #expect(!lost.contains(2))
        lost.noteAnswer(of: 2)
        lost.noteLost(2)
        #expect(lost.contains(2))
    }
}
