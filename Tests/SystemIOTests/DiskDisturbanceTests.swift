import Testing

@testable import SystemIO

@Suite("Counters of disks, and faults that are injected into them")
struct DiskDisturbanceTests {
    @Test("a device is found by its numbers, and an unlisted one gets the sum of all")
    func counters() {
        let text = """
             254       0 vda 10 7 100 25 20 84 200 30 0 19 57
             259     300 nvme0n1 1 0 2 0 3 0 4 0 0 0 0
            not a device
            """
        func found(_ device: UInt64) -> [UInt64] {
            let counters = DiskCounters(statistics: text, device: device)
            return [counters.byteCount / 512, counters.requestCount]
        }
        #expect(found(0xFE00) == [300, 30])
        #expect(found(0x11_032C) == [6, 4])
        #expect(found(0x2A) == [306, 34])
    }

    @Test("a fault is read from its text, and any other text is none")
    func text() {
        let all: [DiskDisturbance] = [
            .slow(milliseconds: 7), .stall(milliseconds: 4, periodMilliseconds: 5), .hang, .freeze, .full,
        ]
        for one in all { #expect(DiskDisturbance("\(one)\n") == one) }
        for text in ["", "slow", "slow -1", "stall 4", "hang on", "fast"] {
            #expect(DiskDisturbance(text) == nil)
        }
    }

    @Test("a stall holds syncs until its end, and no number traps")
    func release() {
        let stall = DiskDisturbance.stall(milliseconds: 4, periodMilliseconds: 5)
        #expect(stall.release(ofSyncAt: 11_000_000) == 14_000_000)
        #expect(stall.release(ofSyncAt: 14_500_000) == 14_500_000)
        #expect(DiskDisturbance.slow(milliseconds: .max).release(ofSyncAt: 1) == .max)
        #expect(DiskDisturbance.stall(milliseconds: .max, periodMilliseconds: 0).release(ofSyncAt: 1) == .max)
    }
}
