import Base
internal import TextFormats

/// The line that says how a phase goes.
struct Progress {
    private static let periodNanoseconds: UInt64 = 1_000_000_000

    private let start: UInt64
    /// The rates are those between the two.
    private var earlier: (counts: Counts, time: UInt64)
    private var later: (counts: Counts, time: UInt64)
    private var now: UInt64

    init(start: UInt64, _ counts: Counts) {
        (self.start, now, earlier, later) = (start, start, (counts, start), (counts, start))
    }

    mutating func note(_ counts: Counts, at time: UInt64) {
        now = max(now, time)
        if now - later.time >= Self.periodNanoseconds { (earlier, later) = (later, (counts, now)) }
    }

    func line(_ title: String, unreadCount: Int, _ tallies: [Tally]) -> String {
        var parts = [title, "\((now - start) / 1_000_000_000) s"]
        let (counts, seconds) = (later.counts - earlier.counts, Double(later.time - earlier.time) / 1e9)
        for name in [Counts.Name.written, .read, .failed] where counts[name] > 0 {
            parts.append("\(name) \(DecimalText.grouped(Int64(Double(counts[name]) / seconds)))/s")
        }
        if unreadCount > 0 { parts.append("unread \(DecimalText.grouped(Int64(unreadCount)))") }
        let latency = tallies.map { $0.written.withLock { $0.recentLatency } }.histogram
        if latency.count > 0 {
            parts.append("ack p99 \(DurationText.format(nanoseconds: latency.percentile(99)))")
        }
        return parts.joined(separator: "  ")
    }
}
