import Base
internal import CommandLineKit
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
        let rows = try await ClusterRows(client, command)
        // Users and permissions are confidential. SQLite gives its other files the same mode, and reports a
        // path that cannot be created.
        let files = PosixFileSystem()
        if (try? files.open(path, .createNew)) != nil { try? files.makePrivate(path) }
        let database = try SQLiteDatabase(path)
        try ExportSchema.check(database, path: path)
        // With a write-ahead log readers and the writer do not wait for each other.
        try database.run("PRAGMA journal_mode = WAL")
        try write(rows, to: database)
        let output = Output()
        try output.line(
            "\(path): \(TopicCommand.count(rows["topics"].count, "topic")), "
                + "\(TopicCommand.count(rows["groups"].count, "group")), "
                + TopicCommand.count(rows["brokers"].count, "broker"))
        try output.flush()
        if command.flag("watch") { try await watch(database) }
        // A single file is easier to copy. Not possible while others read it, and then not needed.
        _ = try? database.run("PRAGMA journal_mode = DELETE")
        return rows.missing.isEmpty
    }

    private func write(_ rows: ClusterRows, to database: SQLiteDatabase) throws {
        try ExportSchema.replace(database, with: rows)
        for (subject, reason) in rows.missing { Program.complain("\(subject): \(reason)") }
    }

    /// Updates the file until a signal. While the cluster cannot be reached the file stays as it is.
    private func watch(_ database: SQLiteDatabase) async throws {
        let pause = Pause()
        let stop = try StopRequest { pause.end() }
        defer { stop.end() }
        let milliseconds = max(100, command.duration("interval").wholeMilliseconds)
        while true {
            pause.wait(nanoseconds: .nanoseconds(milliseconds: milliseconds))
            if stop.isRequested { return }
            do {
                try write(try await ClusterRows(client, command), to: database)
            } catch let error as ClientError {
                Program.complain("the file is not current: \(error)")
            }
        }
    }
}
