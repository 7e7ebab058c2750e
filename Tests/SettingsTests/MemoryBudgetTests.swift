import Settings
import Testing

@Suite struct MemoryBudgetTests {
    /// Requests, responses, sockets, free buffers, tails, compaction and queues, in MiB.
    private func parts(_ file: String = "", available: Int) throws -> [Int] {
        let budget = MemoryBudget(try startingValues(file), availableByteCount: available << 20)
        return [
            budget.requestByteCount, budget.responseByteCount, budget.socketByteCount, budget.keptByteCount,
            budget.tailByteCount, budget.compactionByteCount, budget.postponedByteCount,
        ].map { $0 >> 20 }
    }

    @Test("the parts follow the container's limit or the setting, up to their maximums")
    func shares() throws {
        #expect(try parts(available: 512) == [64, 64, 128, 16, 16, 32, 64])
        #expect(try parts("dmq.memory.bytes=536870912", available: 65536) == parts(available: 512))
        #expect(try parts(available: 65536) == [1024, 256, 16384, 64, 64, 128, 512])
        #expect(try parts(available: 0) == parts(available: 128))
    }

    @Test("a setting for a part overrides its share")
    func overrides() throws {
        let names = [
            "dmq.request.memory.bytes", "dmq.tail.memory.bytes", "log.cleaner.dedupe.buffer.size",
            "dmq.share.max.postponed.bytes",
        ]
        let file = names.map { "\($0)=209715200\n" }.joined()
        #expect(try parts(file, available: 512) == [200, 64, 128, 16, 200, 200, 200])
        #expect(try parts("queued.max.request.bytes=209715200", available: 512)[0] == 64)
        #expect(try parts("queued.max.request.bytes=2097152", available: 512)[0] == 2)
        #expect(try parts("log.cleaner.threads=4", available: 512)[5] == 8)
    }
}
