import Base
import CBaseline
import LogStorage
import SystemIO

/// An unpacked release of Apache Kafka, 3.3 or later, whose nodes a benchmark starts with its own scripts.
struct KafkaInstallation: Equatable {
    let path: String

    /// The JVM compiles for about this long.
    static let warmUp = Duration.seconds(45)
    private static let clusterID = "ZG1xLWJlbmNoLWthZmthMQ"

    var isComplete: Bool {
        ["storage", "server-start"].allSatisfy { (try? PosixFileSystem().attributes(of: script($0))) != nil }
    }

    private func script(_ name: String) -> String { "\(path)/bin/kafka-\(name).sh" }

    /// Formats the log directory of a node that is broker and controller.
    /// - Parameter node: counted from 0.
    /// - Returns: the command that runs it.
    func prepare(
        node: Int, port: Int32, controllerPorts: [Int32], dataPath: String, _ options: BrokerOptions,
        _ directory: WorkDirectory
    ) throws -> [String] {
        let voters = controllerPorts.enumerated().map { "\($0 + 1)@127.0.0.1:\($1)" }.joined(separator: ",")
        var settings = [
            "process.roles=broker,controller", "node.id=\(node + 1)", "controller.quorum.voters=\(voters)",
            "listeners=PLAINTEXT://127.0.0.1:\(port),CONTROLLER://127.0.0.1:\(controllerPorts[node])",
            "controller.listener.names=CONTROLLER", "log.dirs=\(dataPath)",
            "offsets.topic.replication.factor=\(min(3, controllerPorts.count))",
        ]
        if options.durability == .synced { settings.append("log.flush.interval.messages=1") }
        let file = "\(dataPath).properties"
        try directory.write((settings + options.settings).joined(separator: "\n"), to: file)
        let format = command("storage", ["format", "-t", Self.clusterID, "-c", file], dataPath)
        let status = dmq_child_wait(try TestedServer.start(format))
        guard status == 0 else { throw BenchmarkError.broker("\(script("storage")): status \(status)") }
        return command("server-start", [file], dataPath)
    }

    /// The scripts end with `exec`, so the child is the JVM. Nothing reads its output, and its log files go
    /// with the benchmark's directory. Without `KAFKA_JMX_OPTS` they would open a JMX port on all interfaces.
    private func command(_ name: String, _ arguments: [String], _ dataPath: String) -> [String] {
        let line = #"export LOG_DIR="$0" KAFKA_JMX_OPTS="${KAFKA_JMX_OPTS:- }"; exec "$@" >/dev/null"#
        return ["/bin/sh", "-c", line, "\(dataPath).logs", script(name)] + arguments
    }
}
