/// One checkpoint of a journal: has the lanes sync the segments of all entries in the frames before
/// `firstLiveSequence`, so that those frames can be retired.
///
/// The segments are synced in groups. The syncs of a group run side by side, so they share the device's
/// flushes and the file system's commits. Between two groups the disk belongs to the frames.
struct JournalCheckpoint {
    /// The first frame that stays live.
    let firstLiveSequence: UInt64
    /// The number of logs at the beginning.
    let logCount: Int
    /// Where the first live frame is in the file, once it is sealed.
    var firstLivePosition: Int?
    /// The frame that tells recovery about this checkpoint, once it is sealed.
    var retiringSequence: UInt64?
    private var waiting: [JournaledLog]
    private var syncingCount = 0
    private let groupSize: Int
    private let firstFreeByteCount: Int
    private var groupStart: UInt64 = 0
    private var restEnd: UInt64 = 0
    private var mayRest = true

    /// A disk's sync throughput grows with concurrency up to about this number.
    static let largestGroupSize = 16
    /// After a group, the checkpoint rests this many times as long, but at most `longestRest`.
    private static let restFactor: UInt64 = 3
    private static let longestRest: UInt64 = 50_000_000

    /// - Parameter logs: those with entries whose segments may not be synced.
    init(
        of logs: [JournaledLog], firstLiveSequence: UInt64, _ space: JournalSpace, _ options: JournalOptions
    ) {
        self.firstLiveSequence = firstLiveSequence
        waiting = logs
        logCount = logs.count
        firstFreeByteCount = space.freeByteCount
        let fitting = options.writeBackByteCount * logs.count / max(space.ring.liveByteCount, 1)
        groupSize = min(max(fitting, 1), Self.largestGroupSize)
    }

    /// Whether the segments have everything that the frames before `firstLiveSequence` have.
    var isSynced: Bool { waiting.isEmpty && syncingCount == 0 }

    /// When the next group is due; nil while one runs, or none is left.
    func nextStart(_ space: JournalSpace) -> UInt64? {
        if syncingCount > 0 || waiting.isEmpty { return nil }
        return isUrgent(space) ? 0 : restEnd
    }

    /// Whether the journal fills faster than the checkpoint advances. It should end with a third of the free
    /// space left.
    private func isUrgent(_ space: JournalSpace) -> Bool {
        !mayRest
            || 6 * space.freeByteCount * logCount < firstFreeByteCount * (2 * logCount + 3 * waiting.count)
    }

    /// Hands the next group to the lanes of its logs.
    mutating func startGroup(_ space: JournalSpace, now: UInt64) {
        let size = isUrgent(space) ? Self.largestGroupSize : groupSize
        groupStart = now
        while syncingCount < size, let log = waiting.popLast() {
            if log.member.hasLeft { continue }
            log.member.logsToSync.append(log)
            log.member.noteNews()
            syncingCount += 1
        }
    }

    mutating func noteSynced(_ count: Int, now: UInt64) {
        syncingCount -= count
        restEnd = now + min(Self.restFactor * (now - groupStart), Self.longestRest)
    }

    /// Goes on at full speed, and with further logs, because the journal is to be removed.
    mutating func hurry(adding logs: [JournaledLog]) {
        waiting += logs
        mayRest = false
    }
}
