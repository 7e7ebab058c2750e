import Foundation
import Testing

/// `dmq backup` and `dmq restore` with two brokers and records of librdkafka: `clients/backup.py`.
@Suite("Backups")
struct BackupTests {
    @Test("an interrupted backup and an interrupted restoration end with the same records and positions")
    func roundTrip() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-backup-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        let settings = [
            "quota.window.num": "2", "super.users": "User:ANONYMOUS",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ]
        // Compaction must happen before the backup.
        let source = try RunningBroker(
            settings: settings.merging(["log.cleaner.backoff.ms": "200"]) { $1 })
        let target = try RunningBroker(settings: settings)
        let (status, output) = try ClientScript(name: "backup.py").run([
            RunningBroker.program.path, source.bootstrap, target.bootstrap, folder.path,
        ])
        #expect(status == 0, "\(output)")
        #expect(source.stop() == 0 && target.stop() == 0)
    }

    /// The cases are the functions of `clients/backup_changes.py`.
    @Test(
        "a restored topic is what the cluster had at the last backup, and losses are reported", .serialized,
        arguments: [
            "compaction", "slow_compacted_copy", "trimming", "truncation", "recreation", "deleted_selection",
            "private_files", "read_only_folder", "changed_during_restore", "refused_restore",
            "compacted_truncation", "other_minimum",
        ])
    func changes(name: String) throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-backup-\(UUID())")
        defer { try? FileManager.default.removeItem(at: folder) }
        let (status, output) = try ClientScript(name: "backup_changes.py").run([
            name, RunningBroker.program.path, folder.path,
        ])
        #expect(status == 0, "\(output)")
    }
}
