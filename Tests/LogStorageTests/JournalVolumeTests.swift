import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("A journal on its own volume")
struct JournalVolumeTests {
    private let node: JournalFixture

    init() throws { node = try JournalFixture(volumePath: "/volume") }

    private var store: LogStore { node.manager.store }
    private var directory: LogDirectory { store.directories[0].directory }
    private var status: JournalVolume.Status { store.journalVolume?.status ?? .init() }

    private var losses: [RemovalReason] {
        directory.strays.list()
        return directory.strays.known.compactMap(\.reason).filter(\.isLoss).sorted {
            $0.rawValue < $1.rawValue
        }
    }

    private func journals(in prefix: String) -> [String] {
        node.disk.allPaths.filter { $0.hasPrefix(prefix) && LogLayout.name(of: $0).hasPrefix("dmq-journal-") }
    }

    private func journal() throws -> (path: String, name: String, bytes: [UInt8]) {
        let path = try #require(journals(in: "/volume/").first)
        return (path, LogLayout.name(of: path), try #require(node.disk.writtenBytes(path)))
    }

    private func watch(times: Int = 1, secondsApart: UInt64 = 1, reachesVolume: Bool = true) {
        for _ in 0..<times {
            node.disk.clock.advance(nanoseconds: secondsApart * 1_000_000_000)
            store.watchDirectories()
            if reachesVolume { store.journalVolume?.watch() }
            node.settle()
        }
    }

    /// Starts the node, which must refuse without changing a file.
    private func refusal() throws -> String {
        let contents = { node.disk.allPaths.map { node.disk.writtenBytes($0) } }
        let before = contents()
        let error = try #require(throws: LogStoreError.self) { try node.start() }
        #expect(contents() == before)
        node.kill()
        return "\(error)"
    }

    private func stopInOrder() {
        node.manager.close()
        store.markCleanShutdown()
        node.crash()
    }

    @Test("an acknowledgement waits only for the volume, and a crash keeps the record")
    func acknowledges() throws {
        let operations = try node.operations { try node.acknowledge("second") }
        #expect(operations.contains { $0.operation == .write && $0.subject.hasPrefix("/volume/") })
        let ofLogs = operations.filter { $0.subject.hasPrefix("/data") }
        #expect(!ofLogs.contains { [.sync, .syncDirectory].contains($0.operation) }, "\(ofLogs)")
        #expect(node.logs[0].syncedEndOffset == Offset(2))
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "second"] && journals(in: "/").isEmpty)
    }

    @Test("an orderly stop leaves nothing that needs the volume")
    func orderlyStop() throws {
        try node.acknowledge("second")
        stopInOrder()
        #expect(journals(in: "/").isEmpty)
        node.disk.erase("/volume")
        node.configuration.journalPath = nil
        try node.start()
        #expect(try node.texts() == ["first", "second"] && store.cleanShutdown != nil && losses.isEmpty)
    }

    @Test("a reader of earlier releases refuses the link")
    func earlierReleases() throws {
        let link = try node.disk.mount().open("/data/\(journal().name)", .read)
        let error = try #require(throws: LogError.self) { try JournalContents(reading: link) }
        #expect("\(error)".contains("journal version 3 is not known"))
    }

    @Test(
        "after a crash the journal is found without the setting, and at a new mount point",
        arguments: [
            nil, "/elsewhere",
        ])
    func found(path: String?) throws {
        try node.acknowledge("second")
        node.crash()
        let old = try journal()
        if let path {
            node.disk.plant(path + old.path.dropFirst("/volume".count), old.bytes)
            node.disk.erase("/volume")
        }
        node.configuration.journalPath = path
        try node.start()
        #expect(try node.texts() == ["first", "second"] && journals(in: "/").isEmpty && losses.isEmpty)
    }

    enum Mistake: CaseIterable { case notMounted, fileRemoved, older, otherJournal, emptied, unreadable }

    /// Acknowledges "second" and "third", crashes, and spoils the volume.
    /// - Returns: the journal as it should be.
    private func crash(with mistake: Mistake) throws -> (path: String, name: String, bytes: [UInt8]) {
        store.noteRegistration(brokerEpoch: 7)
        try node.acknowledge("second")
        let older = try journal().bytes
        try node.acknowledge("third")
        watch()
        node.crash()
        let right = try journal()
        switch mistake {
        case .notMounted: node.disk.erase("/volume")
        case .fileRemoved: node.disk.erase(right.path)
        case .older: node.disk.overwrite(right.path, with: older)
        case .emptied: node.disk.overwrite(right.path, with: [])
        case .unreadable: node.disk.makeUnreadable(right.path, 0..<4096)
        case .otherJournal:
            let other = try JournalFixture()
            try other.acknowledge("a", "b", "c", "d")
            let bytes = try #require(other.disk.writtenBytes(JournalFixture.journalPath))
            node.disk.overwrite(right.path, with: bytes)
        }
        return right
    }

    @Test(
        "without the right journal nothing starts, and its return loses nothing", arguments: Mistake.allCases)
    func refuses(mistake: Mistake) throws {
        let right = try crash(with: mistake)
        node.configuration.lostJournalNames = ["dmq-journal-1000000000"]
        let message = try refusal()
        #expect(message.contains(right.path) && message.contains("dmq.journal.accept.loss=\(right.name)"))
        node.disk.erase(right.path)
        node.disk.plant(right.path, right.bytes)
        try node.start()
        #expect(try node.texts() == ["first", "second", "third"] && store.lastBrokerEpoch == 7)
        #expect(losses.isEmpty)
    }

    @Test(
        "tools that follow the link see a wrong journal", arguments: [Mistake.older, .otherJournal, .emptied])
    func readByTools(mistake: Mistake) throws {
        let right = try crash(with: mistake)
        let read = { try JournalContents(at: "/data/\(right.name)", node.disk.mount()) }
        #expect(try read().damage?.contains(right.path) == true)
        node.disk.overwrite(right.path, with: right.bytes)
        #expect(try read().damage == nil && read().liveFrames.count > 1)
    }

    @Test("an accepted loss is reported, and a journal that returns is kept", arguments: Mistake.allCases)
    func accepts(mistake: Mistake) throws {
        let right = try crash(with: mistake)
        node.configuration.lostJournalNames = [right.name]
        try node.start()
        #expect(try node.texts() == ["first"] && store.lastBrokerEpoch == nil)
        #expect(losses == (mistake == .older ? [.damagedJournal, .skippedJournal] : [.damagedJournal]))
        try node.acknowledge("new")
        stopInOrder()
        node.disk.erase(right.path)
        node.disk.plant(right.path, right.bytes)
        try node.start()
        watch()
        #expect(try node.texts() == ["first", "new"] && status.leftOverPaths == [right.path])
        #expect(node.disk.writtenBytes(right.path) == right.bytes)
    }

    @Test(
        "a link that is damaged anywhere still leads to the journal", arguments: [0, 11, 4100, 8200, 12300])
    func damagedLink(position: Int) throws {
        try node.acknowledge("second")
        watch()
        node.crash()
        node.disk.flipBits(of: "/data/\(try journal().name)", at: position, mask: [1])
        try node.start()
        #expect(try node.texts() == ["first", "second"] && losses.isEmpty)
    }

    @Test("a log directory that is older than its journal does not start, and leaves the journal alone")
    func olderDirectory() throws {
        try node.acknowledge("second")
        watch()
        let snapshot = node.disk.allPaths.filter { $0.hasPrefix("/data/") }.map {
            ($0, node.disk.syncedBytes($0))
        }
        try node.acknowledge("third")
        try node.manager.checkpoint()
        node.crash()
        node.disk.erase("/data")
        for (path, bytes) in snapshot { node.disk.plant(path, bytes ?? []) }
        #expect(try refusal().contains("/data is older than"))
    }

    @Test("the journal of a log directory that could not be opened is not reported as left over")
    func unopenedDirectory() throws {
        try node.acknowledge("second")
        node.crash()
        node.configuration.directoryPaths.append("/more")
        node.configuration.directoryIDs["/more"] = DirectoryID(UniqueID(high: 7, low: 7))
        node.disk.install(
            DiskFaultPlan([
                DiskFault(
                    [.write], paths: .hasPrefix("/data/"), trigger: .from(1), effect: .fail(.inputOutput))
            ]))
        try node.start()
        watch(times: 4)
        #expect(store.directories.count == 1 && status == .init() && journals(in: "/volume").count == 1)
    }

    @Test("an empty link is not taken for an empty journal")
    func emptyLink() throws {
        try node.acknowledge("second")
        node.crash()
        node.disk.overwrite("/data/\(try journal().name)", with: [])
        node.configuration.journalPath = nil
        #expect(try refusal().contains("is damaged"))
    }

    @Test("a copy of the log directory replays the journal, and leaves it to the original")
    func clone() throws {
        try node.acknowledge("second")
        node.crash()
        for path in node.disk.allPaths where path.hasPrefix("/data/") {
            node.disk.plant("/copy" + path.dropFirst("/data".count), node.disk.writtenBytes(path) ?? [])
        }
        for path in ["/copy", "/data"] {
            node.configuration.directoryPaths = [path]
            try node.start()
            watch()
            #expect(try node.texts() == ["first", "second"], "\(path)")
            node.crash()
        }
        #expect(journals(in: "/volume").isEmpty)
    }

    @Test("the journal of another log directory is reported, and is neither replayed nor removed")
    func swapped() throws {
        try node.acknowledge("second")
        let bytes = try journal().bytes
        stopInOrder()
        let foreign = "/volume/AAAAAAAAAAAAAAAAAAAAAQ/dmq-journal-1000000007"
        node.disk.plant(foreign, bytes)
        try node.start()
        watch()
        #expect(status == .init(leftOverPaths: [foreign]) && node.disk.writtenBytes(foreign) == bytes)
        node.disk.erase(foreign)
        watch(times: 3)
        #expect(status == .init())
    }

    @Test("a volume that hangs delays an acknowledgement by two watches, and is used again later")
    func hangs() throws {
        node.runner?.hangs = { ($0 as? JournalChore)?.isOnOwnVolume ?? true }
        try node.acknowledge("second")
        watch(reachesVolume: false)
        #expect(node.logs[0].syncedEndOffset == Offset(1) && !directory.activity.sample().isOverdue)
        watch(reachesVolume: false)
        #expect(node.logs[0].syncedEndOffset == Offset(2) && status.trouble == "it does not answer")
        #expect(directory.journalPlace == .unusable && directory.failure == nil)
        // No further thread may hang while the first one does.
        watch(times: 3, secondsApart: 60, reachesVolume: false)
        #expect(journals(in: "/volume").count == 1)

        node.runner?.hangs = { _ in false }
        node.runner?.releaseHungJobs()
        node.settle()
        watch(times: 5)
        #expect(status == .init() && directory.journalPlace == .apart && journals(in: "/").count == 2)
        try node.acknowledge("third")
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "second", "third"])
    }

    @Test(
        "after a failure of the volume, a crash needs no journal", arguments: [Errno.inputOutput, .noSpace])
    func fails(errno: Errno) throws {
        try node.acknowledge("second")
        node.disk.install(
            DiskFaultPlan([DiskFault(paths: .hasPrefix("/volume"), trigger: .from(1), effect: .fail(errno))]))
        try node.acknowledge("third", "fourth")
        #expect(node.logs[0].syncedEndOffset == Offset(4) && status.trouble != nil)
        watch(times: 4, secondsApart: 60)
        #expect(directory.failure == nil && !directory.lacksRoom && status.trouble != nil)
        node.crash()
        node.disk.erase("/volume")
        try node.start()
        watch()
        #expect(try node.texts() == ["first", "second", "third", "fourth"])
        #expect(losses.isEmpty && journals(in: "/").isEmpty)
    }

    @Test("segments are synced when the journal or its link is removed", arguments: ["/volume/", "/data/"])
    func removedWhileRunning(prefix: String) throws {
        try node.acknowledge("second")
        node.disk.erase(try #require(journals(in: prefix).first))
        watch()
        node.crash()
        try node.start()
        #expect(try node.texts() == ["first", "second"] && losses.isEmpty)
    }

    @Test("the waits for frames count for the volume, and not for the log directory")
    func scheduler() throws {
        let counts = {
            (volume: directory.journalScheduler.waits.count, own: directory.scheduler.waits.count)
        }
        let before = counts()
        try node.acknowledge("second")
        #expect(counts().volume > before.volume && counts().own == before.own)
    }
}
