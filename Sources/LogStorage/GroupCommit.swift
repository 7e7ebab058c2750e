internal import Base
internal import RecordFormat
internal import SystemIO

/// Is notified when a log's appends have been written or synced, or have failed. `GroupCommit` calls it on
/// the lane (thread) that owns the log.
protocol GroupCommitOwner: AnyObject {
    /// `writtenEndOffset` or `syncedEndOffset` grew.
    func groupCommitAdvanced()
    /// A write or sync failed. Appends from `writtenEndOffset` on are lost.
    func groupCommitFailed(_ error: IOError)
    /// Appends or a sync request are pending, so the owner must call `flush`.
    func groupCommitNeedsFlush()
}

/// Group commit for one log. Collects the appends of one event-loop iteration and writes them with one system
/// call. All appends that need durability share one fdatasync.
///
/// The log has three end offsets:
///
/// - `queuedEndOffset` is the next offset to assign. Records below it may still be only in memory.
/// - `writtenEndOffset` is at most that. Records below it are in the page cache and can be read.
/// - `syncedEndOffset` is the lowest. Records below it survive a power failure.
///
/// At most one asynchronous write and one sync of the active segment are in flight. Later appends wait and
/// share the next one. After a roll, the old segment is synced in the background, and `syncedEndOffset` does
/// not pass its end before that sync has completed.
final class GroupCommit: AppendCompletionHandler {
    private(set) var queuedEndOffset: Offset
    private(set) var writtenEndOffset: Offset
    private(set) var syncedEndOffset: Offset

    /// The active segment's file. The next write goes to `pendingPosition` in it.
    private var file: any File
    private(set) var pendingPosition: Int64
    private var pending: [BufferSlice] = []
    /// The buffers of the write in flight. Swapped with `pending`, so that neither array is reallocated.
    private var inFlight: [BufferSlice] = []
    private(set) var pendingByteCount = 0
    /// Whether an unsynced append needs a sync that has not been started yet.
    private var wantsSync = false
    /// Whether all appends that wait for the next sync allow that sync to be delayed. Only meaningful while
    /// `wantsSync` is true.
    private(set) var mayDelaySync = false
    private var isFlushNoted = false
    /// Whether `writtenEndOffset` has advanced since the log was last notified.
    private var hasUnreportedWrites = false
    /// The error of a write that `append` made because too many bytes were pending. The next `flush` reports
    /// it. Reporting it at once would be too early: the caller of `append` does not know its offsets yet.
    private var earlyFailure: IOError?

    /// The queue that runs asynchronous writes and syncs; nil after `abandon`. The queue retains this object
    /// while requests are in flight, so `abandon` must break the reference cycle or both would leak.
    private var queue: (any AppendQueue)?
    private let appendMethod: AppendMethod
    private let owner: any GroupCommitOwner

    /// The write in flight and its end offset. Only used with `AppendMethod.queued`.
    private var writeInFlight: (token: CompletionToken, endOffset: Offset, byteCount: Int)?
    /// One entry for each sync in flight, oldest first.
    private var tickets: [SyncTicket] = []
    private var activeSyncIsInFlight = false {
        didSet {
            if activeSyncIsInFlight != oldValue { wave.count += activeSyncIsInFlight ? 1 : -1 }
        }
    }
    /// Counts the syncs in flight for all logs that share this log's thread and log directory.
    let wave: SyncWave
    private var nextToken: UInt64 = 0
    private var failure: IOError?
    /// Whether a sync was requested or in flight when a write or sync failed. If so, `reset` requests a new
    /// sync.
    private var owesSync = false

    private struct SyncTicket {
        let token: UInt64
        let endOffset: Offset
        let isActiveSegment: Bool
        let start: UInt64
        var isDone = false
    }

    /// When the pending appends reach this size, they are written at once instead of at the next `flush`.
    /// Collecting more would use more memory, and the bytes would leave the CPU cache before they are
    /// written.
    static let flushByteCount = 1 << 20
    /// The number of pending appends that forces an early write; below the kernel's limit of 1,024 iovecs.
    static let flushSliceCount = 512

    init(
        file: any File, position: Int64, endOffset: Offset, syncedEndOffset: Offset, queue: any AppendQueue,
        appendMethod: AppendMethod, wave: SyncWave, owner: any GroupCommitOwner
    ) {
        self.file = file
        pendingPosition = position
        queuedEndOffset = endOffset
        writtenEndOffset = endOffset
        self.syncedEndOffset = min(syncedEndOffset, endOffset)
        self.queue = queue
        self.appendMethod = appendMethod
        self.wave = wave
        self.owner = owner
    }

    /// Reserves array capacity at the first append instead of in `init`, because most logs are idle.
    private func reserveRoom() {
        pending.reserveCapacity(Self.flushSliceCount)
        if appendMethod == .queued { inFlight.reserveCapacity(Self.flushSliceCount) }
        tickets.reserveCapacity(8)
    }

    /// The offset that may be checkpointed as the recovery point. Normally this is `syncedEndOffset`. After a
    /// roll it stays below the end of the old segment until that segment, including its file size, is synced.
    var recoveryPoint: Offset {
        guard let unfinished = tickets.first(where: { !$0.isActiveSegment }) else { return syncedEndOffset }
        return min(syncedEndOffset, unfinished.endOffset - 1)
    }

    /// Whether a write or sync has failed. Nothing more is written until `reset` sets the new log end.
    var hasFailed: Bool { failure != nil }

    var isIdle: Bool { pending.isEmpty && writeInFlight == nil && tickets.isEmpty }

    /// Queues the record batches in `slice` after all earlier appends. Their offsets must already be
    /// assigned.
    ///
    /// The next `flush` writes it (synchronously with `AppendMethod.direct`). If `durably` is set, a sync
    /// follows asynchronously.
    func append(_ slice: BufferSlice, endOffset: Offset, durably: Bool, mayDelay: Bool = false) {
        if pending.capacity == 0 { reserveRoom() }
        pending.append(slice)
        pendingByteCount += slice.byteCount
        queuedEndOffset = endOffset
        if durably { wantSync(mayDelay: mayDelay) }
        // Write now, but leave the sync to `flush`, so that all appends until then share one sync.
        if appendMethod == .direct,
            pendingByteCount >= Self.flushByteCount || pending.count >= Self.flushSliceCount
        {
            writeEarly()
        }
        noteFlush()
    }

    private func writeEarly() {
        guard failure == nil, earlyFailure == nil else { return }
        do {
            try writePending()
        } catch {
            earlyFailure = error
        }
    }

    /// Requests a sync of all appends so far; it starts with the next `flush`.
    func requestSync() {
        guard syncedEndOffset < queuedEndOffset else { return }
        wantSync(mayDelay: false)
        noteFlush()
    }

    private func wantSync(mayDelay: Bool) {
        mayDelaySync = mayDelay && (mayDelaySync || !wantsSync)
        wantsSync = true
    }

    private func noteFlush() {
        guard !isFlushNoted else { return }
        isFlushNoted = true
        owner.groupCommitNeedsFlush()
    }

    /// Writes the pending appends (`AppendMethod.direct`) or submits them to the queue
    /// (`AppendMethod.queued`), and starts a sync if one was requested.
    ///
    /// - Parameter holdsSync: with the direct method, postpones the sync of the active segment.
    /// - Returns: true if a sync was postponed. The caller must then flush again without being notified.
    @discardableResult
    func flush(holdsSync: Bool = false) -> Bool {
        isFlushNoted = false
        guard failure == nil, let queue else { return false }
        switch appendMethod {
        case .direct: return flushDirectly(queue, holdsSync)
        case .queued:
            flushThroughQueue(queue)
            return false
        }
    }

    /// Writes the pending appends on the calling thread, and starts a requested sync unless `holdsSync` is
    /// set.
    /// - Returns: whether a sync was postponed to the next flush.
    private func flushDirectly(_ queue: any AppendQueue, _ holdsSync: Bool) -> Bool {
        do throws(IOError) {
            if let earlyFailure { throw earlyFailure }
            try writePending()
        } catch {
            fail(error)
            return false
        }
        let isHeld = holdsSync && canSync
        if isHeld { isFlushNoted = true } else { syncActiveSegment(queue) }
        if hasUnreportedWrites {
            hasUnreportedWrites = false
            owner.groupCommitAdvanced()
        }
        return isHeld
    }

    /// Whether a sync of the active segment is requested and can start now.
    private var canSync: Bool { wantsSync && !activeSyncIsInFlight && syncedEndOffset < writtenEndOffset }

    private func writePending() throws(IOError) {
        if pending.isEmpty { return }
        try file.write(pending, at: pendingPosition)
        pendingPosition += Int64(pendingByteCount)
        writtenEndOffset = queuedEndOffset
        forgetPending()
        hasUnreportedWrites = true
    }

    private func forgetPending() {
        pending.clearForReuse()
        pendingByteCount = 0
    }

    /// Starts one sync for all written appends. If a sync is in flight, the next one starts after it.
    private func syncActiveSegment(_ queue: any AppendQueue) {
        guard wantsSync, !activeSyncIsInFlight else { return }
        wantsSync = false
        guard syncedEndOffset < writtenEndOffset else { return }
        activeSyncIsInFlight = true
        queue.sync(file, addTicket(endOffset: writtenEndOffset, isActiveSegment: true), self)
    }

    private func flushThroughQueue(_ queue: any AppendQueue) {
        guard writeInFlight == nil else { return }
        if pending.isEmpty { return syncActiveSegment(queue) }
        // New appends wait for the sync in flight, so that they accumulate and share the next write and sync.
        guard !activeSyncIsInFlight else { return }
        let durably = wantsSync
        wantsSync = false
        let token: CompletionToken
        if durably {
            activeSyncIsInFlight = true
            token = addTicket(endOffset: queuedEndOffset, isActiveSegment: true)
        } else {
            token = newToken()
        }
        writeInFlight = (token, queuedEndOffset, pendingByteCount)
        swap(&pending, &inFlight)
        pendingByteCount = 0
        queue.write(inFlight, to: file, at: pendingPosition, thenSync: durably, token, self)
    }

    private func newToken() -> CompletionToken {
        nextToken += 1
        return CompletionToken(rawValue: nextToken)
    }

    private func addTicket(endOffset: Offset, isActiveSegment: Bool) -> CompletionToken {
        let token = newToken()
        tickets.append(
            SyncTicket(
                token: token.rawValue, endOffset: endOffset, isActiveSegment: isActiveSegment,
                start: wave.now))
        return token
    }

    func appendQueue(completed event: AppendEvent, _ token: CompletionToken, failure error: IOError?) {
        // Ignore the completion of a request that is no longer tracked: it was started before a failure.
        let isCurrent = writeInFlight?.token == token || ticketIndex(token) != nil
        guard isCurrent, failure == nil else { return }
        if let error { return fail(error) }
        switch event {
        case .written:
            guard let write = writeInFlight, write.token == token else { return }
            writeInFlight = nil
            inFlight.removeAll(keepingCapacity: true)
            pendingPosition += Int64(write.byteCount)
            writtenEndOffset = write.endOffset
        case .synced:
            completeSync(token)
        }
        owner.groupCommitAdvanced()
        if !pending.isEmpty || wantsSync { noteFlush() }
    }

    /// The index in `tickets` (the syncs in flight) of the sync with `token`. This is a plain loop because
    /// `firstIndex(where:)` allocates in debug builds, and tests check that appends do not allocate.
    private func ticketIndex(_ token: CompletionToken) -> Int? {
        var index = 0
        while index < tickets.count {
            if tickets[index].token == token.rawValue { return index }
            index += 1
        }
        return nil
    }

    private func completeSync(_ token: CompletionToken) {
        guard let index = ticketIndex(token) else { return }
        tickets[index].isDone = true
        wave.noteSync(since: tickets[index].start)
        if tickets[index].isActiveSegment { activeSyncIsInFlight = false }
        // Removing the first element is cheap: the array has one sync for the active segment and one per
        // roll.
        while !tickets.isEmpty, tickets[0].isDone {
            syncedEndOffset = max(syncedEndOffset, min(tickets[0].endOffset, writtenEndOffset))
            tickets.remove(at: 0)
        }
    }

    private func fail(_ error: IOError) {
        guard failure == nil else { return }
        failure = error
        owesSync = wantsSync || !tickets.isEmpty
        activeSyncIsInFlight = false
        earlyFailure = nil
        writeInFlight = nil
        inFlight.removeAll(keepingCapacity: true)
        tickets.removeAll()
        forgetPending()
        queuedEndOffset = writtenEndOffset
        owner.groupCommitFailed(error)
    }

    /// Waits until all queued appends are written. Throws if a write or sync has failed.
    func drainWrites() throws(IOError) {
        while failure == nil, !pending.isEmpty || writeInFlight != nil {
            flush()
            if pending.isEmpty && writeInFlight == nil { break }
            queue?.poll(waitNanoseconds: nil)
        }
        if let failure { throw failure }
    }

    /// Waits until all queued appends are written and no sync is in flight. Throws if a write or sync has
    /// failed.
    func drain() throws(IOError) {
        try drainWrites()
        while failure == nil, !tickets.isEmpty { queue?.poll(waitNanoseconds: nil) }
        if let failure { throw failure }
    }

    /// Makes further appends go to another segment's file. When this is called, no append may be pending, and
    /// the only syncs in flight may be those of earlier, rolled segments.
    ///
    /// - Parameter rolledFile: the previous segment's file. It is synced in the background, and
    ///   `syncedEndOffset` waits for that sync.
    func switchFile(to file: any File, position: Int64, rolledFile: (any File)?) {
        invariant(
            pending.isEmpty && writeInFlight == nil, "switching files with \(pendingByteCount) bytes pending")
        // Sync the old file even if all its batches are synced: the roll has just changed its size.
        if let rolledFile {
            queue?.sync(rolledFile, addTicket(endOffset: writtenEndOffset, isActiveSegment: false), self)
        }
        wantsSync = false
        self.file = file
        pendingPosition = position
    }

    /// Restarts appending after a truncation. The log now ends at offset `endOffset`, which is byte
    /// `position` of `file`. Also clears an earlier write failure, because the truncation has removed the
    /// failed appends.
    func reset(file: any File, position: Int64, endOffset: Offset, syncedEndOffset: Offset? = nil) {
        invariant(isIdle, "resetting a log with appends in flight")
        self.file = file
        pendingPosition = position
        queuedEndOffset = endOffset
        writtenEndOffset = endOffset
        self.syncedEndOffset = min(syncedEndOffset ?? self.syncedEndOffset, endOffset)
        // If a failure dropped a sync request, request it again for the appends that remain in the log.
        wantsSync = owesSync
        mayDelaySync = false
        owesSync = false
        failure = nil
        if wantsSync { noteFlush() }
    }

    /// Stops all writes, syncs and notifications because the log is no longer used. Completions of requests
    /// in flight are ignored.
    func abandon() {
        queue = nil
        writeInFlight = nil
        inFlight = []
        pending = []
        pendingByteCount = 0
        tickets.removeAll()
        activeSyncIsInFlight = false
        wantsSync = false
    }

    /// Advances `syncedEndOffset` to `offset` after the caller has synced the file itself.
    func noteSynced(through offset: Offset) {
        syncedEndOffset = max(syncedEndOffset, min(offset, writtenEndOffset))
    }
}
