import Base
import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import RaftController

@Suite("Directories that come from Kafka or go back to it")
struct ReturnToKafkaTests {
    private static let directory = DirectoryID(UniqueID(high: 4, low: 4))

    private func fixture() -> ControllerFixture {
        let fixture = ControllerFixture()
        fixture.configuration.initialFeatures = .kafka39
        return fixture
    }

    @Test("LeaderChange records have version 0, also when the quorum knows the disks of its voters")
    func leaderChanges() throws {
        let fixture = fixture()
        fixture.configuration.directoryID = Self.directory
        try fixture.start()
        let process = try fixture.restart()
        #expect(process.controller.kraftVersion == 1)
        var versions: [[UInt8]] = []
        try process.log.forEachBatch(from: .zero, below: process.controller.endOffset) { buffer, header in
            let batch = buffer.bytes(0..<header.byteCount)
            try MetadataBatch.forEach(in: batch, header: header, decompressor: Decompressor()) {
                (entry, _) throws(MetadataBatchError) in
                guard case .control(let record) = entry, case .leaderChange = record else { return }
                versions.append(Array(record.encodedValue().prefix(2)))
            }
        }
        #expect(versions == [[0, 0], [0, 0]])
        #expect(process.controller.beginPortableSnapshot() == nil)
    }

    @Test("a change of replicas names their directories", arguments: [[1, 2], [3, 2, 1]] as [[Int32]])
    func directories(_ replicas: [Int32]) throws {
        let fixture = try PartitionFixture()
        var context = decisionContext()
        let records = try AlterPartitionReassignments([.init(PartitionFixture.place, replicas: replicas)])
            .decide(fixture.image, &context).records
        guard case .partitionChange(let change) = try #require(records.last) else {
            throw FixtureError.noAnswer
        }
        #expect(change.replicas == replicas)
        #expect(change.directories == replicas.map(fixture.directory))
    }

    @Test("a snapshot is written at once behind a LeaderChange record of version 1")
    func oldLeaderChange() throws {
        let fixture = fixture()
        let first = try fixture.start()
        let epoch = first.controller.epoch
        first.controller.stop()
        let voters = [QuorumVoter(id: 1, directoryID: Self.directory)]
        let change = LeaderChange(leaderID: 1, voters: voters, grantingVoters: voters)
        _ = try first.log.append(
            MetadataBatch.encode(control: [.leaderChange(change)], timestamp: Timestamp(1)), epoch: epoch)
        first.settle()
        try expectOneSnapshot(fixture)
    }

    @Test("a snapshot is written at once behind a change of replicas without directories")
    func oldPartitionChange() throws {
        let fixture = fixture()
        let process = try fixture.start()
        let id = TopicID(UniqueID(high: 9, low: 9))
        try process.run(
            WriteRecords(records: [
                .topic(TopicRecord(name: "a", topicID: id)),
                .partition(
                    PartitionRecord(
                        partitionID: 0, topicID: id, replicas: [1, 2], inSyncReplicas: [1], leader: 1)),
                .partitionChange(PartitionChangeRecord(partitionID: 0, topicID: id, replicas: [1])),
            ]))
        try expectOneSnapshot(fixture)
    }

    private func expectOneSnapshot(_ fixture: ControllerFixture) throws {
        let process = try fixture.restart()
        #expect(process.controller.maintain())
        #expect(try process.log.snapshots.list().map(\.endOffset) == [process.controller.endOffset])
        #expect(!process.controller.maintain())
        #expect(try !fixture.restart().controller.maintain())
    }

    @Test("a directory formatted for Kafka 3.8 gets kraft.version 1 only with the metadata version of 3.9")
    func olderFormat() throws {
        let fixture = ControllerFixture()
        fixture.configuration.directoryID = Self.directory
        let fileSystem = fixture.disk.mount()
        try LogStore(
            LogStoreConfiguration(directoryPaths: ["/data"]), fileSystem: fileSystem,
            timeSource: fixture.clock, logger: .silent, newID: { UniqueID(high: 1, low: 1) }
        ).markCleanShutdown()
        try SnapshotFiles.fill(
            fileSystem.open("/data/bootstrap.checkpoint", .createOrOpen),
            MetadataImage().applying(BootstrapCheckpoint.records(["metadata.version": 20])), voters: nil,
            MetadataSnapshotID(endOffset: .zero, epoch: LeaderEpoch(0)), lastTimestamp: Timestamp(1),
            now: Timestamp(1))
        try fileSystem.syncDirectory("/data")
        let process = try fixture.start()
        process.controller.tick()
        #expect(process.controller.kraftVersion == 0)
        let raise = UpdateFeatures.Change("kraft.version", level: 1)
        #expect(throws: CommandRefusal.self) { try process.run(UpdateFeatures([raise])) }
        _ = try process.run(UpdateFeatures([raise, .init("metadata.version", level: 21)]))
        #expect(process.controller.kraftVersion == 1)
    }

    @Test("a cluster of Kafka's keeps kraft.version 0 until an operator raises it")
    func kraftVersion() throws {
        let fixture = fixture()
        // Without a directory ID the voters stay known by number, as in Kafka.
        try fixture.start().run(
            WriteRecords(records: [.registerController(RegisterControllerRecord(controllerID: 1))]))
        fixture.configuration.directoryID = Self.directory
        let process = try fixture.restart()
        process.controller.tick()
        #expect(process.controller.kraftVersion == 0)
        #expect(process.controller.image.features == ["metadata.version": 21])
        _ = try process.run(UpdateFeatures([.init("kraft.version", level: 1)], validateOnly: true))
        #expect(process.controller.kraftVersion == 0)
        _ = try process.run(UpdateFeatures([.init("kraft.version", level: 1)]))
        #expect(process.controller.kraftVersion == 1)
        #expect(process.controller.committedOffset == process.controller.endOffset)
        #expect(try fixture.restart().controller.kraftVersion == 1)
    }
}
