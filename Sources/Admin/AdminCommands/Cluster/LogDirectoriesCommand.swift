internal import AdminViews
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO
internal import TextFormats

/// `dmq log-dirs`: the log directories of brokers with their sizes.
enum LogDirectoriesCommand {
    static let command = Subcommand(description: description) { command in
        try await ClientOptions.withClient(command) { client in
            let broker = command.integerIfGiven("broker").map { Int32(clamping: $0) }
            let answers = try await Admin(client, command).describeLogDirectories(broker: broker)
            let directories = answers.found
            let output = Output()
            for directory in directories {
                if command.flag("json") {
                    try json(directory, output)
                } else {
                    try text(directory, isDetailed: command.flag("partitions"), output)
                }
            }
            try output.flush()
            for (broker, error) in answers.failures {
                Terminal.complain("the directories of broker \(broker) are not listed: \(error.fact)")
            }
            return answers.failures.isEmpty && directories.allSatisfy { $0.fault == nil } ? 0 : 1
        }
    }

    private static let description = CommandDescription(
        name: "log-dirs", summary: "Shows the log directories of brokers.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption(
                "broker", .integer(0...Int(Int32.max)), placeholder: "ID", summary: "only this broker"),
            CommandOption(
                "partitions", short: "p", .flag, summary: "include the replicas with their sizes"),
        ], examples: [CommandExample("dmq log-dirs --partitions", "every replica with its size")],
        notes: ["dmq broker move-logs moves replicas to another directory."])

    private static func json(_ directory: LogDirectoryDescription, _ output: Output) throws {
        try output.json { json in
            json.field("broker", directory.broker)
            json.field("path", directory.path)
            json.field("error", directory.fault)
            json.field("trouble", directory.trouble.map { "\($0)" })
            json.field("totalByteCount", directory.totalByteCount)
            json.field("usableByteCount", directory.usableByteCount)
            if let load = directory.load {
                json.field("bytesPerSecond", load.bytesPerSecond)
                json.field("requestsPerSecond", load.requestsPerSecond)
                json.field("atByteLimit", load.isAtByteLimit)
                json.field("atRequestLimit", load.isAtRequestLimit)
                json.field("journal", load.journalPlace.map { "\($0)" })
            }
            json.objects("partitions", directory.replicas) { replica, json in
                json.field("topic", replica.partition.topic)
                json.field("partition", replica.partition.partition)
                json.field("byteCount", replica.byteCount)
                json.field("offsetLag", replica.offsetLag)
                json.field("future", replica.isFuture)
            }
        }
    }

    private static func text(_ trouble: LogDirectoryDescription.Trouble) -> String {
        switch trouble {
        case .slow: "slow: check or replace the disk"
        case .hanging: "hanging: check or replace the disk"
        case .full: "full: free some space"
        }
    }

    private static func text(_ place: LogDirectoryDescription.JournalPlace) -> String? {
        switch place {
        case .inside: nil
        case .insideAtLimit: "a second volume for its journal would help: set dmq.journal.dir"
        case .apart: "journal on its own volume"
        case .apartAtLimit: "journal on its own volume, which is at its limit"
        case .unusable: "the volume of its journal cannot be used: see dmq cluster health"
        }
    }

    private static func reachedLimits(_ load: LogDirectoryDescription.Load) -> [String] {
        var limits: [String] = []
        if load.isAtByteLimit { limits.append("bytes (\(ByteCountText.format(load.bytesPerSecond))/s)") }
        if load.isAtRequestLimit { limits.append("requests (\(load.requestsPerSecond)/s)") }
        return limits
    }

    private static func text(
        _ directory: LogDirectoryDescription, isDetailed: Bool, _ output: Output
    ) throws {
        let total = directory.replicas.reduce(0) { $0 + $1.byteCount }
        var line = "broker \(directory.broker)  \(directory.path)  "
        if let fault = directory.fault {
            line += "out of use: \(fault)"
        } else {
            line +=
                "\(ByteCountText.format(total)), \(counted(directory.replicas.count, "partition"))"
            if let usable = directory.usableByteCount { line += ", \(ByteCountText.format(usable)) free" }
            if let trouble = directory.trouble { line += ", \(text(trouble))" }
            if let limits = directory.load.map(reachedLimits), !limits.isEmpty {
                line += ", at the disk's limit of \(limits.joined(separator: " and "))"
            }
            if let journal = directory.load?.journalPlace.flatMap(text) { line += "; \(journal)" }
        }
        try output.line(line)
        if !isDetailed { return }
        var table = TextTable(columns: [("partition", .left), ("size", .right), ("lag", .right), ("", .left)])
        for replica in directory.replicas {
            table.append([
                "\(replica.partition)", ByteCountText.format(replica.byteCount), "\(replica.offsetLag)",
                replica.isFuture ? "being moved here" : "",
            ])
        }
        try output.write(Array(table.shown.utf8))
    }
}
