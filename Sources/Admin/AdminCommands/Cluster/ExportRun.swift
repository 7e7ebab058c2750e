import Base
internal import ClusterExport
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO

/// `dmq cluster export`: writes the metadata of a cluster into a database file of SQLite.
struct ExportRun {
    static let description = CommandDescription(
        name: "export",
        summary: "Writes topics, groups, settings, users and permissions into an SQLite database.",
        options: [
            CommandOption("watch", .flag, summary: "keep the file current until Ctrl-C"),
            CommandOption("interval", .duration, default: "5s", summary: "time between updates with --watch"),
        ],
        arguments: CommandArguments("FILE", count: 1...1, "the database; an earlier export is replaced"),
        examples: [
            CommandExample("dmq cluster export cluster.sqlite", "writes the file once"),
            CommandExample(
                "sqlite3 cluster.sqlite 'SELECT * FROM group_lag ORDER BY lag DESC'",
                "asks it, here for the groups that are behind"),
            CommandExample(
                "dmq cluster export cluster.sqlite --watch",
                "updates it every 5 seconds, also while others read it"),
        ],
        notes: [
            "The table missing lists what could not be read. The exit status is 1 if it has rows. "
                + "Secrets are not exported."
        ])

    private let command: ParsedCommand
    private let client: Client
    private let path: String

    init(_ command: ParsedCommand, _ client: Client) {
        self.command = command
        self.client = client
        path = command.arguments[0]
    }

    /// - Returns: whether everything could be read.
    func run() async throws -> Bool {
        let rows = try await ClusterRows(client)
        let file = try ExportFile(path)
        try write(rows, to: file)
        let output = Output()
        try output.line(
            "\(path): \(counted(rows.rowCount(of: "topics"), "topic")), "
                + "\(counted(rows.rowCount(of: "groups"), "group")), "
                + counted(rows.rowCount(of: "brokers"), "broker"))
        try output.flush()
        if command.flag("watch") { try await watch(file) }
        file.finish()
        return rows.missing.isEmpty
    }

    private func write(_ rows: ClusterRows, to file: ExportFile) throws {
        try file.replace(with: rows)
        for (subject, reason) in rows.missing { Terminal.complain("\(subject): \(reason)") }
    }

    /// Updates the file until a signal. While the cluster cannot be reached the file stays as it is.
    private func watch(_ file: ExportFile) async throws {
        let pause = Pause()
        let stop = try StopRequest { pause.end() }
        defer { stop.end() }
        let milliseconds = max(100, command.duration("interval").wholeMilliseconds)
        while true {
            pause.wait(nanoseconds: .nanoseconds(milliseconds: milliseconds))
            if stop.isRequested { return }
            do {
                try write(try await ClusterRows(client), to: file)
            } catch let error as ClientError {
                Terminal.complain("the file is not current: \(error)")
            }
        }
    }
}
