import LogStorage
import ObjectStore
import RecordFormat
import SystemIO
import Testing

@testable import RemoteLog

/// Older, missing or damaged state must not lead to the deletion of objects.
@Suite struct OnlyCopyTests {
    @Test(
        "older metadata delete nothing, also when their revision has caught up or the manifest is gone",
        arguments: [false, true], [false, true])
    func olderMetadata(hasCaughtUp: Bool, lacksManifest: Bool) throws {
        let partition = try TieredPartition(segments: [4, 4, 4])
        try partition.run()
        let (store, keys, writer) = (partition.store, partition.keys, partition.writer)
        var old = try #require(RemoteManifest().applying(RemoteLogChange(segments: [partition.manifest[0]])))
        for start in 1...7 as ClosedRange<Int64> where hasCaughtUp {
            old = try #require(old.applying(RemoteLogChange(startOffset: Offset(start))))
        }
        for key in try store.versions(in: keys.manifestPrefix) where lacksManifest { try store.delete(key) }
        let before = try store.listAll(prefix: "")
        #expect(throws: ObjectStoreError.self) { try writer.publish(old, keys) }
        try? writer.run(Sweep(old, isFull: true), keys)
        #expect(try !writer.purge(old, keys))
        #expect(try store.listAll(prefix: "") == before)
    }

    @Test("a store whose reads fail has not shown that its manifest is an earlier one")
    func unreadManifest() throws {
        let partition = try TieredPartition(segments: [4])
        try partition.run()
        let before = try partition.store.listAll(prefix: "")
        let writer = BucketWriter(StoreWithoutReads(partition.store))
        #expect(throws: ObjectStoreError.self) { try writer.purge(partition.manifest, partition.keys) }
        #expect(try partition.store.listAll(prefix: "") == before)
    }

    @Test("a leftover stays while the committed object with its records is missing")
    func leftover() throws {
        let partition = try TieredPartition(segments: [4])
        try partition.run()
        let spare = partition.keys.key(of: segment(0, 8, nonce: 99))
        try partition.store.put(spare, [1])
        try partition.store.delete(partition.keys.key(of: partition.manifest[0]))
        try partition.run()
        #expect(try partition.objects() == [spare])
    }

    @Test(
        "an object is repaired from segments with other bounds, and with another size of its index",
        arguments: [64, 9000])
    func repair(chunkByteCount: Int) throws {
        let partition = try TieredPartition(segments: [2, 6])
        try partition.run()
        try partition.elect(segments: [3, 3, 3])
        let (lost, keys) = (partition.manifest[1], partition.keys)
        try partition.store.delete(keys.key(of: lost))
        let sources = try [0, 6, 12].compactMap { (start: Int64) in
            try partition.log.tiering.closedSegment(at: Offset(start), .blocking)
        }
        func repair(_ sources: [ClosedSegment]) throws {
            try partition.writer.repair(lost, from: sources, keys, chunkByteCount: chunkByteCount) { _ in true
            }
        }
        #expect(throws: ObjectStoreError.self) { try repair([sources[0], sources[2]]) }
        try repair(sources)
        let check = try BucketSegmentCheck(partition.store, keys)
        #expect(check.sizes[keys.key(of: lost)] != lost.objectByteCount)
        #expect(check.fault(in: lost, readsRecords: false) == nil)
        try partition.expectBucket(0..<16)
    }
}

private final class StoreWithoutReads: ObjectStore {
    private let store: FolderStore
    private let failure = ObjectStoreError(.unavailable, "status 500")

    init(_ store: FolderStore) { self.store = store }

    var url: String { store.url }
    var statistics: ObjectStoreStatistics { store.statistics }

    func put(_ key: String, _ parts: [ObjectPart], pace: (Int) -> Bool) throws(ObjectStoreError) {
        try store.put(key, parts, pace: pace)
    }
    func read(_ key: String, at position: Int64, into target: BufferSlice) throws(ObjectStoreError) -> Int {
        throw failure
    }
    func get(_ key: String, maximumByteCount: Int) throws(ObjectStoreError) -> [UInt8] { throw failure }
    func list(prefix: String, continuation: String?) throws(ObjectStoreError) -> ObjectPage {
        try store.list(prefix: prefix, continuation: continuation)
    }
    func delete(_ key: String) throws(ObjectStoreError) { try store.delete(key) }
    func close() {}
}
