import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Files that were removed, copied, restored or left over")
struct ChangedFilesTests {
    private let size = ReplicaFixture.batchByteCount
    private let otherID = PartitionMetadata(topicID: TopicID(UniqueID(high: 77, low: 88))).encoded()

    @Test(
        "a lost folder is damage, whatever other folder has its name",
        arguments: ["stray", "delete", "future", "other disk", "other topic"])
    func lostFolder(beside: String) throws {
        let node = try ReplicaFixture(count: 25)
        node.stop()
        try node.remove("/one/t-0/")
        try node.disk.mount().removeDirectory("/one/t-0")
        switch beside {
        case "other disk": try node.disk.mount().createDirectory("/two/t-0")
        case "other topic": try node.put(["/one/t-0/partition.metadata": otherID])
        default:
            try node.disk.mount().createDirectory("/one/t-0.\(String(repeating: "a", count: 32))-\(beside)")
        }
        try node.start()
        #expect(try node.log.logEndOffset == Offset(25) && node.log.repairs.firstDamagedOffset == .zero)
    }

    @Test("what stays behind when a log is moved by hand does not displace it", arguments: [false, true])
    func leftoverTwin(hasSegments: Bool) throws {
        let node = try ReplicaFixture(count: 25)
        node.stop()
        try node.put(node.files("/one/t-0/"), from: "/one", to: "/two")
        try node.remove(hasSegments ? node.segment(10) : "/one/t-0/")
        try node.start()
        #expect(try node.served == Array(0..<25))
    }

    @Test(
        "old segments beside the compacted one cost no record", arguments: ["inventory", "adopted", "swap"])
    func leftoverSegments(_ kind: String) throws {
        let node = try ReplicaFixture(count: 35, isCompacted: true)
        node.stop()
        let old = node.files("/one/t-0/")
        // The keys are distinct, so compaction would just merge the three segments.
        for base: Int64 in [0, 10, 20] { try node.remove(String(node.segment(base).dropLast(3))) }
        try node.put([node.segment(0): [0, 10, 20].flatMap { old[node.segment($0)] ?? [] }])
        try node.remove("/one/.dmq_inventory")
        try node.start()
        node.stop()
        if kind == "adopted" { try node.remove("/one/.dmq_inventory") }
        let base: Int64 = kind == "swap" ? 0 : 10
        try node.put([node.segment(base) + (kind == "swap" ? ".swap" : ""): old[node.segment(base)] ?? []])
        try node.start()
        #expect(try node.served == Array(0..<35) && node.log.repairs.damagedParts.isEmpty)
        #expect(node.kept == Set(Int(base)..<Int(base) + 10))
    }

    @Test("a segment that retention has deleted and a copy brings back is no part of the log")
    func expiredLeftover() throws {
        let node = try ReplicaFixture(count: 35)
        let old = node.files(node.segment(0))
        try node.log.advanceLogStart(to: Offset(20))
        #expect(node.manager.deleteOldSegments() == 2)
        node.stop()
        try node.put(old)
        try node.start()
        #expect(try node.log.segmentCount == 2 && node.log.repairs.damagedParts.isEmpty)
    }

    @Test("retention does not judge missing records by the age of their file")
    func oldFile() throws {
        let node = try ReplicaFixture(count: 3)
        let fileSystem = node.disk.mount()
        try node.put([
            "/backup": Array(try #require(node.disk.writtenBytes(node.segment(0))).prefix(3 * size))
        ])
        node.disk.clock.advance(milliseconds: 7_200_000)
        try node.append(5)
        node.manager.close()
        try fileSystem.rename("/backup", to: node.segment(0))
        node.stop()
        node.settings.retentionMilliseconds = 3_600_000
        try node.start()
        #expect(node.manager.deleteOldSegments() == 0)
        // Damage that is never repaired expires with the records after it.
        try node.append(1)
        node.disk.clock.advance(milliseconds: 7_200_000)
        #expect(node.manager.deleteOldSegments() == 2)
    }

    @Test(
        "a backup beside the newer inventory is served if it is the only copy, and is repaired otherwise",
        arguments: [false, true], [1, 3])
    func restored(isOnlyCopy: Bool, laterRunCount: Int) throws {
        let node = try ReplicaFixture(count: 15, isOnlyCopy: isOnlyCopy)
        node.stop()
        let backup = node.files("/one/").filter { !$0.key.hasPrefix("/one/.") }
        for _ in 0..<laterRunCount {
            try node.start()
            try node.append(10)
            node.stop()
        }
        try node.remove("/one/t-0/")
        try node.put(backup)
        try node.start()
        #expect(try node.log.repairs.firstDamagedOffset == (isOnlyCopy ? nil : Offset(15)))
        #expect(try node.log.logEndOffset == Offset(isOnlyCopy ? 15 : 15 + 10 * Int64(laterRunCount)))
        #expect(node.disk.allPaths.contains { $0.contains("-stray") } == isOnlyCopy)
    }

    @Test(
        "the only copy of a log goes on from where a live copy of it ends", arguments: [0, 15, 20], [3, 20])
    func liveCopy(count: Int, laterCount: Int) throws {
        let node = try ReplicaFixture(count: count, isOnlyCopy: true)
        let copy = node.files("/one/t-0/")
        try node.append(laterCount)
        try node.manager.checkpoint()
        node.kill()
        try node.remove("/one/t-0/")
        try node.put(copy)
        for round in 1...2 {
            try node.start()
            try node.append(1)
            #expect(try node.served == Array(0..<count + round))
        }
        #expect(node.disk.allPaths.contains { $0.contains("-stray") })
    }

    @Test("the only copy of a log keeps the offsets of a removed segment, which may come back")
    func removedLastSegment() throws {
        let node = try ReplicaFixture(count: 25, isOnlyCopy: true)
        node.stop()
        try node.remove(node.segment(20))
        for _ in 0..<2 {
            try node.start()
            #expect(try node.log.repairs.damagedRanges == [Offset(20)..<Offset(25)])
            try node.manager.checkpoint()
        }
    }

    @Test(
        "without an inventory, the indexes tell a segment that was cut from one that Kafka has compacted",
        arguments: [0, 4], [false, true])
    func earlyEnd(keptCount: Int, isCut: Bool) throws {
        let node = try ReplicaFixture(count: 0, isOnlyCopy: true, isCompacted: true)
        for _ in 0..<35 {
            node.disk.clock.advance(milliseconds: 1)
            try node.append(1)
        }
        node.stop()
        try node.remove("/one/.dmq_inventory")
        try node.put(node.files(node.segment(10)).mapValues { Array($0.prefix(keptCount * size)) })
        let stem = String(node.segment(10).dropLast(3))
        // An entry with an early time, whose offset is damaged, proves no loss.
        let times: [UInt8] = keptCount == 0 ? [] : [0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 7]
        if !isCut { try node.put([stem + "index": [], stem + "timeindex": times]) }
        // The second start has an inventory again.
        for _ in 0..<2 {
            try node.start()
            #expect(try node.log.repairs.firstDamagedOffset == (isCut ? Offset(Int64(10 + keptCount)) : nil))
            node.stop()
        }
    }

    @Test("a segment that Kafka has compacted may end early, also if its index has to be rebuilt")
    func earlyEndWithoutIndex() throws {
        let node = try ReplicaFixture(count: 35, isOnlyCopy: true, isCompacted: true)
        node.stop()
        let stem = String(node.segment(10).dropLast(3))
        for path in ["/one/.dmq_inventory", stem + "index", stem + "timeindex"] { try node.remove(path) }
        try node.put(node.files(node.segment(10)).mapValues { Array($0.prefix(4 * size)) })
        try node.start()
        #expect(try node.log.repairs.damagedParts.isEmpty && node.served == Array(0..<14) + Array(20..<35))
    }

    @Test("without its inventory, the only copy of a log starts at its first segment")
    func removedInventory() throws {
        let node = try ReplicaFixture(count: 25, isOnlyCopy: true)
        node.stop()
        for path in [node.segment(0), "/one/.dmq_inventory"] { try node.remove(path) }
        try node.start()
        #expect(try node.served == Array(10..<25))
    }

    @Test("what retention deletes on a full disk is no damage at later starts")
    func retentionOnFullDisk() throws {
        let node = try ReplicaFixture(count: 25)
        node.stop()
        (node.settings.retentionByteCount, node.settings.fileDeleteDelayMilliseconds) = (1, 0)
        try node.start()
        for _ in 0..<3 {
            node.disk.setCapacity(0)
            node.manager.maintain()
            #expect(node.files(node.segment(0)).isEmpty)
            node.disk.setCapacity(nil)
            try node.start()
            #expect(try node.log.repairs.damagedParts.isEmpty && node.served == Array(20..<25))
        }
        try node.manager.checkpoint()
        node.manager.maintain()
        #expect(!node.disk.allPaths.contains { $0.hasSuffix(".deleted") })
    }

    @Test("a damaged topic ID is repaired before the first checkpoint too", arguments: [2, 9, 25, 42, -1])
    func damagedTopicID(position: Int) throws {
        let node = try ReplicaFixture(count: 5)
        let path = "/one/t-0/partition.metadata"
        node.kill()
        if position < 0 {
            node.disk.makeUnreadable(path, 0..<1)
        } else {
            node.disk.flipBits(of: path, at: position, mask: [1])
        }
        try node.start()
        #expect(try node.served == Array(0..<5))
        #expect(node.disk.syncedBytes(path) == PartitionMetadata(topicID: ReplicaFixture.topicID).encoded())
    }

    @Test("the journal is replayed into a log with a damaged topic ID")
    func journalAndTopicID() throws {
        let fixture = try JournalFixture()
        try fixture.manager.checkpoint()
        try fixture.acknowledge("second", "third")
        fixture.crash()
        fixture.disk.flipBits(of: "/data/events-0/partition.metadata", at: 23, mask: [2])
        try fixture.start()
        #expect(try fixture.texts() == ["first", "second", "third"])
    }

    @Test("a journal that was cut short is reported and kept")
    func shortJournal() throws {
        let fixture = try JournalFixture()
        try fixture.acknowledge("second", "third")
        let end = try #require(fixture.journalContents().frames.last).position
        fixture.crash()
        let path = JournalFixture.journalPath
        fixture.disk.overwrite(path, with: Array(try #require(fixture.disk.writtenBytes(path)).prefix(end)))
        try fixture.start()
        #expect(try fixture.texts() == ["first", "second"])
        #expect(fixture.disk.allPaths.contains { $0.hasSuffix("-stray/dmq-journal-0") })
    }

    @Test("records after damage above the recovery point stay on the disk", arguments: [false, true])
    func damagedTail(isUnreadable: Bool) throws {
        let node = try ReplicaFixture(count: 35)
        node.kill()
        if isUnreadable {
            node.disk.makeUnreadable(node.segment(10), 0..<1)
        } else {
            node.disk.flipBits(of: node.segment(10), at: 200, mask: [1])
        }
        try node.start()
        try node.append(1)
        #expect(try node.served == Array(0..<11) && node.kept == Set(10..<35))
    }
}
