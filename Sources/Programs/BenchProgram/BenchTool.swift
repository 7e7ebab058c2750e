import Base
import CBaseline
internal import CommandLineKit
import LoadGenerator

/// Runs the program.
///
/// Suites block their thread. On the main actor that takes no thread from the tasks of their clients.
/// - Returns: its exit status.
@MainActor package func runBenchProgram(_ arguments: [String]) async -> Int32 {
    do {
        if let action = arguments.first.flatMap(BenchCommand.Action.init), action.isSeparate {
            return try await runSeparate(action, Array(arguments.dropFirst()))
        }
        switch try CommandLineParser(BenchCommand.description).parse(arguments) {
        case .help(let text):
            print(text, terminator: "")
            return 0
        case .run(let command):
            switch BenchCommand.Action(command, depth: 0) {
            case .storage: return try StorageCommand.run(command)
            case .broker: return try BrokerCommand.run(command)
            case let action: return try await runSeparate(action, [])
            }
        }
    } catch {
        dmq_show("dmq-bench: \(escapingControls("\(error)"))\n")
        switch error {
        case is CommandLineError, BenchmarkError.wrongOptions, LoadError.input:
            return CommandLineError.exitStatus
        default: return 1
        }
    }
}

private func runSeparate(_ action: BenchCommand.Action, _ arguments: [String]) async throws -> Int32 {
    let description = action.description
    return switch action {
    case .run: try await WorkloadCommand.run.run(arguments)
    case .limit: try await WorkloadCommand.limit.run(arguments)
    case .report: try runTool(description, arguments, ReportCommand.run)
    case .workloads: try runTool(description, arguments, WorkloadsCommand.run)
    case .produce: try await TrafficCommand.run(.produce, arguments)
    case .consume: try await TrafficCommand.run(.consume, arguments)
    case .endToEnd: try await TrafficCommand.run(.endToEnd, arguments)
    case .mixed: try await TrafficCommand.run(.mixed, arguments)
    case .topics: try await TopicsCommand.run(arguments)
    case .client: try await ClientCommand.run(arguments)
    case .queue: try await QueueCommand.run(arguments)
    case .volume: try VolumeCommand.run(arguments)
    case .acl: try runTool(description, arguments) { AclCommand($0).run() }
    case .tls: try await TLSCommand.run(arguments)
    case .metadata: try runTool(description, arguments) { try MetadataCommand($0).run() }
    case .scale: try runTool(description, arguments) { try ScaleCommand($0).run() }
    case .planner: try runTool(description, arguments) { PlannerCommand($0).run() }
    case .storage, .broker: invariantFailed("\(action) has no command line of its own")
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
