import SimulationKit
import SystemIO
import Testing

@testable import ObjectStore

/// The tests play libcurl's part, so nothing is sent.
@Suite struct TransferTests {
    private let clock = SimulatedClock()

    private func makeTransfer() throws -> Transfer {
        Transfer(ConnectionPool(try options().settings), clock: clock)
    }

    @Test("an upload goes on with 10 KB/s, but not with a trickle", arguments: [10_000, 100])
    func slowUpload(bytesPerSecond: Int) throws {
        let transfer = try makeTransfer()
        transfer.upload = PartReader([.bytes([UInt8](repeating: 0, count: 1 << 20))])
        transfer.extendDeadline()
        transfer.sendContent(atMost: 256 << 10) { _ in }
        for second in 0..<20 where transfer.shouldContinue() {
            transfer.noteSent(totalByteCount: Int64(second * bytesPerSecond))
            clock.advance(milliseconds: 1000)
        }
        #expect((transfer.failure == nil) == (bytesPerSecond == 10_000))
    }

    @Test("a scan gets whole pieces, and continues after the last one when a response breaks off")
    func scan() throws {
        var pieces: [Int: String] = [:]
        let scan = ObjectScan(byteCounts: [2, 4, 1]) { number, piece in
            pieces[number] = String(decoding: piece.range.map { piece.buffer.byte(at: $0) }, as: UTF8.self)
        }
        func respond(to range: String, _ status: Int, from first: Int, _ parts: String...) throws -> Bool {
            #expect(scan.beginRequest() == range)
            let transfer = try makeTransfer()
            transfer.scan = scan
            transfer.receiveHeader("HTTP/1.1 \(status)")
            transfer.receiveHeader("Content-Range: bytes \(first)-6/7")
            return parts.map { Array($0.utf8) }.allSatisfy { transfer.receiveBody($0.span.bytes) }
        }
        #expect(try respond(to: "bytes=0-6", 206, from: 0, "a", "bcd"))
        #expect(try respond(to: "bytes=2-6", 503, from: 2, "slow down"))
        #expect(try !respond(to: "bytes=2-6", 206, from: 0, "abcd"))
        #expect(try !respond(to: "bytes=2-6", 206, from: 2, "cdefg", "excess"))
        #expect(pieces == [0: "ab", 1: "cdef", 2: "g"])
    }
}
