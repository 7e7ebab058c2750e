import ClusterTools
import DMQClient
import Testing

@testable import ClusterExport

@Suite("Export of metadata as a library", .timeLimit(.minutes(3)))
struct ExportTests {
    @Test("an export has the lag of groups, and an update replaces its rows")
    func update() async throws {
        try await withFolder { folder in
            try await withBroker { client in
                try await fill(client)
                let path = folder + "/cluster.sqlite"
                let file = try ExportFile(path)
                let reader = try SQLiteDatabase(path)
                for lag in [2, 3] as [Int64] {
                    let rows = try await ClusterRows(client)
                    #expect(rows.missing.isEmpty)
                    try file.replace(with: rows)
                    #expect(try reader.run("SELECT lag FROM group_lag") == .integer(lag))
                    try await append(["x"], client)
                }
            }
        }
    }

    @Test("a database of another program is not overwritten")
    func foreign() async throws {
        try await withFolder { folder in
            let path = folder + "/other.sqlite"
            try SQLiteDatabase(path).run("CREATE TABLE topics (name TEXT)")
            #expect(throws: CommandFailure.self) { try ExportFile(path) }
        }
    }
}
