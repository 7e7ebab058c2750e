internal import Base

/// A node's rate meters: one for each quota and group of clients that shares it. Lanes cache the meters that
/// they look up, so that requests take no lock.
package final class QuotaMeters: Sendable {
    private struct Key: Hashable {
        let kind: QuotaKind
        let scope: QuotaScope
    }

    private let meters = Locked<[Key: RateMeter]>([:])
    let windowCount: Int
    let windowSeconds: Int

    /// Clients choose their IDs and could make as many up as they like; each takes about a kilobyte here.
    /// Half of it must hold the three meters of every active client.
    static let defaultCount = 100_000
    private let maximumCount: Int

    package init(windowCount: Int, windowSeconds: Int, maximumCount: Int = defaultCount) {
        self.maximumCount = maximumCount
        self.windowCount = windowCount
        self.windowSeconds = windowSeconds
    }

    /// The meter of a quota; the same for every lane that asks.
    func meter(_ kind: QuotaKind, _ scope: QuotaScope, now: UInt64) -> RateMeter {
        meters.withLock { meters in
            let key = Key(kind: kind, scope: scope)
            if let known = meters[key] { return known }
            if meters.count >= maximumCount { makeRoom(&meters, now: now) }
            let made = RateMeter(windowCount: windowCount, windowSeconds: windowSeconds)
            meters[key] = made
            return made
        }
    }

    /// Evicts idle meters, which are equivalent to new ones. If too many remain, all are dropped, so that
    /// memory stays bounded whatever clients do.
    private func makeRoom(_ meters: inout [Key: RateMeter], now: UInt64) {
        meters = meters.filter { $0.value.total(now: now) > 0 }
        if meters.count > maximumCount / 2 { meters.removeAll() }
    }

    var count: Int { meters.withLock { $0.count } }
}
