import Base
import DMQClient
import SystemIO
import WebClient

/// `cub` and `ub` of Confluent's images: wait until enough brokers are online, or a web service answers.
enum ReadinessTool {
    static let cub = KafkaTool(name: "cub", equivalent: equivalent, syntax: syntax, usageStatus: 2, body: run)
    static let ub = KafkaTool(name: "ub", equivalent: equivalent, syntax: syntax, body: run)

    private static let equivalent = "dmq cluster health"
    private static let usage =
        "kafka-ready BROKERS SECONDS -b HOST:PORT, or " + services.map(\.command).joined(separator: "|")
        + " HOST PORT SECONDS"
    private static let advice = "use -b HOST:PORT with the address of a broker"
    /// `--security-protocol` has no effect: it chooses among the listeners that ZooKeeper names.
    private static let syntax = ToolSyntax(
        subcommand: usage, flags: ["secure"], values: ["bootstrap-servers", "config", "security-protocol"],
        aliases: ["bootstrap_broker_list": "bootstrap-servers", "s": "security-protocol"],
        refused: ["zookeeper_connect": advice, "zookeeper-connect": advice, "z": advice])
    private static let pollMilliseconds: Int64 = 100

    /// For each command, the path that it requests, and a word that the answer must have.
    private static let services: [(command: String, path: String, word: String?)] = [
        ("sr-ready", "/config", "compatibilityLevel"), ("kr-ready", "/topics", nil),
        ("connect-ready", "/", "version"), ("ksql-server-ready", "/info", "Ksql"),
        ("control-center-ready", "/", "Control Center"),
    ]

    private static func run(_ arguments: ToolArguments) async throws {
        let words = arguments.words
        if words.count == 3, words[0] == "kafka-ready" { return try await waitForBrokers(arguments) }
        if words.count == 3, words[0] == "zk-ready" {
            return ToolOutput.warn("ZooKeeper is not awaited: dmq does not use it")
        }
        guard words.count == 4, let service = services.first(where: { $0.command == words[0] }) else {
            throw ToolError.usage("dmq serves only \(usage)")
        }
        let port: UInt16 = try words[2].integer(for: "PORT")
        let milliseconds = try Self.milliseconds(words[3])
        let url = "\(arguments.has("secure") ? "https" : "http")://\(words[1]):\(port)\(service.path)"
        var request = WebRequest(url: url)
        request.headers = []
        request.totalMilliseconds = min(request.totalMilliseconds, max(Int(milliseconds), 1_000))
        try await poll(milliseconds) {
            do throws(WebError) {
                let answer = try request.send()
                guard answer.status / 100 == 2 else { return "\(url) answers with status \(answer.status)" }
                let text = String(decoding: answer.body, as: UTF8.self)
                return service.word.flatMap { text.contains($0) ? nil : "the answer of \(url) lacks '\($0)'" }
            } catch {
                return error.description
            }
        }
    }

    private static func waitForBrokers(_ arguments: ToolArguments) async throws {
        let expected: Int32 = try arguments.words[1].integer(for: "BROKERS")
        let milliseconds = try Self.milliseconds(arguments.words[2])
        let properties = try ToolProperties(arguments, file: "config")
        guard let servers = try arguments.text("bootstrap-servers") ?? properties["bootstrap.servers"] else {
            throw ToolError.usage(advice)
        }
        try await ToolConnection(servers: servers, properties).run { client in
            let admin = Admin(client).within(milliseconds: milliseconds)
            var finding = ""
            try await poll(milliseconds) {
                do throws(ClientError) {
                    let count = try await admin.describeCluster().brokers.count
                    if count >= expected { return nil }
                    finding = "Expected \(expected) brokers but found only \(count)."
                } catch {
                    // A failed login is repeated too: another container may be about to create the user.
                    if finding.isEmpty || !error.isRetriable { finding = ToolOutput.explanation(of: error) }
                }
                return finding
            }
        }
    }

    private static func milliseconds(_ seconds: String) throws -> Int64 {
        Int64(try seconds.integer(for: "SECONDS") as UInt32) * 1_000
    }

    /// Repeats `obstacle` until it returns nil, and fails with its last result when the time is over.
    private static func poll(_ milliseconds: Int64, _ obstacle: () async -> String?) async throws {
        let clock = SystemClock()
        let deadline = clock.monotonicNanoseconds().adding(milliseconds: milliseconds)
        while let finding = await obstacle() {
            Pause().wait(nanoseconds: .nanoseconds(milliseconds: pollMilliseconds))
            if clock.monotonicNanoseconds() >= deadline { throw ToolError.failed(finding) }
        }
    }
}
