public import Base
internal import Synchronization
public import SystemIO

/// Shares the disk of one log directory (decision 0103). Thread-safe; appends use only its atomics.
/// A `JournalVolume` has a scheduler of its own.
///
/// Appends come first, through the journal or past it, as `DeviceModel` decides. The journal's checkpoints
/// take what they need to end in time. All other work shares the `BackgroundWindow`, while there are appends.
public final class DiskScheduler: Sendable {
    /// Blocks a worker for some nanoseconds. Returns false to cancel its work.
    public typealias Wait = @Sendable (UInt64) -> Bool

    private struct State {
        var window = BackgroundWindow()
        var device = DeviceModel()
        var byteCounts = [Int](repeating: 0, count: BackgroundWork.allCases.count)
        var pacing: (timeSource: any TimeSource, wait: Wait)?
    }

    private let state = Locked(State())
    /// Several threads download, and have one share together.
    private let filling = HandLock()
    private let activity: DiskActivity
    private let hasAppends = Atomic(false)
    /// Until when the directory counts as taking appends, in monotonic nanoseconds.
    private let sharedUntil = Atomic<UInt64>(0)
    private let lastReview = Atomic<UInt64>(0)
    private let isReviewing = Atomic(false)
    private let directRate = Atomic(Int.max)
    /// Apart from the other atomics, whose cache line all lanes read for each append.
    private let reports = Reports()

    private final class Reports: Sendable {
        let waitCount = Atomic(0)
        let waitNanoseconds = Atomic<UInt64>(0)
        let leastNanoseconds = Atomic(UInt64.max)
        let busiestRate = Atomic(0)
    }

    /// A sync of this size is worth its request, and waits for no tick.
    static let unpacedByteCount = 64 << 10
    /// The least that is read at once. Cloud volumes count this much as one request.
    static let pieceByteCount = 256 << 10
    private static let sharedNanoseconds: UInt64 = 50_000_000
    /// One stalled request must not stop its work for even longer.
    private static let longestPauseNanoseconds: UInt64 = 50_000_000
    /// The rates of shorter rounds vary too much.
    private static let shortestRoundNanoseconds: UInt64 = 200_000_000

    init(_ activity: DiskActivity) { self.activity = activity }

    // MARK: Appends

    /// Called for each append. Stores only if a reader has cleared the flag, so lanes share the cache line.
    @inline(__always)
    func noteAppend() {
        if !hasAppends.load(ordering: .relaxed) { hasAppends.store(true, ordering: .relaxed) }
    }

    /// Whether the directory has taken appends lately.
    func isShared(now: UInt64) -> Bool {
        if hasAppends.load(ordering: .relaxed), hasAppends.exchange(false, ordering: .relaxed) {
            sharedUntil.store(now &+ Self.sharedNanoseconds, ordering: .relaxed)
        }
        return now < sharedUntil.load(ordering: .relaxed)
    }

    /// A sync or a frame of the journal has completed, for which appends have waited.
    func noteWait(nanoseconds: UInt64) {
        reports.waitNanoseconds.wrappingAdd(nanoseconds, ordering: .relaxed)
        reports.waitCount.wrappingAdd(1, ordering: .relaxed)
        if nanoseconds < reports.leastNanoseconds.load(ordering: .relaxed) {
            reports.leastNanoseconds.store(nanoseconds, ordering: .relaxed)
        }
        // Producers that wait for a busy disk append nothing, and still use it.
        noteAppend()
    }

    var waits: AppendWaits {
        AppendWaits(
            count: reports.waitCount.load(ordering: .relaxed),
            nanoseconds: reports.waitNanoseconds.load(ordering: .relaxed))
    }

    var roundStart: UInt64 { lastReview.load(ordering: .relaxed) }

    /// Each busy log asks once in a round, with its bytes a second.
    func bypassesJournal(at rate: Int) -> Bool {
        if rate > reports.busiestRate.load(ordering: .relaxed) {
            reports.busiestRate.max(rate, ordering: .relaxed)
        }
        return rate >= directRate.load(ordering: .relaxed)
    }

    /// Logs that bypass the journal sync together at this interval, and so share the file system's commits.
    /// Syncs that follow each other without a pause would use up the device's requests.
    var tickNanoseconds: UInt64 {
        DeviceModel.tickNanoseconds(directRate: directRate.load(ordering: .relaxed))
    }

    // MARK: The device

    /// Ends a round. Call it a few times a second while the directory is in use, and not on a lane.
    public func review(now: UInt64, _ readCounters: () -> DiskCounters) {
        // All log directories review the volume of their journals.
        guard !isReviewing.exchange(true, ordering: .acquiring) else { return }
        defer { isReviewing.store(false, ordering: .releasing) }
        guard now >= roundStart + Self.shortestRoundNanoseconds else { return }
        let (counters, seconds) = (readCounters(), Double(now - roundStart) / 1e9)
        let busiestRate = Double(reports.busiestRate.exchange(0, ordering: .relaxed))
        let leastWait = reports.leastNanoseconds.exchange(.max, ordering: .relaxed)
        let rate: Double? = state.withLock {
            $0.window.update(waits, now: now)
            if leastWait < .max { $0.device.noteLeastWait(Double(leastWait) / 1e9) }
            $0.device.update(counters, waits, seconds: seconds, busiestRate: busiestRate)
            return $0.device.directRate
        }
        directRate.store(rate.map { Int($0) } ?? .max, ordering: .relaxed)
        lastReview.store(now, ordering: .relaxed)
    }

    /// No round follows until the directory is used again.
    public func rest() { state.withLock { $0.device.rest() } }

    /// As of the last round; nil if the kernel does not list the device.
    public var use: DiskUse? { state.withLock { $0.device.use } }

    /// Whether appends queue for the device, or busy logs bypass the journal so that they need not.
    var isStrained: Bool {
        state.withLock { $0.device.use?.reachedLimits.isEmpty == false || $0.device.isSavingBytes }
    }

    /// The bytes of each `BackgroundWork` so far, by its raw value.
    var byteCounts: [Int] { state.withLock { $0.byteCounts } }

    // MARK: Other work

    /// Counts a request that began at `start` and has just ended.
    /// - Returns: the pause in nanoseconds that keeps its kind of work within its share.
    func pause(after work: BackgroundWork, byteCount: Int, start: UInt64, now: UInt64) -> UInt64 {
        // Keeps the rounds going for a disk that only reads.
        activity.measure {}
        let isShared = isShared(now: start)
        return state.withLock {
            $0.byteCounts[work.rawValue] += byteCount
            guard isShared else { return 0 }
            $0.window.noteRequest(of: work, now: now)
            $0.window.update(waits, now: now)
            let factor = max(Double(byteCount) / Double($0.window.share(of: work, now: now)) - 1, 0)
            return UInt64(min(Double(now &- start) * factor, Double(Self.longestPauseNanoseconds)))
        }
    }

    private func requestByteCount(of work: BackgroundWork, now: UInt64) -> Int {
        max(state.withLock { $0.window.share(of: work, now: now) } / Self.pieceByteCount, 1)
            * Self.pieceByteCount
    }

    /// Brings a range into the page cache. The disk gets as much of it at once as the share of `work` allows.
    /// - Parameter wait: as `Wait`. Fetches bring their own, which ends with their lane and never blocks it.
    func load(
        _ range: Range<Int64>, of file: any File, for work: BackgroundWork, _ timeSource: any TimeSource,
        wait: (UInt64) -> Bool, _ outcome: inout DiskRead.Outcome
    ) throws(IOError) {
        var position = range.lowerBound
        while position < range.upperBound {
            let start = timeSource.monotonicNanoseconds()
            let isShared = isShared(now: start)
            let size = isShared ? requestByteCount(of: work, now: start) : BackgroundWindow.largestByteCount
            let piece = position..<min(position + Int64(size), range.upperBound)
            position = piece.upperBound
            if file.isCached(piece) { continue }
            if try !file.loadIntoCache(piece, exactly: isShared) { outcome.wasEvicted = true }
            outcome.byteCount += piece.count
            let now = timeSource.monotonicNanoseconds()
            guard wait(pause(after: work, byteCount: piece.count, start: start, now: now)) else { return }
        }
    }

    /// Lets compaction and uploads wait for their share. Tools and simulations do without.
    public func beginPacing(_ timeSource: any TimeSource, wait: @escaping Wait) {
        state.withLock { $0.pacing = (timeSource, wait) }
    }

    /// Loads a range that a worker is about to read. That read reports any error.
    func prepare(_ range: Range<Int64>, of file: any File, for work: BackgroundWork) {
        guard let (timeSource, wait) = state.withLock({ $0.pacing }) else { return }
        var outcome = DiskRead.Outcome()
        try? load(range, of: file, for: work, timeSource, wait: wait, &outcome)
    }

    /// Syncs what a worker has written if that fills its share, so that the disk gets no burst.
    /// - Parameter byteCount: the unsynced bytes; reset by a sync.
    func writeBack(_ byteCount: inout Int, of file: any File, for work: BackgroundWork, isLast: Bool = false)
        throws(IOError)
    {
        guard let (timeSource, wait) = state.withLock({ $0.pacing }), byteCount > 0, wait(0) else { return }
        let start = timeSource.monotonicNanoseconds()
        // Appends may begin at any time.
        let idleLimit = 4 * BackgroundWindow.largestByteCount
        guard
            isLast || byteCount >= (isShared(now: start) ? requestByteCount(of: work, now: start) : idleLimit)
        else {
            return
        }
        try sync(file, .data, byteCount: exchange(&byteCount, with: 0), for: work)
    }

    /// Syncs a file with `byteCount` unsynced bytes, and pauses if they exceed the share of `work`.
    func sync(_ file: any File, _ kind: SyncKind, byteCount: Int, for work: BackgroundWork) throws(IOError) {
        guard let (timeSource, wait) = state.withLock({ $0.pacing }) else { return try file.sync(kind) }
        let start = timeSource.monotonicNanoseconds()
        try file.sync(kind)
        _ = wait(
            pause(after: work, byteCount: byteCount, start: start, now: timeSource.monotonicNanoseconds()))
    }

    /// Fills a new file that needs no sync. Beside appends it is synced piece by piece all the same, because
    /// the kernel's write-back would take the whole disk.
    public func fill(_ file: any File, with bytes: BufferSlice, for work: BackgroundWork) throws(IOError) {
        guard let now = state.withLock({ $0.pacing })?.timeSource.monotonicNanoseconds(), isShared(now: now),
            activity.pace == .normal
        else { return try file.write([bytes], at: 0) }
        try filling.withLock { () throws(IOError) in
            var unsynced = 0
            for start in stride(from: 0, to: bytes.byteCount, by: Self.pieceByteCount) {
                let piece = bytes.range.dropFirst(start).prefix(Self.pieceByteCount)
                try file.write([BufferSlice(bytes.buffer, piece)], at: Int64(start))
                unsynced += piece.count
                try writeBack(
                    &unsynced, of: file, for: work, isLast: piece.upperBound == bytes.range.upperBound)
            }
        }
    }
}
