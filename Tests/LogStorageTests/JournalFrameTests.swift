import Base
import SystemIO
import Testing

@testable import LogStorage

@Suite("A frame that lanes fill side by side")
struct JournalFrameTests {
    @Test("the writer gets entries that are copied after the frame has grown and was sealed")
    func lateCopies() throws {
        let (frame, member) = (JournalFrame(), JournalMember {})
        let (size, hasBegun, seen) = (30_000, Locked(false), Locked<[UInt8]>([]))
        frame.members = [member]
        member.copying.acquire()
        let places = (0..<20).map { _ in frame.reserve(entryByteCount: size) }
        let writer = try JoinableThread(name: "writer") {
            hasBegun.withLock { $0 = true }
            frame.awaitEntries()
            let ends = places.flatMap { [$0.position, $0.position + size - 1] }
            seen.withLock { $0 = ends.map(frame.buffer.byte) }
        }
        while !hasBegun.withLock({ $0 }) {}
        for (number, place) in places.enumerated() {
            let entry = IOBuffer(copying: Array(repeating: UInt8(number + 1), count: size))
            place.buffer.copy(BufferSlice(entry), to: place.position)
        }
        member.copying.release()
        writer.join()
        let expected: [UInt8] = (1...20).flatMap { [$0, $0] }
        #expect(seen.withLock { $0 } == expected)
    }
}
