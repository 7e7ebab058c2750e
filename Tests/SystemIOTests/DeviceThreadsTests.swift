import Base
import Foundation
import Testing

@testable import SystemIO

@Suite("Threads that write and sync files")
struct DeviceThreadsTests {
    private final class Job: DiskJob {
        let body: @Sendable () -> Void

        init(_ body: @escaping @Sendable () -> Void) { self.body = body }

        func perform() { body() }
    }

    @Test("a device that hangs takes its own share of the threads only")
    func hangingDevice() throws {
        let (release, outcomes) = (Pause(), try DeviceThreads.Outcomes())
        let threads = DeviceThreads(syncLimit: 2, writeLimit: 2)
        let begunCount = Locked(0)
        let hanging = Job {
            begunCount.withLock { $0 += 1 }
            release.wait(nanoseconds: 30_000_000_000)
        }
        func next() -> Int {
            while true {
                if let outcome = outcomes.takeNext() { return outcome.index } else { sched_yield() }
            }
        }
        for index in 0..<10 {
            threads.pool(.init(device: 1, isForSyncs: true)).add(.job(hanging), index: index, for: outcomes)
        }
        threads.pool(.init(device: 2, isForSyncs: true)).add(.job(Job {}), index: 10, for: outcomes)
        #expect(next() == 10)
        #expect(begunCount.withLock { $0 } <= 2)
        release.end()
        #expect(Set((0..<10).map { _ in next() }) == Set(0..<10))
        withExtendedLifetime(threads) {}
    }

    @Test("all lanes and devices together stay within the bound", arguments: [1, 2, 32, 96], [1, 2, 8, 64])
    func bound(lanes: Int, devices: Int) {
        let shares = NodeAppendQueues.Shares(laneCount: lanes, deviceCount: devices)
        #expect((shares.syncsOfDevice + shares.writesOfDevice) * devices <= 192)
        #expect(shares.workersOfRing * lanes <= 192)
    }

    @Test("writes are offloaded only if the directories are on several devices")
    func offloading() throws {
        func offloads(_ paths: String...) throws -> Bool {
            try NodeAppendQueues(.auto, laneCount: 2, paths: paths).make(log: .silent).threadUse
                == .forAllCalls
        }
        #expect(try !offloads(".", "absent/too"))
        #expect(try offloads("absent", "/proc/absent"))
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
