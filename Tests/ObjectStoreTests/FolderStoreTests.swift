import Base
import ObjectStore
import SimulationKit
import SystemIO
import Testing

@Suite struct FolderStoreTests {
    private func store(on disk: SimulatedDisk) throws -> FolderStore {
        let files = disk.mount()
        try files.createDirectory("/bucket")
        try files.syncDirectory("/")
        return FolderStore(path: "/bucket", fileSystem: files)
    }

    private func failure(_ body: () throws -> Void) -> ObjectStoreError.Kind? {
        do { try body() } catch { return (error as? ObjectStoreError)?.kind }
        return nil
    }

    @Test("after a power loss at any step an object is whole or missing, and whole if its put returned")
    func powerLoss() throws {
        var outcomes: Set<Bool> = []
        for step in 1...60 {
            let disk = SimulatedDisk()
            let before = try store(on: disk)
            disk.install(.losingPower(atChange: step % 20 + 1))
            let isStored = failure { try before.put("a/b/c", [1, 2, 3]) } == nil
            var generator = SeededGenerator(seed: UInt64(step))
            _ = disk.crash(&generator)
            disk.liftFaults()
            let after = try store(on: disk)
            if try isStored || !after.listAll(prefix: "").isEmpty {
                #expect(try after.get("a/b/c", maximumByteCount: 3) == [1, 2, 3], "step \(step)")
            }
            disk.clock.advance(milliseconds: 2 * 86_400_000)
            try after.put("d", [])
            #expect(try disk.mount().contents(ofDirectory: "/bucket/.drafts").isEmpty)
            outcomes.insert(isStored)
        }
        #expect(outcomes.count == 2)
    }

    @Test("listings have the order of the keys' bytes across pages")
    func listing() throws {
        let store = try store(on: SimulatedDisk())
        let keys: [String] = (0..<1005).map { "a/\($0 % 30)/\($0)" } + ["a-b", "a0"]
        for key in keys { try store.put(key, []) }
        #expect(try store.list(prefix: "", continuation: nil).objects.count == 1000)
        for prefix in ["", "a/1", "a/1/", "b"] {
            let expected: [String] = keys.filter { $0.hasPrefix(prefix) }.sorted()
            #expect(try store.listAll(prefix: prefix).map(\.key) == expected)
        }
    }

    @Test("failures have their kinds, and a missing folder is not a missing object")
    func failures() throws {
        let disk = SimulatedDisk()
        let store = try store(on: disk)
        try store.check(name: "test")
        try store.delete("checks/test")
        let empty = try disk.mount().open("/empty", .createNew)
        #expect(failure { try store.put("a", [.file(empty, 0..<1)]) { _ in true } } == .unreadableSource)
        #expect(failure { try store.put("a", [.bytes([1])]) { _ in false } } == .cancelled)
        #expect(failure { _ = try store.get("a", maximumByteCount: 1) } == .notFound)
        #expect(failure { try store.delete("../empty") } == .refused)
        #expect(store.statistics.errors == [.delete: 1])
        let unmounted = FolderStore(path: "/other", fileSystem: disk.mount())
        #expect(failure { _ = try unmounted.get("a", maximumByteCount: 1) } == .refused)
        store.close()
        #expect(failure { try store.put("a", []) } == .cancelled)
    }
}
