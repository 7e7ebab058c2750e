import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore

@Suite struct ManyLanesTests {
    @Test("lanes share the metadata")
    func metadata() throws {
        let node = try TestNode.authorizing(lanes: 4)
        let client = try node.client()
        let work = try node.countLaneWork { try client.allowReading(0..<500) }
        #expect(work < 500)
        #expect(
            node.node.lanes.gatherAndWait { $0.core.metadata.accessControl.count } == [500, 500, 500, 500])
    }

    @Test("a lane that has fallen behind holds no old images, and sees each update")
    func lateLane() throws {
        let fixture = try LaneFixture()
        var images = SharedImages(MetadataImage())
        let updates = (0..<5).map {
            MetadataUpdate(
                records: ManyTopics.records($0..<$0 + 1), delta: MetadataDelta(), endOffset: .zero,
                epoch: .none)
        }
        let offers = updates.map { images.advance($0) }
        #expect(offers.map { $0.withLock { $0?.topics.count } } == [nil, nil, nil, 4, 5])
        for number in 0..<5 {
            _ = fixture.core.take(updates[number], offers[number])
            #expect(fixture.core.metadata.topics.count == number + 1)
        }
    }

    @Test("one lane can use all slots for fetch sessions")
    func sessions() throws {
        let node = try TestNode(lanes: 4, [("max.incremental.fetch.session.cache.slots", "8")])
        let client = try node.client()
        try client.metadata(["events"])
        let ids = try (0..<10).map { _ in
            try client.ask(BrokerClient.fetch("events", [(0, 0)], session: (0, 0)), version: 12).sessionID
        }
        #expect(ids.count { $0 != 0 } == 8)
    }
}
