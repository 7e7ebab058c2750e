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

    /// Writes the settings of a node beside its log directory, and formats that.
    func format(_ dataPath: String, _ settings: [String], _ directory: WorkDirectory) throws {
        let file = "\(dataPath).properties"
        try directory.write((["log.dirs=\(dataPath)"] + settings).joined(separator: "\n"), to: file)
        try ChildProcess.run(command("storage", ["format", "-t", Self.clusterID, "-c", file], dataPath))
    }

    func serverCommand(_ dataPath: String) -> [String] {
        command("server-start", ["\(dataPath).properties"], dataPath)
    }

    /// The scripts end with `exec`, so the child is the JVM. Nothing reads its output, and its log files go
    /// with the benchmark's directory. Without `KAFKA_JMX_OPTS` they would open a JMX port on all interfaces.
    private func command(_ name: String, _ arguments: [String], _ dataPath: String) -> [String] {
        let line = #"export LOG_DIR="$0" KAFKA_JMX_OPTS="${KAFKA_JMX_OPTS:- }"; exec "$@" >/dev/null"#
        return ["/bin/sh", "-c", line, "\(dataPath).logs", script(name)] + arguments
    }
}
