import Testing

@testable import LogStorage

@Suite("The unchecked bytes of a segment")
struct UncheckedBytesTests {
    @Test("a range in the middle stays verified until it is loaded again")
    func middle() {
        var bytes = UncheckedBytes(0..<100)
        bytes.remove(40..<50)
        bytes.remove(50..<60)
        #expect(!bytes.overlaps(40..<60) && bytes.overlaps(39..<60))
        #expect(bytes.first(in: 45..<70) == 60)
        bytes.insert(from: 55, to: 120)
        #expect(bytes.first(in: 45..<70) == 55 && bytes.overlaps(119..<120))
        bytes.remove(55..<120)
        bytes.remove(0..<40)
        #expect(bytes.isEmpty)
    }

    @Test("bytes that replace truncated ones do not inherit their check")
    func truncation() {
        var bytes = UncheckedBytes(0..<100)
        bytes.remove(40..<60)
        bytes.truncate(to: 50)
        bytes.insert(from: 90, to: 100)
        #expect(bytes.first(in: 40..<60) == 50)
    }

    @Test("with many readers, checks are forgotten and none is invented")
    func bound() {
        var bytes = UncheckedBytes(0..<200)
        let odd = stride(from: Int64(1), to: 200, by: 2)
        for position in odd { bytes.remove(position..<position + 1) }
        #expect(odd.allSatisfy { bytes.overlaps($0 - 1..<$0) })
        #expect(odd.count { !bytes.overlaps($0..<$0 + 1) } == 16)
    }
}
