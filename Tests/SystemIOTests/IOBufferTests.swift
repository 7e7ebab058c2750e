import Testing

@testable import SystemIO

@Suite struct IOBufferTests {
    private func pageOffset(_ buffer: IOBuffer) -> Int { Int(bitPattern: buffer.base) % 4096 }

    @Test("small buffers do not take a page each, and large ones begin at a page")
    func alignment() {
        let small = (0..<100).map { _ in IOBuffer(byteCount: 43) }
        #expect(small.count { pageOffset($0) == 0 } < 50)
        #expect(pageOffset(IOBuffer(byteCount: 64 << 10)) == 0)
    }
}
