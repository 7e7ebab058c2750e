import Base
import Foundation
import Testing

@testable import SystemIO

@Suite("Threads that sync files")
struct SyncThreadsTests {
    @Test("a device that hangs takes its own share of the threads only")
    func hangingDevice() throws {
        let (release, fastEnded, timeout) = (Pause(), Pause(), 30_000_000_000 as UInt64)
        let ended = Locked<[UInt64]>([])
        let threads = SyncThreads(limit: 2, event: try EventDescriptor()) { job in
            if job.device == 1 { release.wait(nanoseconds: timeout) }
            ended.withLock { $0.append(job.device) }
            if job.device == 2 { fastEnded.end() }
            return nil
        }
        defer { threads.stop() }
        for index in 0..<10 { try threads.add(.init(descriptor: -1, device: 1, index: index)) }
        try threads.add(.init(descriptor: -1, device: 2, index: 10))
        fastEnded.wait(nanoseconds: timeout)
        #expect(ended.withLock { $0 } == [2])
        release.end()
        var done: Set<Int> = []
        while done.count < 11 {
            if let outcome = threads.takeOutcome() { done.insert(outcome.index) } else { sched_yield() }
        }
    }

    @Test("a file knows its device")
    func device() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("file")
        let file = try #require(try PosixFileSystem().open(path, .createNew) as? PosixFile)
        var status = stat()
        try #require(stat(path, &status) == 0)
        #expect(file.device == UInt64(status.st_dev))
        withExtendedLifetime(directory) {}
    }
}
