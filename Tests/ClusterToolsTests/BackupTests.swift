import ClusterBackup
import ClusterTools
import DMQClient
import Foundation
import Testing

@Suite("Backup and restore as a library", .timeLimit(.minutes(3)))
struct BackupTests {
    private var strict: CopyObserver { CopyObserver(warn: { Issue.record("unexpected warning: \($0)") }) }

    @Test("a continued backup restores records, settings and offsets, and a second restore writes nothing")
    func roundTrip() async throws {
        try await withFolder { path in
            try await withBroker { client in
                try await fill(client)
                let first = try await BackupRun(to: path, client, strict).run()
                try await append(["d"], client)
                let second = try await BackupRun(to: path, client, strict).run()
                #expect([first.recordCount, second.recordCount] == [3, 4])
                #expect(second.isClean && second.byteCount < first.byteCount)
            }
            try await withBroker { client in
                let summary = try await RestoreRun(from: path, .init(), client, strict).run()
                #expect(summary.isClean && summary.topicCount == 1 && summary.recordCount == 4)
                #expect(try await RestoreRun(from: path, .init(), client, strict).run().byteCount == 0)
                #expect(try await client.offsets([events], .latest)[events]?.offset == Offset(4))
                let admin = Admin(client)
                #expect(try await admin.groupOffsets(of: "readers")[events]?.offset == Offset(1))
                let settings = try await admin.describeSettings(of: .topic("events"), names: ["retention.ms"])
                #expect(settings.first?.value == "86400000")
            }
        }
    }

    @Test("a backup that was stopped is restored only on request")
    func stopped() async throws {
        try await withFolder { path in
            try await withBroker { client in
                try await fill(client)
                await #expect(throws: CommandFailure.self) {
                    try await BackupRun(to: path, client, strict).run { true }
                }
                #expect(try BackupCheck(path, strict).completed == nil)
                var options = RestoreRun.Options()
                #expect(throws: CommandFailure.self) { try RestoreRun(from: path, options, client, strict) }
                options.allowsIncomplete = true
                _ = try RestoreRun(from: path, options, client, strict)
            }
        }
    }

    @Test("the check names a partition with a changed byte")
    func damage() async throws {
        try await withFolder { path in
            try await withBroker { client in
                try await fill(client)
                _ = try await BackupRun(to: path, client, strict).run()
            }
            #expect(try BackupCheck(path, strict).damagedPartitionCount == 0)
            let names = try FileManager.default.subpathsOfDirectory(atPath: path)
            let file = URL(fileURLWithPath: path + "/" + (try #require(names.first { $0.hasSuffix(".log") })))
            var bytes = try Data(contentsOf: file)
            bytes[bytes.count - 2] ^= 1
            try bytes.write(to: file)
            var warnings: [String] = []
            let check = try BackupCheck(path, CopyObserver(warn: { warnings.append($0) }))
            #expect(check.damagedPartitionCount == 1)
            #expect(warnings.map { $0.hasPrefix("events-0: ") } == [true])
        }
    }
}
