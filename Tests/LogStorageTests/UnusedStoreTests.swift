import Testing

@testable import LogStorage

@Suite("A store that is opened without its logs, as for formatting")
struct UnusedStoreTests {
    @Test("is as clean afterwards as it was before", arguments: [true, false])
    func keepsItsState(wasClean: Bool) throws {
        let node = try JournalFixture()
        if wasClean {
            node.manager.close()
            node.manager.store.markCleanShutdown(brokerEpoch: 7)
        }
        node.kill()
        try node.start()
        node.manager.store.closeUnused(newPaths: [])
        node.kill()
        try node.start()
        #expect(node.manager.store.cleanShutdown?.brokerEpoch == (wasClean ? 7 : nil))
    }
}
