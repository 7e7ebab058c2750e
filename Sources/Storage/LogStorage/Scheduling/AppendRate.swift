/// Measures how busy one log is, and whether it therefore bypasses the journal. On the log's lane.
struct AppendRate {
    private(set) var bypassesJournal = false
    private var byteCount = 0
    private var roundStart: UInt64 = 0
    private var bytesPerSecond = 0.0
    /// From 0.5 to 1.5, so that logs with equal rates do not all change over at once.
    private let weight: Double

    /// - Parameter number: differs between logs. Consecutive ones get evenly spread weights.
    init(number: UInt64) { weight = 0.5 + Double((number &* 0x9E37_79B9_7F4A_7C15) >> 54) / 1024 }

    /// Counts bytes that are made durable. Most calls only read one atomic.
    @inline(__always)
    mutating func add(_ count: Int, _ scheduler: DiskScheduler) {
        byteCount += count
        let start = scheduler.roundStart
        if start > roundStart { endRound(at: start, scheduler) }
    }

    private mutating func endRound(at time: UInt64, _ scheduler: DiskScheduler) {
        let seconds = Double(time - roundStart) / 1e9
        // The average covers about a second.
        bytesPerSecond += (Double(byteCount) / seconds - bytesPerSecond) * min(seconds, 1)
        (byteCount, roundStart) = (0, time)
        bypassesJournal = scheduler.bypassesJournal(at: Int(min(bytesPerSecond * weight, 1e15)))
    }
}
