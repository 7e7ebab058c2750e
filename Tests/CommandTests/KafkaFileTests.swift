import Foundation
import SimulationKit
import Testing

/// Tests with the `server.properties` of Kafka 4.1, without its comments. Users migrating from Kafka try this
/// file first.
@Suite("Kafka's own server.properties")
struct KafkaFileTests {
    private static let settings = [
        "process.roles=broker,controller", "node.id=1",
        "controller.quorum.bootstrap.servers=localhost:CONTROLLER",
        "listeners=PLAINTEXT://:BROKER,CONTROLLER://:CONTROLLER", "inter.broker.listener.name=PLAINTEXT",
        "advertised.listeners=PLAINTEXT://localhost:BROKER,CONTROLLER://localhost:CONTROLLER",
        "controller.listener.names=CONTROLLER",
        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,"
            + "SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
        "num.network.threads=3", "num.io.threads=8", "socket.send.buffer.bytes=102400",
        "socket.receive.buffer.bytes=102400", "socket.request.max.bytes=104857600", "log.dirs=DATA",
        "num.partitions=1", "num.recovery.threads.per.data.dir=1", "offsets.topic.replication.factor=1",
        "share.coordinator.state.topic.replication.factor=1",
        "share.coordinator.state.topic.min.isr=1", "transaction.state.log.replication.factor=1",
        "transaction.state.log.min.isr=1", "log.retention.hours=168", "log.segment.bytes=1073741824",
        "log.retention.check.interval.ms=300000",
    ]

    @Test("starts a broker that serves")
    func starts() throws {
        let directory = TemporaryDirectory()
        let (broker, controller) = (try Ports.reserve(), try Ports.reserve())
        let text = Self.settings.joined(separator: "\n")
            .replacingOccurrences(of: "BROKER", with: "\(broker)")
            .replacingOccurrences(of: "localhost:CONTROLLER", with: "localhost:\(controller)")
            .replacingOccurrences(of: "//:CONTROLLER", with: "//:\(controller)")
            .replacingOccurrences(of: "DATA", with: directory / "data")
        try text.write(toFile: directory / "server.properties", atomically: true, encoding: .utf8)
        let server = Programs.process(
            Programs.built("dmq"), ["server", "--config", directory / "server.properties"])
        server.standardOutput = FileHandle.nullDevice
        let log = URL(fileURLWithPath: directory / "log")
        try Data().write(to: log)
        server.standardError = try FileHandle(forWritingTo: log)
        try server.run()
        defer {
            kill(-server.processIdentifier, SIGKILL)
            server.waitUntilExit()
        }
        var found: Finished?
        for _ in Attempts() {
            if found?.status == 0 { break }
            found = try Programs.run(
                Programs.built("dmq"),
                ["produce", "greetings", "-b", "localhost:\(broker)", "--timeout", "2s"],
                input: Data("hello\n".utf8))
        }
        let said = try String(contentsOf: log, encoding: .utf8)
        #expect(found?.status == 0, "\(found?.errors ?? "")\n\(said)")
    }
}
