internal import Synchronization

/// Counts the open segments of a node against `dmq.open.segments.max`. Thread-safe.
///
/// One unit stands for at most one descriptor and two mappings. A segment with its offset and time index is
/// one, and so is a transaction index, and each file that only waits for a sync.
public final class FileBudget: Sendable {
    /// How much of the budget is used, in eighths.
    enum Level: Int {
        /// Recovery closes what it has finished with. It needs further files for its syncs.
        case recovery = 4
        /// Lanes close segments. The rest of the budget bridges the syncs that this needs.
        case closing = 6
        /// Reads of closed segments are refused, so that slow consumers leave room for producers.
        case reads = 7
        /// Appends that need another file are refused.
        case appends = 8
    }

    private let largestLimit: Int
    private let descriptorLimit: Int?
    /// The limit that the connections leave room for.
    private let wantedLimit: Atomic<Int>
    private let currentLimit: Atomic<Int>
    private let used = Atomic(0)
    private let cacheCount = Atomic(0)
    private let evictions = Atomic(0)
    private let refusals = Atomic(0)

    /// - Parameter descriptorLimit: that of the process, if the budget is to make room for connections.
    public init(limit: Int = Int(Int32.max), descriptorLimit: Int? = nil) {
        largestLimit = min(limit, Int(Int32.max))
        self.descriptorLimit = descriptorLimit
        wantedLimit = Atomic(largestLimit)
        currentLimit = Atomic(largestLimit)
    }

    public var limit: Int { currentLimit.load(ordering: .relaxed) }

    /// Leaves descriptors for `count` connections, and an eighth for other uses, but keeps a sixteenth.
    /// Call it periodically, from one thread.
    public func noteConnections(_ count: Int) {
        guard let total = descriptorLimit else { return }
        let wanted = min(max(total - total / 8 - count, total / 16), largestLimit)
        wantedLimit.store(wanted, ordering: .relaxed)
        // Falls only as segments are closed, so that a burst of connections gets no request refused.
        let needed = usedCount * Level.appends.rawValue / Level.closing.rawValue
        currentLimit.store(max(wanted, min(limit, needed)), ordering: .relaxed)
    }

    /// The limit that leaves a quarter of a process's descriptors and mappings to connections, journals,
    /// files that are being rewritten, and the heap. Nil stands for an unknown number.
    public static func limit(descriptors: Int?, mappings: Int?) -> Int {
        let count = min(descriptors ?? .max, (mappings ?? .max) / 2)
        return count - count / 4
    }

    public var usedCount: Int { used.load(ordering: .relaxed) }
    /// The segments that were closed to make room.
    public var evictionCount: Int { evictions.load(ordering: .relaxed) }
    /// The appends and reads for which no room could be made.
    public var refusalCount: Int { refusals.load(ordering: .relaxed) }

    /// A line for the cluster's health while segments are opened faster than they can be closed.
    public var warning: String? {
        exceeds(.reads) ? "it has \(usedCount) of \(limit) segments open (dmq.open.segments.max)" : nil
    }

    func excess(over level: Level) -> Int { usedCount - count(at: level) }

    func exceeds(_ level: Level) -> Bool { excess(over: level) > 0 }

    /// What each `FileCache` may keep open while nothing is refused.
    var share: Int { count(at: .closing) / max(cacheCount.load(ordering: .relaxed), 1) }

    private func count(at level: Level) -> Int {
        (level == .closing ? wantedLimit.load(ordering: .relaxed) : limit) * level.rawValue / 8
    }

    func add(_ change: Int) { if change != 0 { used.add(change, ordering: .relaxed) } }
    func addCache() { cacheCount.add(1, ordering: .relaxed) }
    func noteEviction() { evictions.add(1, ordering: .relaxed) }
    func noteRefusal() { refusals.add(1, ordering: .relaxed) }
}
