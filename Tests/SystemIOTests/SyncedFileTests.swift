import Base
import Foundation
import Testing

@testable import SystemIO

@Suite("Files that sync their writes, and syncs of directories")
struct SyncedFileTests {
    private let files = PosixFileSystem()
    private let recorder = Recorder()

    /// A disk, and tmpfs, which has O_DIRECT only in newer kernels.
    private static let parents = [NSTemporaryDirectory(), "/dev/shm/"]

    private func withDirectory(in parent: String, _ body: (String) throws -> Void) throws {
        let path = parent + "dmq-synced-" + UUID().uuidString
        try files.createDirectory(path)
        defer { try? FileManager.default.removeItem(atPath: path) }
        try body(path)
    }

    private func finish(_ queue: any AppendQueue) -> Int {
        var count = 0
        while queue.pendingCount > 0 { count += queue.poll(waitNanoseconds: nil) }
        return count
    }

    @Test("A write extends or overwrites the file", arguments: parents)
    func writes(parent: String) throws {
        try withDirectory(in: parent) { path in
            let file = try files.open(path + "/file", .createSynced)
            let content = (0..<IOBuffer.alignedByteCount).map { UInt8($0 % 251) }
            let buffer = IOBuffer(copying: content)
            for range in [0..<content.count, 4096..<8192] {
                try file.write([BufferSlice(buffer, range)], at: 0)
            }
            let found = [UInt8](try Data(contentsOf: URL(fileURLWithPath: path + "/file")))
            #expect(found == Array(content[4096..<8192]) + Array(content[4096...]))
            #expect(throws: IOError.self) { try files.open(path + "/file", .createSynced) }
        }
    }

    @Test("The kernel syncs each write, also after O_DIRECT is set", arguments: parents)
    func flags(parent: String) throws {
        try withDirectory(in: parent) { path in
            let file = try #require(try files.open(path + "/file", .createSynced) as? PosixFile)
            let flags = withExtendedLifetime(file) { fcntl(file.descriptor, F_GETFL) }
            #expect(flags > 0 && flags & O_DSYNC != 0)
        }
    }

    @Test("A modelled volume runs syncs side by side, up to its limits")
    func modelledVolume() throws {
        let volume = try #require(ModelledVolume("\(ModelledVolume.cloud)\n"))
        func milliseconds(_ count: Int, of byteCount: Int) -> UInt64 {
            let start: UInt64 = 1_000_000_000
            var debt = ModelledVolume.Debt()
            let ends = (0..<count).map { _ in
                volume.end(ofSyncOf: byteCount, changesMetadata: false, at: start, &debt)
            }
            return (ends[count - 1] - start + 500_000) / 1_000_000
        }
        #expect(milliseconds(100, of: 4096) == 1)
        #expect(milliseconds(3000, of: 4096) == 951 && milliseconds(125, of: 1_000_000) == 951)
        #expect(ModelledVolume("volume 1000 0 125") == nil)
    }

    @Test("A handler may wait for the other requests", arguments: QueueKind.allCases)
    func nestedPoll(_ kind: QueueKind) throws {
        final class Waiting: AppendCompletionHandler {
            var wait: (() -> Void)?
            var tokens: [UInt64] = []

            func appendQueue(completed event: AppendEvent, _ token: CompletionToken, failure: IOError?) {
                tokens.append(token.rawValue)
                wait.take()?()
            }
        }
        try withDirectory(in: Self.parents[1]) { path in
            let queue = try kind.make()
            let file = try files.open(path + "/file", .createNew)
            let handler = Waiting()
            handler.wait = { _ = finish(queue) }
            for token: UInt64 in 0..<32 { queue.sync(file, CompletionToken(rawValue: token), handler) }
            _ = finish(queue)
            #expect(handler.tokens.sorted() == Array(0..<32))
        }
    }

    @Test("The queue keeps a directory open until it is synced", arguments: QueueKind.allCases, parents)
    func directory(_ kind: QueueKind, parent: String) throws {
        try withDirectory(in: parent) { path in
            let queue = try kind.make()
            _ = try files.open(path + "/file", .createNew)
            queue.sync(directory: try files.openDirectory(path), CompletionToken(rawValue: 1), recorder)
            #expect(finish(queue) == 1)
            #expect(recorder.entries == [Recorder.Entry(event: .synced, token: 1, failure: nil)])
        }
    }
}
