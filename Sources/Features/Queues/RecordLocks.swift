/// The records of a share partition that members hold.
struct RecordLocks {
    struct Lock: Equatable, Sendable {
        /// Identifies the `Delivery` that has taken the lock.
        let delivery: Int
        let deliveryCount: Int16
        /// On the monotonic clock; nil until the records are sent.
        var deadline: Int64?
        let member: ShareMember
    }

    typealias Run = RunMap<Lock>.Run

    private(set) var byOffset = RunMap<Lock>()
    private var counts: NameDictionary<Int> = [:]
    /// No lock expires before this time. Acknowledgements leave it as it is, so they need no timers.
    private(set) var earliestDeadline = Int64.max
    var lastDelivery = 0

    var recordCount: Int { byOffset.offsetCount }

    func recordCount(of member: ShareMember) -> Int { counts[member.id] ?? 0 }

    mutating func add(_ offsets: Range<Int64>, _ lock: Lock) {
        byOffset.set(offsets, to: lock)
        counts[lock.member.id, default: 0] += offsets.count
    }

    mutating func setDeadline(of run: Run, to deadline: Int64) {
        var lock = run.value
        lock.deadline = deadline
        byOffset.set(run.offsets, to: lock)
        earliestDeadline = min(earliestDeadline, deadline)
    }

    mutating func remove(_ run: Run) {
        byOffset.remove(run.offsets)
        let left = recordCount(of: run.value.member) - run.offsets.count
        counts[run.value.member.id] = left > 0 ? left : nil
    }

    mutating func removeExpired(_ now: Int64) -> [Run] {
        if now < earliestDeadline { return [] }
        let expired = byOffset.all.filter { ($0.value.deadline ?? .max) <= now }
        for run in expired { remove(run) }
        earliestDeadline = byOffset.all.compactMap(\.value.deadline).min() ?? .max
        return expired
    }
}
