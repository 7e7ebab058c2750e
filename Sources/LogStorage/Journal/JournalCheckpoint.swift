/// One checkpoint of a journal: syncs the segments of all entries in the frames before `firstLiveSequence`,
/// a few at a time, so that those frames can be retired.
struct JournalCheckpoint {
    /// The first frame that stays live.
    let firstLiveSequence: UInt64
    /// Where that frame is in the file, once it is sealed.
    var firstLivePosition: Int?
    /// The frame that tells recovery about this checkpoint, once it is sealed.
    var retiringSequence: UInt64?
    private var waiting: [JournaledLog]
    private var syncing: [JournaledLog] = []

    /// - Parameter logs: those with entries whose segments may not be synced.
    init(of logs: [JournaledLog], firstLiveSequence: UInt64) {
        self.firstLiveSequence = firstLiveSequence
        waiting = logs
        for log in logs { log.beginCheckpoint() }
    }

    /// Whether the segments have everything that the frames before `firstLiveSequence` have.
    var isSynced: Bool { waiting.isEmpty && syncing.isEmpty }

    /// Starts further syncs, until `limit` are in flight.
    mutating func advance(limit: Int) {
        syncing.removeAll { $0.isCheckpointed }
        while syncing.count < limit, let log = waiting.popLast() {
            if !log.isCheckpointed { syncing.append(log) }
        }
        for log in syncing { log.syncSegment() }
    }

    /// How many syncs a checkpoint has in flight. One at a time hardly delays the journal's writes. More are
    /// faster, which matters when the journal is about to fill up.
    static func syncLimit(for ring: JournalRing) -> Int {
        if 4 * ring.freeByteCount < ring.liveByteCount { return largestSyncLimit }
        return 2 * ring.freeByteCount < ring.liveByteCount ? 4 : 1
    }

    /// A disk's sync throughput grows with concurrency up to about this number.
    static let largestSyncLimit = 16
}
