import ClusterMetadata
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore

/// The way of metadata to the lanes, without a node.
@Suite struct MetadataFeedTests {
    /// What one lane was told, as short texts.
    private final class Subscriber {
        var changes: [String] = []

        func recordChange(_ change: MetadataChange) {
            switch change {
            case .records(let records, let offset):
                self.changes.append("\(records.count) records to \(offset)")
            case .image(let image, let offset):
                self.changes.append("image of \(image.brokers.count) brokers to \(offset)")
            case .shared(let update, _): self.changes.append("shared image to \(update.endOffset)")
            case .quorum(let state): self.changes.append("leader \(state.leaderID ?? -1)")
            case .peers(let view): self.changes.append("silent \(view.silentPeers.sorted())")
            }
        }
    }

    private static let fence = MetadataRecord.fenceBroker(.init(id: 1, epoch: 1))

    private func update(to offset: Int64) -> MetadataUpdate {
        MetadataUpdate(
            records: [Self.fence], delta: MetadataDelta(), endOffset: Offset(offset), epoch: LeaderEpoch(1))
    }

    @Test("Every lane gets the same changes in the same order, and metadata only after the start")
    func order() {
        let lanes = [Subscriber(), Subscriber()]
        let feed = MetadataFeed(lanes.map { lane in { lane.recordChange($0) } })
        feed.publish(QuorumState(leaderID: 3))
        feed.publish(update(to: 5))
        feed.start(MetadataImage(), upTo: Offset(5), since: MetadataImage())
        feed.publish(update(to: 6))
        feed.publish(MetadataImage(), upTo: Offset(9))
        let expected = [
            "leader 3", "0 records to 5", "1 records to 6", "image of 0 brokers to 9",
        ]
        #expect(lanes.map(\.changes) == [expected, expected])
        #expect(feed.quorum.leaderID == 3)
    }

    @Test("A wait ends when the offset is reached, when its time is over, or when the node stops")
    func waits() throws {
        let fixture = try LaneFixture()
        let feed = MetadataFeed([])
        var ended: [Int64] = []
        func wait(_ offset: Int64, _ milliseconds: Int64) {
            feed.wait(for: Offset(offset), atMost: milliseconds, fixture.core.lane) { ended.append(offset) }
        }
        wait(5, 1_000)
        wait(7, 100)
        wait(9, 1_000)
        feed.publish(update(to: 6))
        #expect(ended == [5])
        wait(6, 1_000)
        #expect(ended == [5, 6])
        fixture.advance(milliseconds: 100)
        #expect(ended == [5, 6, 7])
        feed.advance(to: Offset(8))
        feed.stop()
        #expect(ended == [5, 6, 7, 9])
    }
}
