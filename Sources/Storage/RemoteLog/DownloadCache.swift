public import ObjectStore

/// Identifies a chunk or the index of a segment.
public struct DownloadKey: Hashable, Sendable {
    private let segment: RemoteSegment
    private let chunk: Int

    public init(_ segment: RemoteSegment, chunk: Int = -1) {
        self.segment = segment
        self.chunk = chunk
    }

    /// False for the key of the segment's index.
    public var isChunk: Bool { chunk >= 0 }
}

/// Decides which downloads begin and which results are kept. A download has its room before it begins, so
/// any number of readers stays within the capacity.
///
/// An entry is protected until a reader has finished with it, or has stayed away. Otherwise many readers
/// would evict each other's entries before any is used. Times are milliseconds of a monotonic clock.
public struct DownloadCache<Value: Sendable>: Sendable {
    /// What the cache has under a key.
    public enum State: Sendable {
        case loading
        case ready(Value)
        case failed(ObjectStoreError)
    }

    private struct Entry: Sendable {
        var state = State.loading
        let byteCount: Int64
        var lastUse: Int64
        var isSpent = false

        var isLoading: Bool { if case .loading = state { true } else { false } }
    }

    /// A single entry may be larger.
    public var capacity: Int64
    public private(set) var byteCount: Int64 = 0
    public private(set) var loadingCount = 0
    private let entryLimit: Int
    private var entries: [DownloadKey: Entry] = [:]

    static var protectionMilliseconds: Int64 { 5_000 }
    static var retryMilliseconds: Int64 { 300 }

    public init(capacity: Int64, entryLimit: Int) {
        self.capacity = capacity
        self.entryLimit = entryLimit
    }

    /// Nil if it has to be downloaded.
    public mutating func use(_ key: DownloadKey, now: Int64) -> State? {
        guard let entry = entries[key] else { return nil }
        if case .failed = entry.state {
            if now - entry.lastUse < Self.retryMilliseconds { return entry.state }
            _ = remove([key])
            return nil
        }
        entries[key]?.lastUse = now
        return entry.state
    }

    /// Makes room for the download of a key that the cache does not have.
    /// - Parameter isReadAhead: leaves half of the cache to readers that wait.
    /// - Returns: the evicted values; nil if the download may not begin now.
    public mutating func admit(_ key: DownloadKey, byteCount size: Int64, isReadAhead: Bool, now: Int64)
        -> [Value]?
    {
        var spare: [(key: DownloadKey, lastUse: Int64)] = []
        var (neededCount, neededSize) = (1, size)
        for (key, entry) in entries {
            if !entry.isLoading, entry.isSpent || now - entry.lastUse >= Self.protectionMilliseconds {
                spare.append((key, entry.lastUse))
            } else {
                neededCount += 1
                neededSize += entry.byteCount
            }
        }
        let share = isReadAhead ? 2 : 1
        let fits = neededCount <= entryLimit / share && neededSize <= capacity / Int64(share)
        guard fits || (neededCount == 1 && !isReadAhead) else { return nil }
        entries[key] = Entry(byteCount: size, lastUse: now)
        byteCount += size
        loadingCount += 1
        var evicted: [Value] = []
        while byteCount > capacity || entries.count > entryLimit,
            let oldest = spare.indices.min(by: { spare[$0].lastUse < spare[$1].lastUse })
        {
            evicted += remove([spare.remove(at: oldest).key])
        }
        return evicted
    }

    /// A download has ended.
    public mutating func finish(_ key: DownloadKey, _ result: Result<Value, ObjectStoreError>, now: Int64) {
        loadingCount -= 1
        entries[key]?.lastUse = now
        switch result {
        case .success(let value): entries[key]?.state = .ready(value)
        case .failure(let error):
            entries[key]?.state = .failed(error)
            markSpent(key)
        }
    }

    /// A reader has finished with an entry. It stays for others until its room is needed.
    public mutating func markSpent(_ key: DownloadKey) { entries[key]?.isSpent = true }

    /// Forgets a value that has turned out to be damaged, so that it is downloaded again.
    public mutating func discard(_ key: DownloadKey) -> [Value] {
        entries[key]?.isLoading == false ? remove([key]) : []
    }

    /// Evicts the entries that were last used before a time.
    public mutating func removeUnused(since time: Int64) -> [Value] {
        remove(entries.filter { !$0.value.isLoading && $0.value.lastUse < time }.map(\.key))
    }

    private mutating func remove(_ keys: [DownloadKey]) -> [Value] {
        var values: [Value] = []
        for key in keys {
            guard let entry = entries.removeValue(forKey: key) else { continue }
            byteCount -= entry.byteCount
            if case .ready(let value) = entry.state { values.append(value) }
        }
        return values
    }
}
