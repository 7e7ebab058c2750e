import Base
import ObjectStore
import SystemIO
import Testing

@testable import RemoteLog

@Suite struct VerificationTests {
    @Test("a segment is verified with one request for its index and one for all chunks")
    func requests() throws {
        let partition = try TieredPartition(segments: [20])
        try partition.run()
        let store = CountingStore(partition.store)
        let check = try BucketSegmentCheck(store, partition.keys)
        #expect(check.fault(in: partition.manifest[0], readsRecords: true) == nil)
        #expect(store.readCount.withLock { $0 } == 2)
    }
}

/// Counts reads as the requests that they are with S3, and changes nothing.
private final class CountingStore: ObjectStore {
    let readCount = Locked(0)
    private let folder: FolderStore

    init(_ folder: FolderStore) { self.folder = folder }

    var url: String { folder.url }
    var statistics: ObjectStoreStatistics { folder.statistics }

    func read(_ key: String, at position: Int64, into target: BufferSlice) throws(ObjectStoreError) -> Int {
        readCount.withLock { $0 += 1 }
        return try folder.read(key, at: position, into: target)
    }

    func read(_ key: String, _ scan: ObjectScan) throws(ObjectStoreError) {
        readCount.withLock { $0 += 1 }
        try folder.read(key, scan)
    }

    func list(prefix: String, continuation: String?) throws(ObjectStoreError) -> ObjectPage {
        try folder.list(prefix: prefix, continuation: continuation)
    }

    func get(_ key: String, maximumByteCount: Int) -> [UInt8] { [] }
    func put(_ key: String, _ parts: [ObjectPart], pace: (Int) -> Bool) {}
    func delete(_ key: String) {}
    func close() {}
}
