import LogStorage
import ObjectStore
import RecordFormat
import SimulationKit
import Testing

@testable import RemoteLog

@Suite struct TieredLogTests {
    @Test("an idle segment is uploaded after the time limit, unless uploads are stopped")
    func idle() throws {
        let partition = try TieredPartition(segments: [])
        partition.policy.rollMilliseconds = 500
        try partition.append(TestBatches.batch(count: 2))
        try partition.run()
        partition.disk.clock.advance(milliseconds: 500)
        partition.policy.uploads = false
        try partition.run()
        #expect(partition.manifest.isEmpty)
        partition.policy.uploads = true
        try partition.run()
        try partition.expectBucket(0..<2)
        #expect(try partition.log.search.unreadRecords(from: Offset(1)).count == 1)
    }

    @Test("records expire by time, and their objects after the grace period")
    func expiry() throws {
        let partition = try TieredPartition(segments: [4, 4])
        try partition.run()
        partition.policy.graceMilliseconds = 12
        partition.policy.retention.milliseconds = partition.disk.clock.wallClockMilliseconds() - 1010
        try partition.run(ticks: 10)
        #expect(partition.ranges == [8..<16])
        #expect(try partition.objects().count == 2)
        try partition.run()
        try partition.expectBucket(8..<16)
    }

    @Test("a segment waits for its transactions, and keeps their aborts and its producers")
    func transactions() throws {
        let partition = try TieredPartition(segments: [])
        let now = partition.disk.clock.wallClockMilliseconds()
        let idempotent = { TestBatches.batch(timestamp: now, producerID: 8, producerEpoch: 0, sequence: 0) }
        try partition.append(
            TestBatches.batch(
                timestamp: now, producerID: 7, producerEpoch: 0, sequence: 0, isTransactional: true))
        try partition.append(idempotent())
        try partition.log.roll()
        try partition.run()
        #expect(partition.manifest.isEmpty)
        try partition.append(
            TestBatches.marker(isAbort: true, producerID: 7, producerEpoch: 0, timestamp: now),
            origin: .coordinator)
        try partition.run()
        let index = try partition.reader.index(of: try #require(partition.manifest.first), partition.keys)
        #expect(index.abortedTransactions(from: .zero, upTo: Offset(1)).map(\.producerID) == [ProducerID(7)])

        try partition.elect(segments: [])
        try partition.log.tiering.restart(at: Offset(2), producers: index.producers)
        #expect(try partition.append(idempotent()).isDuplicate)
        try partition.append(TestBatches.batch())
        #expect(partition.log.lastStableOffset == Offset(3))
    }

    @Test("after an unclean election the leader continues after the uploaded records")
    func uncleanElection() throws {
        let partition = try TieredPartition(segments: [4])
        try partition.run()
        try partition.elect(segments: [2])
        #expect(partition.log.logEndOffset == Offset(8))
        try partition.elect(segments: [6], recordEpoch: 1)
        #expect(partition.log.logEndOffset == Offset(8))
        try partition.elect(segments: [6])
        #expect(partition.log.logEndOffset == Offset(12))
    }

    @Test("a search by timestamp finds no deleted record")
    func search() throws {
        let partition = try TieredPartition(segments: [4, 4])
        try partition.run()
        partition.machine.deleteRecords(before: Offset(3))
        try partition.run()
        let found = try [0, 1005, 1007, 1014, 1015].map { (time: Int64) in
            try partition.reader.search(
                for: Timestamp(time), below: Offset(16), in: partition.manifest, partition.keys)?
                .record.offset.rawValue
        }
        #expect(found == [3, 6, 8, 14, nil])
    }

    @Test("a flipped bit is found before an upload, and anywhere in a download")
    func damage() throws {
        let partition = try TieredPartition(segments: [2])
        try partition.run()
        let (segment, reader, keys) = (partition.manifest[0], partition.reader, partition.keys)
        let good = try partition.store.get(keys.key(of: segment), maximumByteCount: 1000)
        for position in good.indices {
            var bytes = good
            bytes[position] ^= 1
            try partition.store.put(keys.key(of: segment), bytes)
            #expect(throws: ObjectStoreError.self) {
                for chunk in try reader.index(of: segment, keys).chunks {
                    _ = try reader.read(chunk, of: segment, keys)
                }
            }
        }
        try partition.elect(segments: [4])
        try partition.log.syncNow()
        partition.disk.flipBits(of: partition.log.path + "/00000000000000000000.log", at: 250, mask: [1])
        #expect(throws: ObjectStoreError.self) { try partition.run() }
        #expect(partition.ranges == [0..<4])
    }

    @Test("a cluster deletes nothing that another has restored")
    func takeover() throws {
        let partition = try TieredPartition(segments: [4])
        try partition.run()
        let change = RemoteLogChange(.completeRestore, generation: 1, segments: Array(partition.manifest))
        let restored = try #require(RemoteManifest().applying(change))
        #expect(try !partition.writer.purge(restored, partition.keys))
        try partition.writer.publish(restored.endingRestore(), partition.keys)
        partition.machine.deleteRecords(before: Offset(8))
        #expect(throws: ObjectStoreError.self) { try partition.run() }
        #expect(try !partition.writer.purge(partition.manifest, partition.keys))
        #expect(try partition.objects().count == 1)
        #expect(try partition.writer.purge(restored.endingRestore(), partition.keys))
        #expect(try partition.store.listAll(prefix: "").isEmpty)
    }

    @Test("a store that lacks a manifest or the last segment is not taken for the partition's")
    func wrongStore() throws {
        let partition = try TieredPartition(segments: [4])
        try partition.run()
        let (reader, keys) = (partition.reader, partition.keys)
        try partition.writer.publish(RemoteManifest(), PartitionKeys(folder: keys.folder, partition: 1))
        for key in try partition.store.versions(in: keys.manifestPrefix) { try partition.store.delete(key) }
        #expect(throws: ObjectStoreError.self) { try reader.manifestToRestore(of: keys) }
        try reader.checkShared(partition.manifest, keys, archive: "a")
        try partition.store.delete(keys.key(of: partition.manifest[0]))
        #expect(try reader.manifestToRestore(of: keys).isEmpty)
        for manifest in [partition.manifest, RemoteManifest()] {
            #expect(throws: ObjectStoreError.self) { try reader.checkShared(manifest, keys, archive: "a") }
        }
    }
}
