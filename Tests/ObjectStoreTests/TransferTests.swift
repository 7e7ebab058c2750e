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

    @Test("an upload goes on with a tenth of 500 KB/s, but not with a trickle", arguments: [50_000, 100])
    func slowUpload(bytesPerSecond: Int) throws {
        let transfer = try makeTransfer()
        transfer.upload = PartReader([.bytes([UInt8](repeating: 0, count: 1 << 20))])
        transfer.extendDeadline()
        for _ in 0..<20 where transfer.shouldContinue() {
            transfer.sendContent(atMost: bytesPerSecond) { _ in }
            clock.advance(milliseconds: 1000)
        }
        #expect((transfer.failure == nil) == (bytesPerSecond == 50_000))
    }
}
