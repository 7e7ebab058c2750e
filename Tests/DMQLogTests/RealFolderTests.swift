import Foundation
import RecordFormat
import SystemIO
import Testing

@testable import DMQLog

@Suite("Folders on a real disk", .timeLimit(.minutes(5)))
struct RealFolderTests {
    private let folder = TemporaryFolder()

    private static let golden = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../FormatTests/Golden/kafka-3.9").standardized

    private func copyGolden() throws {
        try FileManager.default.copyItem(atPath: Self.golden.path, toPath: folder.path)
    }

    private func offsets(
        of topic: String, _ start: ReadStart = .first, _ isolation: ReadIsolation = .committed
    )
        async throws -> [Int64]
    {
        try await PartitionFolder(path: "\(folder.path)/\(topic)-0/").read(from: start, isolation: isolation)
            .offsets()
    }

    @Test("Kafka's folders have the records that its consumer has read, and no byte changes")
    func kafka() async throws {
        try copyGolden()
        let before = try folder.contents()
        let json = try JSONSerialization.jsonObject(
            with: Data(contentsOf: Self.golden.appendingPathComponent("expected.json")))
        let expected = try #require(json as? [String: [[Any]]])
        #expect(expected.count == 10)
        func text(_ bytes: [UInt8]?) -> Any { bytes.map { Data($0).base64EncodedString() } ?? NSNull() }
        for (name, rows) in expected {
            let parts = name.split(separator: "@")
            let partition = try await PartitionFolder(path: "\(folder.path)/\(parts[0])-0")
            let records = try await partition.read(isolation: parts.count == 2 ? .committed : .uncommitted)
                .all()
            let found = records.map { record -> [Any] in
                let headers = record.headers.map { [$0.name, text($0.value)] as [Any] }
                return [record.offset, record.timestamp, text(record.key), text(record.value), headers]
            }
            // The second column is the type of the timestamp.
            let wanted = rows.map { [$0[0]] + $0[2...] }
            let isSame =
                try JSONSerialization.data(withJSONObject: found)
                == JSONSerialization.data(withJSONObject: wanted)
            #expect(isSame, "\(name)")
        }
        #expect(try folder.contents() == before)
    }

    @Test(
        "a read may begin within a transaction or in a gap of compaction",
        arguments: ["golden-txn", "golden-compacted"])
    func starts(topic: String) async throws {
        try copyGolden()
        let all = try await offsets(of: topic)
        let start = try await PartitionFolder(path: "\(folder.path)/\(topic)-0").startOffset
        for offset in stride(from: start, to: 410, by: 23) {
            #expect(try await offsets(of: topic, .offset(offset)) == all.filter { $0 >= offset }, "\(offset)")
        }
    }

    @Test(
        "a read from a time begins at the first visible record of that time",
        arguments: ReadIsolation.allCases)
    func times(isolation: ReadIsolation) async throws {
        try copyGolden()
        let partition = try await PartitionFolder(path: "\(folder.path)/golden-txn-0")
        let all = try await partition.read(isolation: isolation).all()
        for time in stride(from: 1_699_999_999_000 as Int64, through: 1_700_000_410_000, by: 6500) {
            let found = try await partition.read(from: .time(time), isolation: isolation).offsets()
            #expect(found == all.filter { $0.timestamp >= time }.map(\.offset), "\(time)")
        }
    }

    @Test("a link to a partition has the checkpoints of its log directory, on whichever side that is")
    func links() async throws {
        try copyGolden()
        try Data("0\n2\ngolden-none 0 333\ngolden-lz4 0 333\n".utf8).write(
            to: URL(fileURLWithPath: "\(folder.path)/log-start-offset-checkpoint"))
        let (files, other) = (FileManager.default, TemporaryFolder())
        try files.createDirectory(atPath: other.path, withIntermediateDirectories: false)
        try files.moveItem(atPath: "\(folder.path)/golden-lz4-0", toPath: "\(other.path)/golden-lz4-0")
        for (name, from, to) in [("golden-none-0", other, folder), ("golden-lz4-0", folder, other)] {
            try files.createSymbolicLink(
                atPath: "\(from.path)/\(name)", withDestinationPath: "\(to.path)/\(name)")
            #expect(try await PartitionFolder(path: "\(from.path)/\(name)").startOffset == 333, "\(name)")
        }
    }

    @Test("the record lock of a process, which Kafka takes, is seen")
    func kafkaLock() async throws {
        try copyGolden()
        let path = "\(folder.path)/golden-none-0"
        let descriptor = open("\(folder.path)/.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
        defer { close(descriptor) }
        try #require(lockf(descriptor, F_TLOCK, 0) == 0)
        await #expect(throws: DurableLogError.inUse(path: path)) { try await PartitionFolder(path: path) }
    }

    @Test("a log and a partition stay in their folders when the working directory changes")
    func relativePath() async {
        await #expect(processExitsWith: .success) {
            let (files, folder) = (FileManager.default, TemporaryFolder())
            try files.createDirectory(atPath: "\(folder.path)/other", withIntermediateDirectories: true)
            try #require(files.changeCurrentDirectoryPath(folder.path))
            let log = try await DurableLog(folder: "events", options: .smallSegments)
            try #require(files.changeCurrentDirectoryPath("other"))
            try await log.appendNumbered(0..<9)
            try await log.close()
            let partition = try await PartitionFolder(path: "../events/log-0")
            try #require(files.changeCurrentDirectoryPath("/"))
            #expect(try await partition.read().offsets() == Array(0..<9))
            withExtendedLifetime(folder) {}
        }
    }

    @Test("a path with a zero byte is refused, because the kernel would end it there")
    func zeroByte() async throws {
        let failure = await #expect(throws: DurableLogError.self) {
            try await DurableLog(folder: "\(folder.path)\0b")
        }
        #expect(failure == .invalidArgument("the path of the folder is empty or has a zero byte"))
        #expect(!FileManager.default.fileExists(atPath: folder.path))
    }

    @Test("committed records end before a transaction that is still open")
    func openTransaction() async throws {
        try copyGolden()
        let committed = try await offsets(of: "golden-txn")
        let segment = try FileHandle(
            forWritingTo: URL(fileURLWithPath: "\(folder.path)/golden-txn-0/00000000000000000245.log"))
        try segment.seekToEnd()
        for (offset, isOpen) in [(410, false), (411, true), (412, false)] as [(Int64, Bool)] {
            var builder = RecordBatchBuilder(
                baseOffset: Offset(offset), isTransactional: isOpen,
                producerID: isOpen ? ProducerID(99) : .none)
            builder.append(timestamp: Timestamp(0), key: nil, value: nil)
            try segment.write(contentsOf: builder.finishUncompressed())
        }
        #expect(try await offsets(of: "golden-txn") == committed + [410])
        #expect(try await offsets(of: "golden-txn", .offset(410), .uncommitted) == [410, 411, 412])
    }

    @Test("Kafka's log start offset hides the records before it")
    func logStart() async throws {
        try copyGolden()
        try Data("0\n1\ngolden-none 0 333\n".utf8).write(
            to: URL(fileURLWithPath: "\(folder.path)/log-start-offset-checkpoint"))
        #expect(try await offsets(of: "golden-none") == Array(333..<600))
        await #expect(throws: DurableLogError.offsetOutOfRange(offset: 332, available: 333..<600)) {
            try await offsets(of: "golden-none", .offset(332))
        }
    }

    @Test("the folders of a running broker are refused, also if it starts after they were opened")
    func runningBroker() async throws {
        try copyGolden()
        let path = "\(folder.path)/golden-none-0"
        let opened = try await PartitionFolder(path: path)
        let lock = try PosixFileSystem().lock("\(folder.path)/.lock")
        await #expect(throws: DurableLogError.inUse(path: path)) { try await PartitionFolder(path: path) }
        await #expect(throws: DurableLogError.inUse(path: path)) { try await opened.read().all() }
        await #expect(throws: DurableLogError.inUse(path: folder.path)) {
            try await DurableLog(folder: folder.path)
        }
        withExtendedLifetime(lock) {}
    }

    @Test("a broker's directory and its partitions are not opened for writing, and stay as they are")
    func foreignFolders() async throws {
        try copyGolden()
        let before = try folder.contents()
        let attempts: [() async throws -> Void] = [
            { _ = try await DurableLog(folder: folder.path) },
            { _ = try await DurableLog(folder: "\(folder.path)/golden-none-0") },
            { _ = try await PartitionFolder(path: "\(folder.path)/absent-0") },
        ]
        for attempt in attempts {
            let failure = await #expect(throws: DurableLogError.self) { try await attempt() }
            if case .notALog = failure { continue }
            Issue.record("\(String(describing: failure))")
        }
        #expect(try folder.contents() == before)
    }

    @Test("an open log is refused in the same process, until it is closed")
    func openTwice() async throws {
        let log = try await DurableLog(folder: folder.path)
        try await log.append(numbered(0))
        let partition = "\(folder.path)/log-0"
        await #expect(throws: DurableLogError.inUse(path: folder.path)) {
            try await DurableLog(folder: folder.path)
        }
        await #expect(throws: DurableLogError.inUse(path: partition)) {
            try await PartitionFolder(path: partition)
        }
        try await log.close()
        #expect(try await offsets(of: "log") == [0])
        let reopened = try await DurableLog(folder: folder.path)
        #expect(reopened.offsets == 0..<1)
        try await reopened.close()
    }

    @Test("a log that is released without closing ends its thread, and leaves no lock or open file")
    func dropping() async throws {
        weak var status: Waiters<LogStatus>?
        for number: Int64 in 0..<3 {
            let log = try await DurableLog(folder: folder.path)
            status = log.status
            #expect(try await log.append(numbered(number), durability: .written) == number)
        }
        #expect(try await offsets(of: "log") == [0, 1, 2])
        // The thread holds the status for as long as it runs.
        await yield { status == nil }
        let files = try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")
            .compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)") }
        #expect(!files.contains { $0.hasPrefix(folder.path) })
        #expect(FileManager.default.fileExists(atPath: "\(folder.path)/.kafka_cleanshutdown"))
    }

    @Test("concurrent batches keep their records together while a follower reads them")
    func concurrentBatches() async throws {
        let log = try await DurableLog(folder: folder.path, options: LogOptions(segmentByteCount: 64 << 10))
        async let followed = log.follow().prefix(1600).reduce(into: []) { $0.append($1) }
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            for writer in UInt8(0)..<8 {
                tasks.addTask {
                    for round in UInt8(0)..<20 {
                        let (key, value) = ([writer, round], [UInt8](repeating: writer, count: 300))
                        var batch = LogBatch()
                        for _ in 0..<10 { try batch.append(key: key.span.bytes, value: value.span.bytes) }
                        try await log.append(batch, durability: writer % 2 == 0 ? .synced : .written)
                    }
                }
            }
            try await tasks.waitForAll()
        }
        let records = try await followed
        try await log.close()
        #expect(records.map(\.offset) == Array(0..<1600))
        #expect(records.allSatisfy { $0.key == records[Int($0.offset) / 10 * 10].key })
        #expect(Set(records.map(\.key)).count == 160)
    }
}
