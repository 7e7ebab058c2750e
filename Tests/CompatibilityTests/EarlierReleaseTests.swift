import Foundation
import Testing

/// Compares this build with releases: the data and backups that they stored, and the commands, options,
/// settings, REST fields, metrics and Swift declarations that programs may use. `Released` has a folder for
/// each release, named by its commit.
@Suite("Compatibility with releases", .serialized)
struct EarlierReleaseTests {
    private static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("Released")
    static let releases = ((try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []).sorted()
    /// The first release had no replication, no backups and no public client.
    static let laterReleases = releases.filter { $0 != "ff5658d" }

    private static let clientInterface = folder.appendingPathComponent(
        "../../../Sources/DMQClient/PublicInterface.txt"
    ).standardized

    /// The stored records and offsets are older than the default retention times.
    private static let settings = ["log.retention.ms": "-1", "offsets.retention.minutes": "1000000"]

    private let stored = ClientScript(name: "stored_data.py")
    private let storedCluster = ClientScript(name: "stored_cluster.py")
    private let interfaces = ClientScript(name: "interfaces.py")
    private let programs = RunningBroker.program.deletingLastPathComponent().path

    @Test("data of a release opens completely", arguments: releases, ["clean", "killed"])
    func data(release: String, end: String) throws {
        try expectComplete(Self.folder.appendingPathComponent(release), end)
    }

    @Test(
        "the killed cluster of a release opens completely, and its backup is restored and continued",
        arguments: laterReleases)
    func cluster(release: String) throws {
        try runCluster("compare", Self.folder.appendingPathComponent(release))
    }

    /// `tools/client-interface` makes sure that `PublicInterface.txt` lists what the module declares.
    @Test("public declarations of a release's client exist", arguments: laterReleases)
    func declarations(release: String) throws {
        func lines(_ file: URL) throws -> Set<Substring> {
            Set(try String(contentsOf: file, encoding: .utf8).split(separator: "\n"))
        }
        let released = try lines(Self.folder.appendingPathComponent("\(release)/client-interface.txt"))
        let current = try lines(Self.clientInterface)
        #expect(!released.isEmpty)
        #expect(released.subtracting(current).sorted() == [])
        // A further case breaks every exhaustive switch over the enum.
        let newCases = current.subtracting(released).filter { line in
            guard let end = line.firstRange(of: ": case ")?.lowerBound else { return false }
            let type = line[..<end].split(separator: ".").dropLast().joined(separator: ".")
            return released.contains { $0.hasPrefix("\(type): enum ") }
        }
        #expect(newCases.sorted() == [])
    }

    @Test("commands, options, settings, REST fields and metrics of a release exist", arguments: releases)
    func offers(release: String) throws {
        let broker = try RunningBroker()
        let list = Self.folder.appendingPathComponent("\(release)/interfaces.json")
        let (status, output) = try interfaces.run(["compare", programs, broker.bootstrap, list.path])
        #expect(status == 0, "\(output)")
        #expect(broker.stop() == 0)
    }

    @Test("lost records, changed offsets and missing options are reported")
    func findsDifferences() throws {
        try withTemporaryFolder { folder in
            let release = Self.folder.appendingPathComponent("ff5658d")
            func altered(_ name: String, _ replacements: KeyValuePairs<String, String>) throws -> String {
                var text = try String(contentsOf: release.appendingPathComponent(name), encoding: .utf8)
                for (old, new) in replacements {
                    let range = try #require(text.range(of: old), "\(name) has no \(old)")
                    text.replaceSubrange(range, with: new)
                }
                let file = folder.appendingPathComponent(name)
                try text.write(to: file, atomically: true, encoding: .utf8)
                return file.path
            }
            let broker = try opened(release, "clean", in: folder)
            let expected = try altered(
                "expected.json",
                [
                    "\"plain-none-0\": 10": "\"plain-none-0\": 11",
                    "[[0, 1700000000000, ": "[[0, 1700000000001, ",
                ])
            let data = try stored.run(["compare", broker.bootstrap, expected])
            #expect(data.status != 0)
            #expect(data.output.contains("/plain-none-0: 10 instead of 11"), "\(data.output)")
            #expect(data.output.contains("/plain-gzip-0: 1 of 20 missing"), "\(data.output)")
            let list = try altered("interfaces.json", ["\"--dry-run\"": "\"--dry-walk\""])
            let offers = try interfaces.run(["compare", programs, broker.bootstrap, list])
            #expect(offers.status != 0)
            #expect(offers.output.contains("broker drain/--dry-walk"), "\(offers.output)")
            #expect(broker.stop() == 0)
        }
    }

    /// `DMQ_RECORD_RELEASE=NAME` keeps the recorded files as `Released/NAME`.
    @Test("this build can be recorded as a release, and opens its own data")
    func recording() throws {
        try withTemporaryFolder { folder in
            let release = folder.appendingPathComponent("release")
            try FileManager.default.createDirectory(at: release, withIntermediateDirectories: true)
            func file(_ name: String) -> String { release.appendingPathComponent(name).path }
            // Compaction and the checkpoint of log start offsets must happen before the kill.
            let early = [
                "log.cleaner.backoff.ms": "200", "log.flush.start.offset.checkpoint.interval.ms": "100",
                "group.initial.rebalance.delay.ms": "0",
            ]
            let data = folder.appendingPathComponent("data").path
            let writer = try RunningBroker(
                directory: data, settings: Self.settings.merging(early) { $1 })
            try run(stored, "write", writer.bootstrap)
            writer.kill()
            try run(stored, "pack", data, file("killed.tar.zst"))
            let reader = try RunningBroker(directory: data, settings: Self.settings)
            try run(stored, "read", reader.bootstrap, file("expected.json"))
            #expect(reader.stop() == 0)
            try run(stored, "pack", data, file("clean.tar.zst"))
            let broker = try RunningBroker()
            try run(interfaces, "read", programs, broker.bootstrap, file("interfaces.json"))
            #expect(broker.stop() == 0)
            try runCluster("record", release)
            try FileManager.default.copyItem(
                atPath: Self.clientInterface.path, toPath: file("client-interface.txt"))
            for end in ["clean", "killed"] { try expectComplete(release, end) }
            try runCluster("compare", release)
            if let name = ProcessInfo.processInfo.environment["DMQ_RECORD_RELEASE"] {
                try FileManager.default.copyItem(at: release, to: Self.folder.appendingPathComponent(name))
            }
        }
    }

    private func run(_ script: ClientScript, _ arguments: String...) throws {
        let (status, output) = try script.run(arguments)
        try #require(status == 0, "\(output)")
    }

    private func runCluster(_ command: String, _ release: URL) throws {
        try withTemporaryFolder {
            try run(storedCluster, command, RunningBroker.program.path, $0.path, release.path)
        }
    }

    /// Starts a broker on a copy of stored data.
    private func opened(_ release: URL, _ end: String, in folder: URL) throws -> RunningBroker {
        try run(stored, "unpack", release.appendingPathComponent("\(end).tar.zst").path, folder.path)
        return try RunningBroker(
            directory: folder.appendingPathComponent("data").path, settings: Self.settings)
    }

    private func expectComplete(_ release: URL, _ end: String) throws {
        try withTemporaryFolder { folder in
            let broker = try opened(release, end, in: folder)
            let expected = release.appendingPathComponent("expected.json").path
            let (status, output) = try stored.run(["compare", broker.bootstrap, expected])
            #expect(status == 0, "\(output)")
            #expect(broker.stop() == 0)
        }
    }

    private func withTemporaryFolder(_ body: (URL) throws -> Void) throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-release-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        try body(folder)
    }
}
