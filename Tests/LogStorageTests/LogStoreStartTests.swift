import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage

@Suite("Directories that a node is given")
struct LogStoreStartTests {
    private func names(_ node: LogManagerTests.Node, _ path: String) throws -> Set<String> {
        Set(try node.fileSystem.contents(ofDirectory: path).map(\.name))
    }

    @Test("a folder with other files is refused by name, and nothing in it changes")
    func unrelatedFiles() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        try node.fileSystem.createDirectory("/pictures/photos-1")
        node.configuration.directoryPaths = ["/pictures"]
        let error = #expect(throws: LogStoreError.self) { try node.restart() }
        let text = error.map { "\($0)" } ?? ""
        #expect(text.contains("/pictures") && text.contains("photos-1") && text.contains("meta.properties"))
        #expect(try names(node, "/pictures") == ["photos-1"])
    }

    @Test("hidden files, lost+found and what an interrupted start has left are no obstacle")
    func harmlessFiles() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        for name in ["lost+found", ".snapshot"] { try node.fileSystem.createDirectory("/disk/\(name)") }
        for name in [".lock", "meta.properties.tmp"] {
            _ = try node.fileSystem.open("/disk/\(name)", .createNew)
        }
        node.configuration.directoryPaths = ["/disk"]
        try node.restart()
        #expect(try names(node, "/disk").contains("meta.properties"))
        // From then on it may hold anything.
        try node.fileSystem.createDirectory("/disk/photos")
        try node.restart()
    }

    @Test("the broker's epoch is stored on a full disk too, also one with fewer digits")
    func epochOnFullDisk() throws {
        let node = try LogManagerTests.Node(directories: ["/one"])
        node.store.noteRegistration(brokerEpoch: 99)
        for epoch: Int64 in [1_000, 7] {
            node.disk.setCapacity(node.disk.usedByteCount)
            node.store.noteRegistration(brokerEpoch: epoch)
            #expect(node.store.onlineDirectories.count == 1)
            node.disk.setCapacity(nil)
            try node.restart(power: true)
            #expect(node.store.lastBrokerEpoch == epoch)
        }
    }

    @Test("their state tells room, rejected appends and failures")
    func status() throws {
        let node = try LogManagerTests.Node(directories: ["/one", "/two"])
        node.configuration.reserveByteCount = 1 << 20
        try node.restart()
        let first = node.store.status
        #expect(first.map(\.path) == ["/one", "/two"])
        #expect(first.allSatisfy { $0.failure == nil && !$0.lacksRoom && $0.rejectedAppendCount == 0 })
        let log = try node.manager.create(
            TopicPartition(topic: "t", partition: 0), settings: LogFixture.smallSegments())
        try node.append(1, to: log)
        node.disk.setCapacity(node.disk.usedByteCount + 4096)
        node.store.watchDirectories()
        for _ in 0..<3 { #expect(throws: LogError.self) { try node.append(1, to: log) } }
        let full = try #require(node.store.status.first { $0.path == log.directory.path })
        #expect(full.lacksRoom && full.rejectedAppendCount == 3 && full.reserveByteCount == 1 << 20)
        #expect(full.availableByteCount == 4096 && full.totalByteCount ?? 0 > 4096)

        // One of two disks fails at the next start.
        node.disk.setCapacity(nil)
        node.disk.install(
            DiskFaultPlan([
                DiskFault([.lock], paths: .hasPrefix("/two"), trigger: .from(1), effect: .fail(.inputOutput))
            ]))
        try node.restart()
        let failures = node.store.status.map { $0.failure != nil }
        #expect(failures == [false, true])
    }
}
