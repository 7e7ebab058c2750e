/// Work that uses a disk while no producer waits for it.
public enum BackgroundWork: Int, CaseIterable, Sendable {
    case backlog, compaction, upload, scrub

    /// Consumers wait for a backlog, a disk fills up without compaction and uploads, and a scrub has days.
    var weight: Int {
        switch self {
        case .backlog: 4
        case .compaction, .upload: 2
        case .scrub: 1
        }
    }
}

/// The syncs and journal frames that appends have waited for.
struct AppendWaits {
    var count = 0
    var nanoseconds: UInt64 = 0

    /// The mean in seconds; nil if there was no wait.
    func mean(since earlier: AppendWaits) -> Double? {
        if count <= earlier.count { return nil }
        return Double(nanoseconds &- earlier.nanoseconds) / Double(count - earlier.count) / 1e9
    }
}

/// How many bytes of `BackgroundWork` may be in flight on average beside appends. Like the congestion window
/// of a connection, it grows until appends wait twice as long as without that work. Times are monotonic
/// nanoseconds.
struct BackgroundWindow {
    private(set) var byteCount = BackgroundWindow.smallestByteCount
    /// The mean wait of appends, in seconds, with little or no other work.
    private var usualWait: Double?
    private var roundStart: UInt64 = 0
    private var lastWaitTime: UInt64 = 0
    private var waits = AppendWaits()
    /// Until when each kind of work counts as running.
    private var activeUntil = [UInt64](repeating: 0, count: BackgroundWork.allCases.count)

    /// Even on an overloaded disk all work advances.
    static let smallestByteCount = 128 << 10
    static let largestByteCount = 4 << 20
    private static let roundNanoseconds: UInt64 = 50_000_000
    /// Work and waits are taken to have ended after this time.
    private static let memoryNanoseconds: UInt64 = 500_000_000
    /// Appends may wait this many times as long as usual.
    private static let toleratedFactor = 2.0

    /// The part of the window that `work` gets among the kinds that are running.
    func share(of work: BackgroundWork, now: UInt64) -> Int {
        let running = BackgroundWork.allCases.lazy.filter { $0 == work || now < activeUntil[$0.rawValue] }
        return byteCount * work.weight / running.reduce(0) { $0 + $1.weight }
    }

    mutating func noteRequest(of work: BackgroundWork, now: UInt64) {
        activeUntil[work.rawValue] = now + Self.memoryNanoseconds
    }

    /// Ends a round if it is due.
    mutating func update(_ total: AppendWaits, now: UInt64) {
        guard now >= roundStart + Self.roundNanoseconds else { return }
        let lastExpiry = activeUntil.max() ?? 0
        let wasUsed = lastExpiry >= roundStart + Self.memoryNanoseconds
        defer { (waits, roundStart) = (total, now) }
        if now >= lastExpiry { byteCount = Self.smallestByteCount }
        guard let wait = total.mean(since: waits) else {
            if wasUsed, now >= lastWaitTime + Self.memoryNanoseconds { resize(by: 2) }
            return
        }
        lastWaitTime = now
        var usual = usualWait ?? wait
        // With a larger window the waits include its effect, so they may only lower the usual one.
        if !wasUsed || wait < usual || byteCount == Self.smallestByteCount {
            usual += (min(wait, 4 * usual) - usual) / (wasUsed ? 32 : 4)
        }
        usualWait = max(usual, 1e-6)
        if wait > usual * Self.toleratedFactor {
            resize(by: 0.5)
        } else if wasUsed {
            resize(by: 1.25)
        }
    }

    private mutating func resize(by factor: Double) {
        byteCount = min(max(Int(Double(byteCount) * factor), Self.smallestByteCount), Self.largestByteCount)
    }
}
