import Base
import SystemIO

/// One of Kafka's command-line tools, served by dmq's client. Its standard output and exit status are those
/// of the original, because scripts depend on them: docs/reference/kafka-tools.md.
public struct KafkaTool: Sendable {
    let name: String
    /// The command of dmq that does the same work.
    let equivalent: String
    let syntax: ToolSyntax
    /// The exit status for a wrong command line.
    var usageStatus: Int32 = 1
    /// Prints an error of `body`, and returns the exit status.
    var report: @Sendable (any Error) -> Int32 = { error in
        ToolOutput.log(error)
        return 1
    }
    let body: @Sendable (ToolArguments) async throws -> Void

    private static let served = [
        TopicsTool.tool, ConsoleProducerTool.tool, ConsoleConsumerTool.tool, APIVersionsTool.tool,
        ClusterTool.tool, QuorumTool.tool, OffsetsTool.tool, ReadinessTool.cub, ReadinessTool.ub,
        ConsumerGroupsTool.tool, ConfigsTool.tool, AclsTool.tool,
    ]

    /// What replaces the tools that are not served.
    private static let replacements = [
        "kafka-reassign-partitions": "dmq cluster balance, dmq broker drain or dmq topic alter",
        "kafka-producer-perf-test": "dmq-bench produce", "kafka-consumer-perf-test": "dmq-bench consume",
        "kafka-log-dirs": "dmq log-dirs", "kafka-delete-records": "dmq topic trim",
        "kafka-leader-election": "dmq topic elect-leaders", "kafka-dump-log": "dmq-dump-log",
        "kafka-transactions": "dmq transactions", "kafka-features": "dmq cluster features",
        "kafka-delegation-tokens": "dmq token",
    ]

    /// Runs the tool that the program's name or its first argument names, with or without `.sh`.
    /// - Returns: the exit status; nil if the command line names no tool.
    public static func run(commandLine: [String]) async -> Int32? {
        for (index, word) in commandLine.prefix(2).enumerated() {
            let file = word.split(separator: "/").last ?? ""
            let name = String(file.hasSuffix(".sh") ? file.dropLast(3) : file)
            if let tool = served.first(where: { $0.name == name }) {
                return await tool.run(Array(commandLine[(index + 1)...]))
            }
            if let replacement = replacements[name] {
                ToolOutput.warn("\(name): dmq does not serve this tool; use \(replacement)")
                return 1
            }
        }
        return nil
    }

    private func run(_ words: [String]) async -> Int32 {
        do {
            let arguments = try ToolArguments(words, syntax)
            if words.isEmpty || arguments.has("help") { return try printHelp(isRequested: !words.isEmpty) }
            if arguments.has("version") {
                try ToolOutput.line("\(Release.version) (dmq)")
            } else {
                try await body(arguments)
            }
            return 0
        } catch ToolError.usage(let message) {
            ToolOutput.warn("\(name): \(message)")
            ToolOutput.warn("\(name) --help lists what dmq serves; dmq's own command is \(equivalent)")
            return usageStatus
        } catch ToolError.stopped(let signal) {
            return signal == "SIGINT" ? 130 : 143
        } catch let error as IOError where error.errno == .brokenPipe {
            // The reader of the output has closed it, as `grep -q` does.
            return 0
        } catch {
            return report(error)
        }
    }

    /// Kafka's tools without subcommands treat even `--help` as wrong usage.
    private func printHelp(isRequested: Bool) throws -> Int32 {
        let lines = ["\(name), served by dmq. dmq's own command is \(equivalent).", ""] + syntax.helpLines
        guard isRequested, syntax.subcommand != nil else {
            lines.forEach(ToolOutput.warn)
            return 1
        }
        try ToolOutput.lines(lines)
        return 0
    }
}
