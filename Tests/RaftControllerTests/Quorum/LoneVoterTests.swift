import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import Testing

@testable import RaftController

@Suite("A controller that is the only voter")
struct LoneVoterTests {
    private static let directory = DirectoryID(UniqueID(high: 4, low: 4))
    private static let endpoint = KRaftVoter.Endpoint(name: "PLAINTEXT", host: "localhost", port: 9092)

    @Test("says in its log on which disk it is and where it listens, so that others can join it")
    func named() throws {
        let fixture = ControllerFixture()
        fixture.configuration.directoryID = Self.directory
        fixture.configuration.endpoints = [Self.endpoint]
        let process = try fixture.start()
        #expect(process.controller.quorum.kraftVersion == 1)
        let voter = try #require(process.controller.quorumReport?.voters.first)
        #expect(voter.directoryID == Self.directory)
        #expect(process.controller.voterEndpoints == [1: [Self.endpoint]])
        #expect(process.controller.committedOffset == process.log.log.logEndOffset)
        // It is in the log, and not written there again.
        let again = try fixture.restart()
        #expect(again.controller.voterEndpoints == [1: [Self.endpoint]])
        #expect(again.controller.quorum.isOnlyVoter)
    }

    @Test("does so too where its log began without, and was cut behind a snapshot since")
    func namedLater() throws {
        let fixture = ControllerFixture()
        fixture.settings.segmentByteCount = 2000
        var process = try fixture.start()
        for number in 0..<60 {
            _ = try process.run(CreateTopics(topics: [.init(name: "t\(number)", partitionCount: 1)]))
            if number > 0 { _ = try process.run(DeleteTopics(topics: [.name("t\(number - 1)")])) }
            if number % 10 == 9 { #expect(process.controller.writeSnapshot()) }
        }
        process.settle()
        #expect(process.log.log.logStartOffset > .zero)
        #expect(process.controller.quorum.kraftVersion == 0)
        fixture.configuration.directoryID = Self.directory
        process = try fixture.restart()
        #expect(process.controller.quorum.kraftVersion == 1)
        #expect(process.controller.image.topics.count == 1)
    }
}
