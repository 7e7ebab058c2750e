internal import CommandLineKit
import LogStorage
import RecordFormat
import SystemIO

/// What `dmq-bench storage` understands.
enum StorageCommand {
    enum Action: String, CommandAction {
        case append, recover, endure, check, library
        case libraryEndure = "library-endure"
        case all
    }

    static let description = CommandDescription(
        name: "storage", summary: "Measures the storage engine.", options: options,
        subcommands: [
            CommandDescription(name: "append", summary: "Appends batches to logs."),
            CommandDescription(
                name: "recover", summary: "Recovers a log after a crash, reading and checking all of it."),
            CommandDescription(
                name: "endure",
                summary: "Crash test: appends numbered records and prints how many are synced."),
            CommandDescription(
                name: "check", summary: "Verifies the log that endure left in --directory."),
            CommandDescription(name: "library", summary: "Appends through the library DMQLog."),
            CommandDescription(
                name: "library-endure",
                summary: "Crash test of DMQLog: verifies the log in --directory, and appends to it."),
            CommandDescription(
                name: "all", summary: "Runs the storage benchmarks and compares them with their targets."),
        ])

    /// - Returns: the program's exit status.
    static func run(_ command: ParsedCommand) throws -> Int32 {
        var options = StorageOptions(command)
        if let fault = options.fault { throw BenchmarkError.wrongOptions(fault) }
        let action = Action(command)
        // A lone task would mostly measure the way to the log's thread and back.
        if action == .library { options.appenderCount = command.integerIfGiven("appenders") ?? 64 }
        switch action {
        case .endure: try EndureCommand(options).endure()
        case .check: return try EndureCommand(options).check() ? 0 : 1
        case .libraryEndure: try LibraryEndurance.run(options)
        case .append, .recover, .library, .all:
            try Suite.run(StorageSuite(options).benchmarks(action), options.suite)
        }
        return 0
    }

    private static let options =
        [
            CommandOption(
                "batch-bytes", .byteCount, default: "64KiB", summary: "size of a batch before compression"),
            CommandOption("record-bytes", .byteCount, default: "1KiB", summary: "size of a record"),
            CommandOption(
                "codec", .choice(CompressionCodec.allCases.map { "\($0)" }), default: "none",
                summary: "compression of the batches"),
            CommandOption(
                "partitions", .integer(1...256), default: "1",
                summary: "number of logs, appended to round-robin"),
            CommandOption(
                "appenders", .integer(1...1024),
                summary: "concurrent appends over all partitions [1, or 64 if synced or library]"),
            CommandOption(
                "durability", .choice(AckDurability.allCases.map(\.rawValue)), default: "page-cache",
                summary: "whether an append waits for the sync or only for the write"),
            CommandOption(
                "back-end", .choice(AppendQueueChoice.allCases.map(\.rawValue)), default: "auto",
                summary: "kernel interface of the append queue"),
            CommandOption("total-bytes", .byteCount, default: "1GiB", summary: "bytes per run"),
            CommandOption("segment-bytes", .byteCount, default: "1GiB", summary: "size of a segment"),
        ] + SuiteOptions.commandOptions
}
