import Base
import DMQClient
import SystemIO

/// `cub kafka-ready` and `ub kafka-ready` of Confluent's images: wait until enough brokers are online.
enum ReadinessTool {
    static let cub = KafkaTool(name: "cub", equivalent: equivalent, syntax: syntax, usageStatus: 2, body: run)
    static let ub = KafkaTool(name: "ub", equivalent: equivalent, syntax: syntax, body: run)

    private static let equivalent = "dmq cluster health"
    private static let usage = "kafka-ready BROKERS SECONDS -b HOST:PORT"
    private static let advice = "use -b HOST:PORT with the address of a broker"
    /// `--security-protocol` has no effect: it chooses among the listeners that ZooKeeper names.
    private static let syntax = ToolSyntax(
        subcommand: usage, values: ["bootstrap-servers", "config", "security-protocol"],
        aliases: ["bootstrap_broker_list": "bootstrap-servers"],
        refused: ["zookeeper_connect": advice, "zookeeper-connect": advice, "z": advice])
    private static let pollMilliseconds: Int64 = 100

    private static func run(_ arguments: ToolArguments) async throws {
        let words = arguments.words
        guard words.count == 3, words[0] == "kafka-ready" else {
            throw ToolError.usage("dmq serves only \(usage)")
        }
        let expected: Int32 = try words[1].integer(for: "BROKERS")
        let seconds: UInt32 = try words[2].integer(for: "SECONDS")
        let milliseconds = Int64(seconds) * 1_000
        let properties = try ToolProperties(arguments, file: "config")
        guard let servers = try arguments.text("bootstrap-servers") ?? properties["bootstrap.servers"] else {
            throw ToolError.usage(advice)
        }
        let clock = SystemClock()
        let deadline = clock.monotonicNanoseconds().adding(milliseconds: milliseconds)
        try await ToolConnection(servers: servers, properties).run { client in
            let admin = Admin(client).within(milliseconds: milliseconds)
            var finding = ""
            repeat {
                do throws(ClientError) {
                    let count = try await admin.describeCluster().brokers.count
                    if count >= expected { return }
                    finding = "Expected \(expected) brokers but found only \(count)."
                } catch {
                    // A failed login is repeated too: another container may be about to create the user.
                    if finding.isEmpty || !error.isRetriable { finding = ToolOutput.explanation(of: error) }
                }
                Pause().wait(nanoseconds: .nanoseconds(milliseconds: pollMilliseconds))
            } while clock.monotonicNanoseconds() < deadline
            throw ToolError.failed(finding)
        }
    }
}
