import ClusterTools
import ObjectStore
import SimulationKit
import Testing

@testable import ClusterBackup

struct BucketLockTests {
    @Test func `a lock lasts while it is renewed, and a run that has lost it stops`() throws {
        let disk = SimulatedDisk()
        let files = disk.mount()
        try files.createDirectory("/bucket")
        let store = FolderStore(path: "/bucket", fileSystem: files)
        let first = try BucketLock(store, clock: disk.clock)
        for _ in 0..<3 {
            disk.clock.advance(milliseconds: 200_000)
            #expect(throws: CommandFailure.self) { _ = try BucketLock(store, clock: disk.clock) }
            try first.renew()
        }
        disk.clock.advance(milliseconds: 301_000)
        // The other run may have changed the backup, even though it has ended.
        _ = try BucketLock(store, clock: disk.clock)
        #expect(throws: CommandFailure.self) { try first.renew() }
        #expect(try store.listAll(prefix: BucketLock.prefix).isEmpty)
    }
}
