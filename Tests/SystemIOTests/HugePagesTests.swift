import Testing

@testable import SystemIO

@Suite("Huge pages for the heap")
struct HugePagesTests {
    @Test("only whole huge pages of malloc's heaps are candidates, and no stack, buffer or file")
    func candidates() {
        let maps = """
            55d000100000-55d000500000 rw-p 00000000 00:00 0                          [heap]
            7f0000000000-7f0000421000 rw-p 00000000 00:00 0\u{20}
            7f0000421000-7f0004000000 ---p 00000000 00:00 0
            7f0004000000-7f0004021000 rw-p 00000000 00:00 0
            7f0008001000-7f0008801000 rw-p 00000000 00:00 0
            7f000c000000-7f000ca00000 rw-p 00000000 fe:00 12                         /data/a b-0/0.index
            7ffc00000000-7ffc00800000 rw-p 00000000 00:00 0                          [stack]
            """
        #expect(HugePages.candidates(inMaps: maps) == [0x55d0_0020_0000, 0x7f00_0000_0000, 0x7f00_0020_0000])
    }
}
