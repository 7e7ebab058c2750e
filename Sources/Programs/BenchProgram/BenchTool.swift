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
    switch action {
    case .run: return try await WorkloadCommand.run.run(arguments)
    case .limit: return try await WorkloadCommand.limit.run(arguments)
    case .produce: return try await TrafficCommand.run(.produce, arguments)
    case .consume: return try await TrafficCommand.run(.consume, arguments)
    case .endToEnd: return try await TrafficCommand.run(.endToEnd, arguments)
    case .mixed: return try await TrafficCommand.run(.mixed, arguments)
    default: break
    }
    switch try CommandLineParser(action.description).parse(arguments) {
    case .help(let text):
        print(text, terminator: "")
        return 0
    case .run(let command): return try await runTool(action, command)
    }
}

private func runTool(_ action: BenchCommand.Action, _ command: ParsedCommand) async throws -> Int32 {
    switch action {
    case .report: try ReportCommand.run(command)
    case .workloads: try WorkloadsCommand.run(command)
    case .client: try await ClientCommand.run(command)
    case .queue: try await QueueCommand.run(command)
    case .volume: return VolumeCommand.run(command)
    case .acl: AclCommand(command).run()
    case .tls: try await TLSCommand(command).run()
    case .metadata: try MetadataCommand(command).run()
    case .scale: try ScaleCommand(command).run()
    case .planner: PlannerCommand(command).run()
    case .run, .limit, .produce, .consume, .endToEnd, .mixed, .storage, .broker:
        invariantFailed("\(action) parses its command line elsewhere")
    }
    return 0
}
