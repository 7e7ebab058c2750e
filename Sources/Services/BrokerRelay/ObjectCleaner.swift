internal import Base
internal import ObjectStore
internal import Replication

/// Removes a broker's own objects, and those that other brokers of its cluster have left behind.
///
/// No object is a copy that anything depends on: one that goes too early costs a fetch. Each key still waits
/// for a whole round before its deletion, so that a wrong clock does not even cost that.
final class ObjectCleaner: Sendable {
    private struct State {
        /// The keys that were added in this round, and in the previous one.
        var young: [String] = []
        var old: [String] = []
        var deletionCount = 0
        /// A broker lists only after its start, a change of brokers, or a sign of objects.
        var shouldList = true
        /// The rounds in which it still lists after the last sign of objects.
        var watchCount = 0
        var isListing = false
        var hasSeenObjects = false
        var deletionFailure: String?
        var listingFailure: String?
    }

    /// The time between two calls of `beginRound`.
    let roundMilliseconds: Int64
    private let bucket: RelayStore
    private let keys: RelayKeys
    private let state = Locked(State())

    /// An object of this age has outlived its owner's rounds twice.
    private static let leftoverRoundCount: Int64 = 4
    /// An upload that has timed out can reach the bucket after its deletion.
    private static let watchRoundCount = 8
    /// Bounds the keys in memory. Later listings find the rest.
    private static let leftoverLimit = 10_000

    init(_ bucket: RelayStore, _ keys: RelayKeys, retentionMilliseconds: Int64) {
        self.bucket = bucket
        self.keys = keys
        roundMilliseconds = retentionMilliseconds / 2
    }

    /// Why objects stay. A cluster that has none is not told about failed listings.
    var failure: String? {
        state.withLock { $0.hasSeenObjects ? $0.deletionFailure ?? $0.listingFailure : nil }
    }

    /// An upload has ended. Its object may exist also after an error.
    func add(_ key: String) { state.withLock { $0.young.append(key) } }

    func noteBrokerChange() { state.withLock { $0.shouldList = true } }

    func beginRound(wallClockMilliseconds now: Int64) {
        let (due, pending): ([String], NameSet?) = state.withLock { state in
            let due = exchange(&state.old, with: exchange(&state.young, with: []))
            if !due.isEmpty { (state.watchCount, state.hasSeenObjects) = (Self.watchRoundCount, true) }
            if state.watchCount > 0 { (state.watchCount, state.shouldList) = (state.watchCount - 1, true) }
            let lists = state.shouldList && !state.isListing && state.deletionCount == 0
            if lists { (state.shouldList, state.isListing) = (false, true) }
            state.deletionCount += due.count
            return (due, lists ? NameSet(due + state.old) : nil)
        }
        if let pending {
            let age = roundMilliseconds * Self.leftoverRoundCount
            findLeftovers(before: UInt64(clamping: now.subtractingSaturated(age)), except: pending)
        }
        for key in due { delete(key) }
    }

    /// After a failure, a later listing finds the object again.
    private func delete(_ key: String) {
        bucket.run(.clean) { store throws(ObjectStoreError) -> Void in
            try store.delete(key)
        } then: { [self] result in
            state.withLock { state in
                invariant(state.deletionCount > 0, "the deletion of \(key) was not counted")
                state.deletionCount -= 1
                state.deletionFailure = nil
                guard case .failure(let error) = result else { return }
                (state.deletionFailure, state.shouldList) = (error.description, true)
            }
        }
    }

    private func findLeftovers(before time: UInt64, except pending: NameSet) {
        bucket.run(.clean) { [self] store throws(ObjectStoreError) -> [String]? in
            try list(store, before: time)?.filter { !pending.contains($0) }
        } then: { [self] result in
            state.withLock { state in
                invariant(state.isListing, "a listing ends that has not begun")
                (state.isListing, state.listingFailure) = (false, nil)
                switch result {
                case .success(nil): state.deletionFailure = nil
                case .success(let found?):
                    state.young += found
                    state.watchCount = Self.watchRoundCount
                case .failure(let error): (state.listingFailure, state.shouldList) = (error.description, true)
                }
            }
        }
    }

    /// - Returns: nil if the cluster has no objects, also no younger ones.
    private func list(_ store: any ObjectStore, before time: UInt64) throws(ObjectStoreError) -> [String]? {
        var found: [String] = []
        var continuation: String?
        repeat {
            let page = try store.list(prefix: keys.prefix, continuation: continuation)
            for listed in page.objects {
                guard let object = keys.object(at: listed.key) else { continue }
                if object.milliseconds >= time || found.count == Self.leftoverLimit { return found }
                found.append(listed.key)
            }
            continuation = page.continuation
        } while continuation != nil
        return found.isEmpty ? nil : found
    }
}
