import CBaseline
internal import CommandLineKit

/// Runs the program.
///
/// Suites block their thread. On the main actor that takes no thread from the tasks of their clients.
/// - Returns: its exit status.
@MainActor package func runBenchProgram(_ arguments: [String]) async -> Int32 {
    do {
        if let name = arguments.first, let tool = BenchTool(rawValue: name) {
            return try await run(tool, Array(arguments.dropFirst()))
        }
        switch try CommandLineParser(BenchCommand.description).parse(arguments) {
        case .help(let text):
            print(text, terminator: "")
            return 0
        case .run(let command):
            switch BenchCommand.Action(command, depth: 0) {
            case .storage: return try StorageCommand.run(command)
            case .broker: return try BrokerCommand.run(command)
            }
        }
    } catch let error as CommandLineError {
        dmq_show("dmq-bench: \(error)\n")
        return CommandLineError.exitStatus
    } catch {
        dmq_show("dmq-bench: \(error)\n")
        if case BenchmarkError.wrongOptions = error { return CommandLineError.exitStatus }
        return 1
    }
}

/// The commands that parse their own command line, and have a `--help` of their own.
enum BenchTool: String {
    case produce, consume, mixed, topics, client, acl, tls, metadata, planner, queue, scale, volume
    case endToEnd = "end-to-end"
}

func run(_ tool: BenchTool, _ arguments: [String]) async throws -> Int32 {
    switch tool {
    case .produce: try await TrafficCommand.run(.produce, arguments)
    case .consume: try await TrafficCommand.run(.consume, arguments)
    case .endToEnd: try await TrafficCommand.run(.endToEnd, arguments)
    case .mixed: try await TrafficCommand.run(.mixed, arguments)
    case .topics: try await TopicsCommand.run(arguments)
    case .client: try await ClientCommand.run(arguments)
    case .queue: try await QueueCommand.run(arguments)
    case .volume: try VolumeCommand.run(arguments)
    case .acl: try runTool(AclCommand.description, arguments) { AclCommand($0).run() }
    case .tls: try await TLSCommand.run(arguments)
    case .metadata: try runTool(MetadataCommand.description, arguments) { try MetadataCommand($0).run() }
    case .scale: try runTool(ScaleCommand.description, arguments) { try ScaleCommand($0).run() }
    case .planner: try runTool(PlannerCommand.description, arguments) { PlannerCommand($0).run() }
    }
}

/// Parses the command line of a tool, and runs the tool or prints its help.
func runTool(
    _ description: CommandDescription, _ arguments: [String], _ run: (ParsedCommand) throws -> Void
) throws -> Int32 {
    switch try CommandLineParser(description).parse(arguments) {
    case .help(let text): print(text, terminator: "")
    case .run(let command): try run(command)
    }
    return 0
}
