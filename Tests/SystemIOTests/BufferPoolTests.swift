import Testing

@testable import SystemIO

@Suite("The pool of buffers")
struct BufferPoolTests {
    private let pool = BufferPool(limitByteCount: 1 << 30)

    private func use(_ count: Int, of byteCount: Int) {
        withExtendedLifetime((0..<count).map { _ in pool.takeAlways(byteCount: byteCount) }) {}
    }

    @Test("the memory of a burst is released, and that of the steady load stays")
    func idleBuffers() {
        use(10, of: 4096)
        for byteCount in [512, 640, 70_000, 1_000_000] { use(2, of: byteCount) }
        let burst = pool.keptByteCount
        pool.releaseIdle()
        #expect(pool.keptByteCount == burst)
        for _ in 0..<5 { use(3, of: 4096) }
        pool.releaseIdle()
        #expect(pool.keptByteCount == 3 * 4096)
        use(1, of: 4096)
        pool.trim()
        #expect(pool.keptByteCount == 0)
    }

    @Test("a busy pool keeps more, within its limit, and no longer than it is busy")
    func busyPool() {
        let pool = BufferPool(limitByteCount: 16 << 12, keptByteCount: 2 << 12)
        var held = (0..<20).map { _ in pool.takeAlways(byteCount: 1 << 12) }
        for (used, kept) in [(16, 2), (8, 10), (3, 5), (0, 2)] {
            while held.count > used { held.removeLast() }
            #expect(pool.keptByteCount == kept << 12 && pool.usedByteCount == held.count << 12)
        }
    }

    @Test("a new size replaces the stalest one, unless it is too large to keep")
    func changingSizes() {
        let pool = BufferPool(limitByteCount: 1 << 30, keptByteCount: 6144)
        for byteCount in [2048, 1024, 4096, 1 << 20] { _ = pool.takeAlways(byteCount: byteCount) }
        #expect(pool.keptByteCount == 1024 + 4096)
    }

    @Test("a job's buffer is zeroed and writable to its end", arguments: [1, 65_535, 65_536, 1_000_001])
    func jobBuffer(byteCount: Int) {
        let buffer = IOBuffer.forJob(byteCount: byteCount)
        #expect(buffer.byteCount == byteCount && (0..<byteCount).allSatisfy { buffer.byte(at: $0) == 0 })
        buffer.copy(BufferSlice(IOBuffer(copying: [7])), to: byteCount - 1)
        #expect(buffer.byte(at: byteCount - 1) == 7)
    }

    @Test("a buffer holds what was asked for, and wastes at most a fifth")
    func sizes() {
        for wanted in stride(from: 512, to: 300_000, by: 61) {
            let byteCount = BufferPool.byteCount(toHold: wanted)
            #expect(wanted <= byteCount && byteCount * 4 <= wanted * 5)
        }
    }
}
