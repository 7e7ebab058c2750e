import Base
internal import CommandLineKit

/// A load for a benchmark that starts its own brokers, described by the arguments of a command.
package struct BenchmarkLoad: Sendable {
    package static let leastRecordByteCount = TrafficOptions.leastRecordByteCount

    private var setup: LoadSetup

    /// - Parameter arguments: options of the command of this kind, without `--help`.
    package init(_ kind: TrafficKind, arguments: [String]) throws {
        setup = try TrafficOptions(kind, Self.parse(arguments, TrafficCommand.description(kind))).setup
    }

    /// - Parameter arguments: those of `dmq-bench run`, without `--help`.
    package init(workload arguments: [String]) throws {
        setup = try WorkloadCommand.run.setup(Self.parse(arguments, WorkloadCommand.run.description))
        if setup.workload.findsRate {
            throw LoadError.input("the workload has no rate; give it --rate or --pace unlimited")
        }
    }

    package var name: String { setup.workload.name }
    package var partitionCount: Int { setup.workload.partitionCount }

    package var rate: Int? {
        get { setup.workload.rate }
        set { setup.workload.rate = newValue }
    }

    package var durationNanoseconds: UInt64 {
        get { setup.workload.durationNanoseconds }
        set { setup.workload.durationNanoseconds = newValue }
    }

    package var warmUpNanoseconds: UInt64 {
        get { setup.workload.warmUpNanoseconds }
        set { setup.workload.warmUpNanoseconds = newValue }
    }

    package func makeRun() throws -> LoadRun { try LoadRun(setup) }

    private static func parse(_ arguments: [String], _ command: CommandDescription) throws -> ParsedCommand {
        // With a file, the credentials of DMQ_CONFIG stay away from a benchmark's brokers.
        let all = arguments + ["--no-progress", "--config", "/dev/null"]
        guard case .run(let command) = try CommandLineParser(command).parse(all) else {
            invariantFailed("a benchmark asked for help")
        }
        return command
    }
}
