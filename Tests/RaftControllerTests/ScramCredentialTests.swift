import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import Testing

@testable import RaftController

@Suite("SCRAM credentials")
struct ScramCredentialTests {
    private static func credential(
        _ name: String, mechanism: Int8 = 1, iterations: Int32 = 4096
    ) -> UserScramCredentialRecord {
        UserScramCredentialRecord(
            name: name, mechanism: mechanism, salt: [1], storedKey: [2], serverKey: [3],
            iterations: iterations)
    }

    @Test("users are changed one by one, with the errors that Kafka returns")
    func alter() throws {
        var image = MetadataImage()
        func alter(
            remove: [(String, Int8)] = [], set: [UserScramCredentialRecord] = []
        ) throws -> [String: ErrorCode?] {
            let command = AlterScramCredentials(
                deletions: remove.map { .init(name: $0.0, mechanism: $0.1) }, upsertions: set)
            return Dictionary(
                try image.run(command).map { ($0.user, $0.refusal?.code) }, uniquingKeysWith: { $1 })
        }
        #expect(
            try alter(set: [Self.credential("a"), Self.credential("b", mechanism: 2)]) == [
                "a": nil, "b": nil,
            ])
        #expect(
            try alter(
                remove: [("a", 1), ("b", 1), ("c", 1)],
                set: [
                    Self.credential("", iterations: 4096), Self.credential("d", mechanism: 3),
                    Self.credential("e", iterations: 4095), Self.credential("f", iterations: 16385),
                    Self.credential("g"), Self.credential("g", mechanism: 2),
                ]) == [
                    "a": nil, "b": .resourceNotFound, "c": .resourceNotFound, "": .unacceptableCredential,
                    "d": .unsupportedSaslMechanism, "e": .unacceptableCredential,
                    "f": .unacceptableCredential, "g": .duplicateResource,
                ])
        #expect(image.credentials.userNames == ["b"])
        try image.apply(.featureLevel(FeatureLevelRecord(name: "metadata.version", featureLevel: 10)))
        #expect(try alter(set: [Self.credential("a")]) == ["a": .unsupportedVersion])
    }

    @Test("users that were given when the directory was formatted are in the first metadata")
    func bootstrap() throws {
        let fixture = ControllerFixture()
        let fileSystem = fixture.disk.mount()
        let store = try LogStore(
            LogStoreConfiguration(directoryPaths: ["/data"]), fileSystem: fileSystem,
            timeSource: fixture.clock, logger: fixture.sink.logger()
        ) { UniqueID(high: 1, low: 1) }
        store.markCleanShutdown()
        try BootstrapCheckpoint.write([Self.credential("node")], in: "/data", fileSystem, now: Timestamp(1))
        let process = try fixture.start()
        #expect(process.controller.image.credentials.userNames == ["node"])
        #expect(process.controller.image.features == InitialFeatures.kafka42.levels)
    }
}
