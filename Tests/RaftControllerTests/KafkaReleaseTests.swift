import Base
import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import RaftController

/// What a release of Kafka accepts in a metadata log. From its `MetadataVersion`, `Features` (`Feature` since
/// 4.0) and the schemas of its records.
struct KafkaRelease: Sendable, CustomTestStringConvertible {
    let name: String
    let metadataVersions: ClosedRange<Int16>
    /// The highest level of a feature that a broker in production supports. It does not start when the
    /// cluster has a higher one.
    let features: [String: Int16]
    /// The highest version of each record type.
    let records: [UInt32: UInt32]

    var testDescription: String { name }

    private static let commonRecords: [UInt32: UInt32] = [
        0: 3, 1: 0, 2: 0, 3: 2, 4: 0, 5: 2, 7: 0, 8: 0, 9: 0, 10: 0, 11: 0, 12: 0, 14: 0, 15: 0, 17: 2,
        18: 0, 19: 0, 20: 0, 21: 0, 22: 0, 23: 0, 24: 0, 25: 0, 26: 0, 27: 0,
    ]
    /// Those that docs/reference/on-disk-format.md names.
    static let all = [
        KafkaRelease(
            name: "3.9", metadataVersions: 1...21, features: ["kraft.version": 1, "transaction.version": 0],
            records: commonRecords),
        KafkaRelease(
            name: "4.0", metadataVersions: 7...25,
            features: [
                "kraft.version": 1, "transaction.version": 2, "group.version": 1,
                "eligible.leader.replicas.version": 1,
            ],
            records: commonRecords.merging([28: 0]) { $1 }),
        KafkaRelease(
            name: "4.4", metadataVersions: 7...33,
            features: [
                "kraft.version": 1, "transaction.version": 2, "group.version": 1,
                "eligible.leader.replicas.version": 1, "share.version": 2, "streams.version": 1,
            ],
            records: commonRecords.merging([0: 4, 17: 3, 28: 0, 29: 0]) { $1 }),
    ]
}

@Suite("Metadata logs for Kafka")
struct KafkaReleaseTests {
    /// Type and version of each record in the log, and the level that each feature has got.
    private func contents(
        of process: ControllerFixture.Process
    ) throws -> (records: [(type: UInt32, version: UInt32)], features: [String: Int16]) {
        var records: [(type: UInt32, version: UInt32)] = []
        var features: [String: Int16] = [:]
        let decompressor = Decompressor()
        let log = process.log.log
        try process.log.forEachBatch(from: log.logStartOffset, below: log.logEndOffset) { buffer, header in
            if header.attributes.isControl { return }
            var cursor = try RecordCursor(
                buffer.bytes(0..<header.byteCount), header: header, decompressor: decompressor)
            while let record = try cursor.next() {
                guard let value = record.value else { throw MetadataRecordError.missingValue }
                var reader = ByteReader(value)
                _ = try reader.readUnsignedVarint()
                records.append((try reader.readUnsignedVarint(), try reader.readUnsignedVarint()))
                if case .featureLevel(let feature) = try MetadataRecord(decoding: record.value) {
                    features[feature.name] = feature.featureLevel
                }
            }
        }
        return (records, features)
    }

    @Test("The levels of Kafka 3 that have changed the metadata cannot be undone")
    func lossyDowngrades() {
        let lossy = (Int16(8)...21).filter {
            !MetadataVersion($0).isLossless(backTo: MetadataVersion($0 - 1))
        }
        #expect(lossy == [8, 11, 13, 14, 15, 17])
    }

    @Test("The log of a new cluster has nothing that Kafka does not accept", arguments: KafkaRelease.all)
    func standard(_ release: KafkaRelease) throws {
        let fixture = ControllerFixture()
        if release.name == "3.9" { fixture.configuration.initialFeatures = .kafka39 }
        if release.name == "4.0" { fixture.configuration.initialFeatures = .kafka40 }
        let process = try fixture.start()
        _ = try process.run(
            CreateTopics(topics: [.init(name: "a", partitionCount: 3), .init(name: "b", partitionCount: 1)]))
        _ = try process.run(AlterConfigurations([.init(.topic("a"), ["retention.ms": "1000"])]))
        let quota = ClientQuotaEntity([.init(type: "client-id", name: "c")])
        _ = try process.run(AlterClientQuotas([.init(quota, ["producer_byte_rate": 5])]))
        _ = try process.run(FenceBroker(brokerID: 1))
        let found = try contents(of: process)
        #expect(Set(found.records.map(\.type)).isSuperset(of: [0, 2, 3, 4, 12, 14]))
        for record in found.records {
            let highest = try #require(release.records[record.type], "record type \(record.type)")
            #expect(record.version <= highest, "record type \(record.type)")
        }
        for (name, level) in found.features {
            if name == MetadataVersion.featureName {
                #expect(release.metadataVersions.contains(level))
            } else {
                #expect(level <= release.features[name] ?? 0, "\(name)")
            }
        }
    }

    @Test("A new cluster has eligible leader replicas and transaction.version 2")
    func initialLevels() throws {
        let image = try ControllerFixture().start().controller.image
        #expect(image.tracksEligibleLeaders && image.level(of: .transactionVersion) == 2)
    }

    @Test("A cluster keeps the levels that it was formatted with, at the first start and at later ones")
    func formatted() throws {
        let fixture = ControllerFixture()
        let fileSystem = fixture.disk.mount()
        try LogStore(
            LogStoreConfiguration(directoryPaths: ["/data"]), fileSystem: fileSystem,
            timeSource: fixture.clock, logger: .silent, newID: { UniqueID(high: 1, low: 1) }
        ).markCleanShutdown()
        try BootstrapCheckpoint.write([], features: .kafka39, in: "/data", fileSystem, now: Timestamp(1))
        #expect(try fixture.start().controller.image.features == ["metadata.version": 21])
        var generator = SeededGenerator(seed: 1)
        fixture.crash(&generator)
        fixture.configuration.initialFeatures = .kafka40
        #expect(try fixture.start().controller.image.features == ["metadata.version": 21])
    }

    @Test("A feature is not turned on before the metadata version that it depends on")
    func dependencies() throws {
        let fixture = ControllerFixture()
        fixture.configuration.initialFeatures = .kafka39
        let process = try fixture.start()
        let feature = ClusterFeature.eligibleLeaderReplicasVersion.rawValue
        let refusal = #expect(throws: CommandRefusal.self) {
            try process.run(UpdateFeatures([.init(feature, level: 1)]))
        }
        #expect(refusal?.code == .invalidUpdateVersion)
        _ = try process.run(
            UpdateFeatures([.init(feature, level: 1), .init(MetadataVersion.featureName, level: 23)]))
        #expect(process.controller.image.level(of: .eligibleLeaderReplicasVersion) == 1)
    }
}
