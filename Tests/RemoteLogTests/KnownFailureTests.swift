import LogStorage
import RecordFormat
import Testing

@testable import RemoteLog

/// Ways in which the tiered storage of other systems has lost records or stalled.
@Suite struct KnownFailureTests {
    private let batch = TieredPartition.batchByteCount

    @Test("a new leader does not count records twice that are both local and uploaded")
    func doubleCount() throws {
        let partition = try TieredPartition(segments: [4, 4])
        partition.localRetention = RetentionLimits()
        partition.policy.retention.byteCount = 8 * batch + 1
        try partition.run()
        try partition.elect(segments: [3, 9])
        try partition.run()
        try partition.expectBucket(0..<24)
        partition.policy.retention.byteCount = 8 * batch
        try partition.run()
        try partition.expectBucket(8..<24)
    }

    @Test("failed uploads do not count towards retention.bytes")
    func failedUploads() throws {
        let partition = try TieredPartition(segments: [4, 4])
        partition.policy.retention.byteCount = 5 * batch
        partition.timingOut = [.upload]
        try partition.run()
        #expect(try partition.objects().count > 3)
        partition.timingOut = []
        try partition.run()
        try partition.expectBucket(0..<16)
    }

    @Test("the segments of two leaders do not overlap")
    func overlap() throws {
        let partition = try TieredPartition(segments: [4])
        try partition.run()
        try partition.elect(segments: [3, 3, 3])
        try partition.run()
        #expect(partition.ranges == [0..<8, 8..<12, 12..<18])
        #expect(partition.manifest.byteCount == 9 * batch)
        #expect(partition.manifest.applying(RemoteLogChange(segments: [segment(16, 24)])) == nil)
        try partition.expectBucket(0..<18)
    }

    @Test("nothing leaves the disk while too few nodes store the record of an upload")
    func uncommitted() throws {
        let partition = try TieredPartition(segments: [4, 4])
        partition.failing = [.commit]
        try partition.run()
        #expect(try partition.objects().count == 1)
        #expect(partition.log.logStartOffset == .zero)
        partition.failing = []
        try partition.run()
        #expect(partition.log.logStartOffset == Offset(16))
        try partition.expectBucket(0..<16)
    }

    @Test("parallel reads stay within the cache, and all get their turn, also if half of them leave")
    func parallelReads() {
        var cache = DownloadCache<Int>(capacity: 100, entryLimit: 50)
        var (waiting, kept, now) = (Array(0..<100), Set<Int>(), Int64(0))
        while !waiting.isEmpty, now < 200_000 {
            now += 1000
            waiting.removeAll { reader in
                let key = DownloadKey(segment(0, 1), chunk: reader)
                if cache.use(key, now: now) != nil {
                    cache.markSpent(key)
                    return true
                }
                guard let evicted = cache.admit(key, byteCount: 10, isReadAhead: false, now: now) else {
                    return false
                }
                kept = kept.subtracting(evicted).union([reader])
                cache.finish(key, .success(reader), now: now)
                return reader.isMultiple(of: 2)
            }
            #expect(kept.count <= 10)
        }
        #expect(waiting.isEmpty)
        let removed = cache.removeUnused(since: .max)
        #expect(Set(removed) == kept)
        #expect(cache.byteCount == 0)
    }

    @Test("an upload that hangs does not stop retention, and is repeated after its deadline")
    func hangingUpload() throws {
        let partition = try TieredPartition(segments: [4, 4, 4])
        partition.hanging = [.upload]
        try partition.run()
        partition.policy.retention.byteCount = 8 * batch
        try partition.run()
        #expect(partition.log.logStartOffset == Offset(8))
        partition.hanging = []
        partition.machine.fail(.upload(from: .zero))
        try partition.run()
        try partition.expectBucket(8..<24)
    }

    @Test("a repeated upload has a new name, so that the clean-up of the first leaves it alone")
    func newName() throws {
        let partition = try TieredPartition(segments: [4])
        partition.timingOut = [.upload]
        try partition.run(ticks: 2)
        let first = try #require(try partition.objects().first)
        partition.timingOut = [.commit]
        try partition.run()
        #expect(try Set(partition.objects()).isDisjoint(with: [first]))
        try partition.expectBucket(0..<8)
    }

    @Test("a crash between object, commit and manifest loses and leaks nothing", arguments: 0..<8)
    func crash(afterTicks ticks: Int) throws {
        let partition = try TieredPartition(segments: [4, 4])
        try partition.run(ticks: ticks)
        try partition.elect(segments: [5, 3])
        try partition.run()
        try partition.expectBucket(0..<16)
    }

    @Test("a log that starts inside a segment or a batch is uploaded", arguments: [3, 4, 11] as [Int64])
    func trimmed(start: Int64) throws {
        let partition = try TieredPartition(segments: [4, 4])
        partition.machine.deleteRecords(before: Offset(start))
        try partition.run()
        try partition.expectBucket(start..<16)
    }
}
