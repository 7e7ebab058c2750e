import Testing

@testable import SystemIO

@Suite("Probes of the page cache")
struct PageResidencyTests {
    @Test("a probe sees later writes, spans windows, and maps a window again that had to make room")
    func windows() throws {
        let directory = try TemporaryDirectory()
        let file = try PosixFileSystem().open(directory.file("records"), .createNew)
        let edge = Int64(ProbeWindows.windowByteCount)
        let range = edge - 100..<edge + 100
        for position in [range.lowerBound, edge] {
            #expect(!file.isCached(range))
            try file.write([BufferSlice(IOBuffer(byteCount: 100))], at: position)
        }
        #expect(file.isCached(range))
        for number in 2..<Int64(ProbeWindows.limit + 9) {
            #expect(!file.isCached(number * edge..<number * edge + 1))
        }
        #expect(file.isCached(range))
    }

    @Test("written and loaded pages are cached, and dropped ones are not")
    func probes() throws {
        let directory = try TemporaryDirectory()
        let opened = try PosixFileSystem().open(directory.file("records"), .createNew)
        let file = try #require(opened as? PosixFile)
        // More pages than one call of mincore takes.
        let all: Range<Int64> = 0..<(5 << 20)
        try file.write([BufferSlice(IOBuffer(byteCount: all.count))], at: 0)
        #expect(file.isCached(all) && file.isCached(4097..<4098) && !file.isCached(1..<(9 << 20)))
        #expect(!PageResidency.wouldWait(forEndsOf: all, of: file.descriptor))
        try file.sync(.data)
        file.advise(.dontNeed, all)
        // tmpfs has no disk to drop pages to.
        if file.isCached(all) { return }
        #expect(try !file.map(byteCount: all.count, .read).isCached(byteCount: all.count))
        #expect(try file.loadIntoCache(100..<200_000))
        #expect(file.isCached(100..<200_000) && !file.isCached((4 << 20)..<(5 << 20)))
        #expect(try file.loadIntoCache(all) && !file.loadIntoCache((4 << 20)..<(9 << 20)))
    }
}
