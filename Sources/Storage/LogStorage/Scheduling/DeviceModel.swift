internal import Base
internal import SystemIO

/// The load of a log directory's device, from all processes, and what is known of its limits.
public struct DiskUse: Equatable, Sendable {
    /// What a device has too little of.
    public enum Limit: String, CaseIterable, Sendable { case bytes, requests }

    public var bytesPerSecond = 0.0
    public var requestsPerSecond = 0.0
    /// The most that the device has lately done while appends queued; 0 until they have.
    public var byteCapacity = 0.0
    public var requestCapacity = 0.0
    /// Empty unless appends queue.
    public var reachedLimits: [Limit] = []
}

/// Learns the limits of a device, and decides which logs bypass the journal.
///
/// The journal saves requests and doubles the bytes. While the device is short of bytes, more and more of the
/// busiest logs therefore sync their segments. When that has used up the requests, the bytes fall below
/// their limit, and logs return.
struct DeviceModel {
    /// Nil if the kernel does not list the device.
    private(set) var use: DiskUse?
    /// Logs that append more bytes a second than this bypass the journal; nil while all use it.
    private(set) var directRate: Double?
    /// How long appends wait without a queue, in seconds.
    private var leastWait = Double.infinity
    private var queuedRoundCount = 0
    private var counters: DiskCounters?
    private var waits = AppendWaits()

    /// A limit counts as reached from this part of the capacity on.
    private static let fullShare = 0.94
    /// A sync writes the log's last block again, and metadata. Smaller ones save too few bytes.
    private static let smallestSyncByteCount = 20_480.0
    /// The factors for `directRate`, and for the capacities, which fall when a volume's credits are spent.
    private static let steps = (more: 0.9, fewer: 1.03, decay: 0.999)

    /// Takes the shortest wait of a round. A sync that had nothing to write must not count forever.
    mutating func noteLeastWait(_ wait: Double) {
        if wait < leastWait {
            leastWait = leastWait.isFinite ? max(wait, leastWait / 2) : wait
        } else if queuedRoundCount == 0 {
            leastWait = min(wait, leastWait * 1.01)
        }
    }

    /// Ends a round that has lasted `seconds`.
    /// - Parameter busiestRate: the highest `AppendRate` that a log has reported in it.
    mutating func update(_ new: DiskCounters, _ total: AppendWaits, seconds: Double, busiestRate: Double) {
        defer { (counters, waits) = (new, total) }
        let wait = total.mean(since: waits)
        guard let old = counters, let busy = new.busyMilliseconds, let oldBusy = old.busyMilliseconds else {
            return
        }
        // Waits alone prove nothing, because they include the time until a busy lane sees the completion.
        // The kernel counts the busy time in lumps while requests are slow.
        let isBusy =
            Double(busy.subtractingSaturated(oldBusy)) >= (queuedRoundCount > 0 ? 500 : 900) * seconds
        let isSlow = wait ?? 0 >= 3 * leastWait + 0.002
        queuedRoundCount = isBusy && isSlow ? queuedRoundCount + 1 : 0
        let use = measure(
            bytes: Double(new.byteCount.subtractingSaturated(old.byteCount)) / seconds,
            requests: Double(new.requestCount.subtractingSaturated(old.requestCount)) / seconds)
        self.use = use
        if let wait, queuedRoundCount > 1, use.bytesPerSecond >= Self.fullShare * use.byteCapacity {
            directRate = max((directRate ?? busiestRate) * Self.steps.more, Self.smallestSyncByteCount / wait)
        } else {
            directRate = directRate.map { $0 * Self.steps.fewer }
        }
        if directRate ?? 0 > busiestRate { directRate = nil }
    }

    /// Forgets the load, which no round keeps up to date any more.
    mutating func rest() {
        queuedRoundCount = 0
        if use != nil { use = measure(bytes: 0, requests: 0) }
    }

    private func measure(bytes: Double, requests: Double) -> DiskUse {
        var use = use ?? DiskUse()
        // A volume lets checkpoints exceed its limit for a moment, so a queue's rates are averaged.
        let weight: Double = queuedRoundCount > 2 ? 0.3 : 1
        let bytes = weight * bytes + (1 - weight) * use.bytesPerSecond
        let requests = weight * requests + (1 - weight) * use.requestsPerSecond
        (use.bytesPerSecond, use.requestsPerSecond, use.reachedLimits) = (bytes, requests, [])
        // In the first round a throttled volume spends what it has saved up.
        guard queuedRoundCount > 1 else { return use }
        use.byteCapacity = Self.capacity(use.byteCapacity, after: bytes)
        use.requestCapacity = Self.capacity(use.requestCapacity, after: requests)
        let (byteShare, requestShare) = (
            bytes / max(use.byteCapacity, 1), requests / max(use.requestCapacity, 1)
        )
        // A steady load is at its own peak in both, so the size of its requests has to decide.
        let size = bytes / max(requests, 1)
        let isFull = min(byteShare, requestShare) >= Self.fullShare
        if isFull ? size > 16_384 : byteShare >= requestShare { use.reachedLimits.append(.bytes) }
        if isFull ? size < 65_536 : byteShare < requestShare { use.reachedLimits.append(.requests) }
        // Whichever limit binds has become lower if neither is reached.
        if max(byteShare, requestShare) < Self.fullShare {
            use.byteCapacity *= 0.99
            use.requestCapacity *= 0.99
        }
        return use
    }

    /// Rises in steps, because a single round may include the end of a stall.
    private static func capacity(_ known: Double, after rate: Double) -> Double {
        known == 0 ? rate : rate > known ? known + (rate - known) / 4 : known * steps.decay
    }
}
