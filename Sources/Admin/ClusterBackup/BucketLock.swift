import Base
internal import ClusterTools
internal import ObjectStore
import SystemIO

/// Keeps two runs of `dmq backup` out of one prefix, without conditional writes, in which servers differ.
///
/// A run writes an object of its own and then lists all. Of two runs, at least one sees the other and gives
/// up. The object of a killed run expires by the store's clock, and the next run deletes it.
final class BucketLock {
    private let store: any ObjectStore
    private let clock: any TimeSource
    private let key = "\(BucketLock.prefix)\(SystemRandom.seed())"
    private var nextRenewal: UInt64 = 0

    static let prefix = "locks/"
    /// Longer than a request with all its retries.
    private static let expiryMilliseconds: Int64 = 300_000
    private static let renewalMilliseconds = 30_000

    init(_ store: any ObjectStore, clock: any TimeSource) throws {
        self.store = store
        self.clock = clock
        try claim()
    }

    deinit { try? store.delete(key) }

    /// Call it before each change.
    /// - Throws: if this run has paused for so long that another has taken over.
    func renew() throws {
        if clock.monotonicNanoseconds() < nextRenewal { return }
        if try store.listAll(prefix: key).isEmpty {
            throw CommandFailure("another command has taken over the backup in \(store.url)")
        }
        try claim()
    }

    private func claim() throws {
        let start = clock.monotonicNanoseconds()
        try store.put(key, [])
        let locks = try store.listAll(prefix: Self.prefix)
        let now = locks.map(\.modifiedMilliseconds).max() ?? 0
        for other in locks where other.key != key {
            guard now.subtractingSaturated(other.modifiedMilliseconds) > Self.expiryMilliseconds else {
                throw CommandFailure(
                    "another command uses the backup in \(store.url); if it was killed, wait "
                        + "\(Self.expiryMilliseconds / 60_000) minutes or delete \(other.key)")
            }
            try store.delete(other.key)
        }
        nextRenewal = start.adding(milliseconds: Self.renewalMilliseconds)
    }
}
