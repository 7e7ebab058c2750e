import Testing

@testable import ClusterBackup

@Suite struct RestoreWindowTests {
    @Test("a restoration fills its link, and queues only seconds of it", arguments: [500_000, 500_000_000])
    func link(bytesPerSecond: Int) {
        var window = RestoreWindow(now: 0)
        var (now, queued, longest): (UInt64, UInt64, UInt64) = (0, 0, 0)
        // A minute of the link in batches of 100 ms, with round trips of 150 ms.
        for _ in 0..<600 {
            window.add(bytesPerSecond / 10)
            queued += 100
            longest = max(longest, queued)
            guard window.isFull else { continue }
            now += exchange(&queued, with: 0) + 150
            window.reopen(now: now * 1_000_000)
        }
        #expect(longest < 5_000)
        #expect(now + queued < 66_000)
    }
}
