internal import LogStorage
internal import RecordFormat
internal import Transport

/// The places in a lane's partitions at which fetches have missed the page cache.
///
/// An entry outlives its fetch: a fetch that also has cached records is answered at once, and the reader's
/// next fetch finds the load under way, done or failed instead of starting another.
final class ColdFetches: TimerHandler {
    struct Place: Hashable {
        let partition: TopicPartition
        let offset: Offset
    }

    /// What a read does after a miss.
    enum Remedy {
        /// It has no records for now, and is woken if a load was started.
        case postpone
        /// See `LoadHistory.isFutile`.
        case block
        case fail(LogError)
    }

    private struct Entry {
        var history = LoadHistory()
        /// Non-nil while a load is under way.
        var waiters: [FetchLaneBatch]?
        /// The fetch had enough loads under way, so none was started.
        var isDeferred = false
        /// Cleared by each sweep; an entry that stays unused until the next one is removed.
        var isUsed = true
    }

    private static let sweepMilliseconds: Int64 = 5_000

    private let core: LaneCore
    private var entries: [Place: Entry] = [:]
    private var isSweepDue = false
    /// Whether a fetch is searching a log and must not wait for the disk. Simulations check that it does not.
    var isSearching = false

    init(_ core: LaneCore) { self.core = core }

    /// True while all fetches find their records in memory.
    var isEmpty: Bool { entries.isEmpty }

    /// Whether a read is known to miss, so that it can be skipped. If a load is under way, `batch` is woken
    /// at its end.
    /// - Parameter mayLoad: whether the fetch may start another load.
    func postpones(_ place: Place, for batch: FetchLaneBatch, mayLoad: Bool) -> Bool {
        guard let entry = entries[place] else { return false }
        guard let waiters = entry.waiters else { return entry.isDeferred && !mayLoad }
        if !waiters.contains(where: { $0 === batch }) { entries[place]?.waiters?.append(batch) }
        return true
    }

    /// A read has missed the page cache, and needs `read`.
    func remedy(at place: Place, _ read: DiskRead, for batch: FetchLaneBatch, mayLoad: Bool) -> Remedy {
        var entry = entries.removeValue(forKey: place) ?? Entry()
        if let failure = entry.history.failure { return .fail(failure) }
        if entry.history.isFutile {
            core.metrics.noteBlockingRead()
            return .block
        }
        (entry.waiters, entry.isDeferred, entry.isUsed) = (mayLoad ? [batch] : nil, !mayLoad, true)
        entries[place] = entry
        scheduleSweep()
        if mayLoad { core.coldReads.load(read) { [self] in finishLoad(at: place, $0) } }
        return .postpone
    }

    private func finishLoad(at place: Place, _ outcome: DiskRead.Outcome) {
        guard var entry = entries[place] else { return }
        let waiters = entry.waiters.take() ?? []
        entry.history.record(outcome)
        entry.isUsed = true
        entries[place] = entry
        if outcome.failure == nil { openFiles(at: place) }
        for batch in waiters { batch.wakeFromOwner() }
    }

    /// Opens the files that a load has made ready. The reader may not come back while they count as cached,
    /// and would then start the same load again and again.
    private func openFiles(at place: Place) {
        guard let log = core.logs[place.partition] else { return }
        let access = core.coldReads.access
        let end = place.offset + 1
        _ = try? log.read(from: place.offset, maximumByteCount: 1, limit: .logEnd, access: access)
        _ = try? log.abortedTransactions(from: place.offset, upTo: end, access: access)
    }

    /// A read has found its records in memory.
    func forget(_ place: Place) { entries[place] = nil }

    /// Drops the fetches that wait, which hold their lanes.
    func removeAll() { entries = [:] }

    private func scheduleSweep() {
        if isSweepDue || entries.isEmpty { return }
        isSweepDue = true
        _ = core.lane.schedule(at: core.lane.moment(afterMilliseconds: Self.sweepMilliseconds), self)
    }

    func timerFired(_ tag: UInt64) {
        isSweepDue = false
        entries = entries.filter { $0.value.isUsed || $0.value.waiters != nil }
        for place in Array(entries.keys) { entries[place]?.isUsed = false }
        scheduleSweep()
    }
}
