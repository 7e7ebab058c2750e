import Foundation
import SimulationKit
import Testing

/// `dmq cluster export`, asked with the sqlite3 program.
@Suite("dmq cluster export")
struct ExportCommandTests {
    /// A group ID that would change the database if it were a part of a statement.
    private static let group = "it's'); DROP TABLE topics; --"

    private let folder = TemporaryDirectory()
    private var file: String { folder / "cluster.sqlite" }

    /// A broker with five records, of which a group has read three.
    private func broker() throws -> BrokerProcess {
        let broker = try BrokerProcess(["num.partitions=2", "group.initial.rebalance.delay.ms=0"])
        try broker.dmq("produce", "events", "-p", "0", input: "1\n2\n3\n4\n5\n")
        let reset = try broker.dmq(
            "group", "reset-offsets", Self.group, "--to-offset", "3", "-t", "events:0", "--execute")
        #expect(reset.status == 0, "\(reset.errors)")
        try broker.dmq("config", "set", "--topic", "events", "retention.ms=7d")
        try broker.dmq("quota", "set", "--client-defaults", "producer_byte_rate=1000")
        return broker
    }

    private func query(_ sql: String) throws -> [String] {
        let done = try Programs.run(
            URL(fileURLWithPath: "/usr/bin/sqlite3"), ["-cmd", ".timeout 5000", file, sql])
        try #require(done.status == 0, "\(sql): \(done.errors)")
        return done.lines
    }

    @Test("topics, groups, settings and quotas become rows, also with names that look like SQL")
    func export() throws {
        let broker = try broker()
        let done = try broker.dmq("cluster", "export", file)
        #expect(done.status == 0 && done.text.hasSuffix("2 topics, 1 group, 1 broker\n"), "\(done)")
        #expect(
            try query(
                "SELECT partition, leader, start_offset, end_offset FROM partitions WHERE topic = 'events'")
                == ["0|1|0|5", "1|1|0|0"])
        #expect(try query("SELECT * FROM group_lag") == ["\(Self.group)|events|2|1"])
        #expect(try query("SELECT * FROM under_replicated_partitions").isEmpty)
        #expect(
            try query("SELECT name, value FROM settings WHERE resource = 'events' AND NOT is_default")
                == ["retention.ms|604800000"])
        #expect(
            try query("SELECT client_id, name, value FROM quotas") == ["<default>|producer_byte_rate|1000.0"])
        #expect(try query("SELECT * FROM missing").isEmpty)
        // A second export replaces the first one.
        try broker.dmq("topic", "delete", "events")
        #expect(try broker.dmq("cluster", "export", file).status == 0)
        #expect(try query("SELECT topic FROM topics") == ["__consumer_offsets"])
    }

    @Test("the queries of the documentation work")
    func documentation() throws {
        let broker = try broker()
        try broker.dmq("cluster", "export", file)
        let page = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
            .deletingLastPathComponent().appendingPathComponent("docs/reference/metadata-in-sql.md")
        let text = try String(contentsOf: page, encoding: .utf8)
        let queries = text.components(separatedBy: "```sql\n").dropFirst()
            .compactMap { $0.components(separatedBy: "```").first }
        #expect(queries.count >= 5)
        for sql in queries { _ = try query(sql) }
        // The page describes every column.
        for table in try query("SELECT name FROM sqlite_master WHERE type IN ('table', 'view')") {
            for column in try query("SELECT name FROM pragma_table_info('\(table)')") {
                #expect(text.contains("`\(column)`"), "the page does not describe \(table).\(column)")
            }
        }
    }

    @Test("other databases and files are not overwritten")
    func refusal() throws {
        let broker = try broker()
        _ = try query("CREATE TABLE mine (x); INSERT INTO mine VALUES (1)")
        let done = try broker.dmq("cluster", "export", file)
        #expect(done.status == 1 && done.errors.contains("another program's database"), "\(done.errors)")
        #expect(try query("SELECT x FROM mine") == ["1"])
        let notes = folder / "notes.txt"
        try Data("important notes, and no database at all".utf8).write(to: URL(fileURLWithPath: notes))
        let other = try broker.dmq("cluster", "export", notes)
        #expect(other.status == 1 && other.errors.contains("not a database"), "\(other.errors)")
        #expect(try String(contentsOfFile: notes, encoding: .utf8).hasPrefix("important notes"))
    }

    @Test("--watch keeps the file current while it is read")
    func watch() throws {
        let broker = try broker()
        // Not through timeout(1), which would not pass the signal on.
        let process = Process()
        process.executableURL = Programs.built("dmq")
        process.arguments = [
            "cluster", "export", file, "--watch", "--interval", "200ms", "-b", broker.address,
        ]
        let output = Pipe()
        process.standardOutput = output
        try process.run()
        // The file is complete when the command has printed its line.
        #expect(!output.fileHandleForReading.availableData.isEmpty)
        try broker.dmq("topic", "create", "later")
        var found = try query("SELECT topic FROM topics")
        for _ in Attempts() {
            if found.contains("later") { break }
            #expect(found.contains("events"), "a reader has seen a part of an export")
            found = try query("SELECT topic FROM topics")
        }
        #expect(found.contains("later"))
        process.terminate()
        process.waitUntilExit()
        #expect(process.terminationStatus == 0)
    }
}
