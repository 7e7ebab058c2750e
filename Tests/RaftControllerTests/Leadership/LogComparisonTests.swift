import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

@Suite("Crashed replicas compare their logs")
struct LogComparisonTests {
    private typealias Events = [PartitionFixture.Event]

    /// Brokers 2 and 3 are eligible. 2 is back from a crash, and has reported its log.
    private func outage() throws -> PartitionFixture {
        var fixture = try PartitionFixture(tracksEligibleLeaders: true)
        let events: Events = [
            .fence(1), .fence(2), .fence(3), .restart(2), .heartbeat(2), .logEnd(2, epoch: 1, offset: 50),
        ]
        for event in events { try fixture.apply(event) }
        return fixture
    }

    private func leader(after events: Events) throws -> Int32 {
        var fixture = try outage()
        for event in events { try fixture.apply(event) }
        #expect(fixture.partition.leaderRecoveryState == .recovered)
        return fixture.partition.leader
    }

    @Test("the later epoch wins, then the higher offset, then the preferred replica")
    func longestLog() throws {
        let cases: [(epoch: Int32, offset: Int64, winner: Int32)] = [
            (1, 51, 3), (1, 49, 2), (1, 50, 2), (2, 40, 3), (0, 60, 2), (-1, 0, 2),
        ]
        for (epoch, offset, winner) in cases {
            let report = PartitionFixture.Event.logEnd(3, epoch: epoch, offset: offset)
            #expect(try leader(after: [.restart(3), .heartbeat(3), report]) == winner)
            #expect(try leader(after: [.restart(3), report, .heartbeat(3)]) == winner)
        }
    }

    @Test("one log is not enough, also after a clean restart; a replica that has not crashed leads at once")
    func waits() throws {
        #expect(try leader(after: []) == -1)
        #expect(try leader(after: [.stop(2), .start(2, isClean: true), .heartbeat(2)]) == -1)
        #expect(try leader(after: [.heartbeat(1), .logEnd(1, epoch: 0, offset: 0)]) == -1)
        #expect(try leader(after: [.start(3, isClean: true), .heartbeat(3)]) == 3)
    }

    @Test("the wait ends with its time-out, by an election, or when no other replica is eligible")
    func endOfWait() throws {
        #expect(try leader(after: [.logEnd(2, epoch: 1, offset: 50, isOverdue: true)]) == 2)
        #expect(try leader(after: [.heartbeat(1), .electUnclean]) == 2)
        #expect(try leader(after: [.unregister(3)]) == 2)
    }

    @Test("a report does not count after another crash, or after an election")
    func staleReports() throws {
        let shorter: Events = [.restart(3), .heartbeat(3), .logEnd(3, epoch: 1, offset: 49)]
        #expect(try leader(after: [.restart(2), .heartbeat(2)] + shorter) == -1)

        var fixture = try outage()
        let end = LogEnd(epoch: LeaderEpoch(1), offset: Offset(50))
        let late = fixture.report(LogEndReport(end, isOverdue: true), of: 2)
        for event in [.heartbeat(3), .fence(3)] as Events { try fixture.apply(event) }
        _ = try fixture.run(late)
        #expect(fixture.partition.crashedReplicas == [CrashedReplica(nodeID: 2)])
    }

    @Test("a snapshot has the reports")
    func snapshot() throws {
        let fixture = try outage()
        var copy = MetadataImage()
        for record in fixture.image.records() { try copy.apply(record) }
        #expect(copy.topics[fixture.topic.id, 0]?.crashedReplicas.first?.logEnd?.offset == Offset(50))
    }
}
