internal import Base
internal import RecordFormat
internal import Synchronization
internal import SystemIO

/// Group commit for one log. Collects the appends of one event-loop iteration and writes them with one system
/// call. All appends that need durability share one fdatasync, or an entry in the `Journal`.
///
/// The log has three end offsets:
///
/// - `queuedEndOffset` is the next offset to assign. Records below it may still be only in memory.
/// - `writtenEndOffset` is at most that. Records below it are in the page cache or the `MemoryTail`.
/// - `syncedEndOffset` is the lowest. Records below it survive a power failure.
///
/// At most one sync of the active segment is in flight. Later appends wait and share the next one. The files
/// of a roll are synced in the background, and `syncedEndOffset` does not pass the old segment's end before
/// those syncs have completed.
final class GroupCommit: AppendCompletionHandler {
    private(set) var queuedEndOffset: Offset
    private(set) var writtenEndOffset: Offset
    var progress: SyncProgress
    /// The log's connection to the journal; nil if the log always syncs its segments.
    private(set) var journaled: JournaledLog?

    /// The active segment's file. The next write goes to `pendingPosition` in it.
    /// Nil from `closeFile` until the next append.
    private var openedFile: (any File)?
    private(set) var segment: LogSegment
    private(set) var pendingPosition: Int64
    private(set) var pending: [BufferSlice] = []
    /// Whether all pending appends may go to the tail instead of the file.
    var mayDeferWrite = false
    var tail = MemoryTail()
    /// Whether the last write of the tail has found the disk full.
    var isTailRefused = false {
        didSet {
            if isTailRefused == oldValue { return }
            disk.directory.refusedTailCount.add(isTailRefused ? 1 : -1, ordering: .relaxed)
        }
    }
    /// See GroupCommit+Offloading.swift.
    var offloaded: OffloadedWrite?
    /// The rolls that follow the pending appends, oldest first.
    var rolls: [QueuedRoll] = []
    /// The job that was in flight at `abandon`. It may create files, so it must end before the log's folder
    /// gives its name up.
    private(set) var abandonedJob: OffloadedJob?
    var upkeepToken: CompletionToken?
    var countedByteCount = 0
    /// Whether the next write is synced in its segment, even if the journal could take it.
    var skipsJournalOnce = false
    private(set) var pendingByteCount = 0
    /// The bytes written since the last sync began that the journal does not have.
    private(set) var uncoveredByteCount = 0
    /// The syncs of a new log that must complete before its first write; see `PendingLogCreation`.
    var creationSyncs: FileSyncs?
    /// Whether an unsynced append needs a sync that has not been started yet.
    private var wantsSync = false
    /// The end of the last append that wants a sync. It may be unwritten when an earlier one starts.
    private var wantedEndOffset = Offset.zero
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
    private(set) var queue: (any AppendQueue)?
    /// Cleared by `abandon`, which the log calls before it is freed. Not weak, which would move the log's
    /// reference counts to a slower side table.
    unowned(unsafe) var log: PartitionLog?

    /// Whether appends wait for the sync in flight.
    private var isSyncAwaited = false {
        didSet {
            if isSyncAwaited != oldValue { disk.syncCount += isSyncAwaited ? 1 : -1 }
        }
    }
    /// Counts the syncs in flight for all logs that share this log's thread and log directory.
    let disk: LaneDisk
    private var nextToken: UInt64 = 0
    private(set) var failure: IOError?
    /// Whether `failure` has also ended the syncs of earlier appends.
    private(set) var isFailureFinal = false
    /// The number of write or sync failures that have lost appends.
    private(set) var failureCount = 0
    /// When the pending appends reach this size, they are written at once instead of at the next `flush`.
    /// Collecting more would use more memory, and the bytes would leave the CPU cache before they are
    /// written.
    static let flushByteCount = 1 << 20
    /// The number of pending appends that forces an early write; below the kernel's limit of 1,024 iovecs.
    static let flushSliceCount = 512

    init(
        segment: LogSegment, endOffset: Offset, syncedEndOffset: Offset, queue: any AppendQueue,
        disk: LaneDisk
    ) {
        openedFile = segment.isSuspended ? nil : segment.openedFile
        self.segment = segment
        pendingPosition = segment.byteCount
        queuedEndOffset = endOffset
        writtenEndOffset = endOffset
        progress = SyncProgress(syncedEndOffset: min(syncedEndOffset, endOffset))
        self.queue = queue
        self.disk = disk
    }

    /// Continues on another lane where `previous`, which was at rest and is abandoned, has stopped. A new
    /// object, because after a failure the old lane's queue may still deliver completions to the old one.
    init(after previous: GroupCommit, queue: any AppendQueue, disk: LaneDisk) {
        openedFile = previous.openedFile
        segment = previous.segment
        pendingPosition = previous.pendingPosition
        queuedEndOffset = previous.queuedEndOffset
        writtenEndOffset = previous.writtenEndOffset
        progress = previous.progress
        uncoveredByteCount = previous.uncoveredByteCount
        (failure, isFailureFinal) = (previous.failure, previous.isFailureFinal)
        self.queue = queue
        self.disk = disk
    }

    var file: any File {
        guard let openedFile else { invariantFailed("\(segment.filePath) is changed while it is closed") }
        return openedFile
    }

    var hasFile: Bool { openedFile != nil }
    /// Whether all records are durable without the journal.
    var isSegmentSynced: Bool { progress.segmentEndOffset >= queuedEndOffset && tail.isEmpty }

    /// Gives up the file until `switchSegment`.
    func closeFile() {
        invariant(isIdle && isSegmentSynced, "\(segment.filePath) is closed before its sync")
        dropTail()
        openedFile = nil
    }

    var syncedEndOffset: Offset { progress.syncedEndOffset }
    var awaitsJournal: Bool { progress.awaitsJournal }
    /// Whether the files of a roll, or of the new log, are still being synced.
    var hasUnsyncedFiles: Bool { progress.hasUnsyncedFiles }

    var isBeingCreated: Bool { creationSyncs != nil }

    /// Whether a write or sync has failed. Nothing more is written until `reset` sets the new log end.
    var hasFailed: Bool { failure != nil }

    var hasUnwritten: Bool { !pending.isEmpty || !rolls.isEmpty }

    var isIdle: Bool {
        !hasUnwritten && tail.write == nil && progress.isIdle && offloaded == nil && upkeepToken == nil
    }

    /// Whether it is idle, and no flush is due that would start a sync.
    var isAtRest: Bool { isIdle && !isFlushNoted }

    /// Queues the record batches in `slice` after all earlier appends. Their offsets must already be
    /// assigned.
    ///
    /// The next `flush` writes it. If `durably` is set, a sync follows asynchronously.
    func append(
        _ slice: BufferSlice, endOffset: Offset, durably: Bool, mayDelay: Bool = false, mayDefer: Bool = false
    ) {
        invariant(endOffset > queuedEndOffset, "an append does not advance the log end offset")
        queuedEndOffset = endOffset
        if durably { wantSync(mayDelay: mayDelay) }
        guard rolls.isEmpty else {
            lastRoll.append(slice)
            return noteFlush()
        }
        mayDeferWrite = durably && mayDefer && (mayDeferWrite || pending.count == offloaded?.sliceCount ?? 0)
        pending.append(slice)
        pendingByteCount += slice.byteCount
        // Write now, but leave the sync to `flush`, so that all appends until then share one sync.
        if pendingByteCount >= Self.flushByteCount || pending.count >= Self.flushSliceCount { writeEarly() }
        noteFlush()
    }

    private func writeEarly() {
        guard failure == nil, earlyFailure == nil, creationSyncs == nil else { return }
        do {
            try writePending()
        } catch {
            earlyFailure = error
        }
    }

    /// Requests a sync of all appends so far; it starts with the next `flush`.
    func requestSync() {
        guard syncedEndOffset < queuedEndOffset else { return }
        if progress.awaitsJournal { journaled?.journal.mayDelay = false }
        wantSync(mayDelay: false)
        noteFlush()
    }

    private func wantSync(mayDelay: Bool) {
        mayDelaySync = mayDelay && (mayDelaySync || !wantsSync)
        wantsSync = true
        wantedEndOffset = queuedEndOffset
    }

    func noteFlush() {
        guard !isFlushNoted else { return }
        isFlushNoted = true
        if let log { log.lane.noteDirty(log) }
    }

    /// Writes the pending appends, and starts a sync if one was requested.
    ///
    /// - Parameters:
    ///   - holdsSync: postpones the sync of the active segment.
    ///   - waits: writes on this thread even if the log offloads its writes.
    /// - Returns: true if a sync was postponed. The caller must then flush again without being notified.
    @discardableResult
    func flush(holdsSync: Bool = false, waits: Bool = false) -> Bool {
        isFlushNoted = false
        guard failure == nil, creationSyncs == nil, let queue else { return false }
        do throws(IOError) {
            if let earlyFailure { throw earlyFailure }
            try writePending(waits: waits)
        } catch {
            fail(error, isFinal: !error.sparesEarlierAppends)
            if !isFailureFinal { reportWrites() }
            return false
        }
        if disk.offloadsWrites, !waits { startUpkeep() }
        let isHeld = holdsSync && canSync
        if isHeld { isFlushNoted = true } else { syncActiveSegment(queue) }
        reportWrites()
        return isHeld
    }

    private func reportWrites() { if exchange(&hasUnreportedWrites, with: false) { log?.commitAdvanced() } }

    /// Whether a sync of the active segment is requested and can start now.
    private var canSync: Bool {
        wantsSync && !progress.isSyncingActiveSegment && progress.coveredEndOffset < writtenEndOffset
    }

    private func writePending(waits: Bool = false) throws(IOError) {
        while true {
            if let hasEnded = offloaded?.hasEnded {
                guard hasEnded || waits else { return countOffloadedBytes() }
                try finishOffloadedWrite()
            }
            if !pending.isEmpty { try writeToActiveSegment(waits: waits) }
            if rolls.isEmpty || !pending.isEmpty { return }
            let roll = makeRollJob()
            if !waits { return submit(roll) }
        }
    }

    private func writeToActiveSegment(waits: Bool) throws(IOError) {
        let extent = SegmentExtent(
            segmentBaseOffset: segment.baseOffset, position: pendingPosition, byteCount: pendingByteCount,
            endOffset: rolls.isEmpty ? queuedEndOffset : rolls[0].segment.baseOffset)
        let hasAborts = !segment.unwrittenAborts.isEmpty
        var journaled = usableJournal
        if let taker = journaled, mayDeferWrite, !hasAborts, reserveTail(for: extent, taker) {
            if stage(pending, extent, taker) {
                deferPending(extent, taker)
                forgetPending()
                return noteWritten(extent)
            }
            journaled = nil
        }
        if offloadsWrites, !waits { return try offload(pending, extent) }
        try writeTail()
        try file.write(pending, at: pendingPosition)
        if hasAborts { try writeAborts() }
        cover(pending, extent, by: journaled)
        forgetPending()
        noteWritten(extent)
    }

    private func finishOffloadedWrite() throws(IOError) {
        guard let write = takeOffloadedWrite() else { return }
        if let error = finish(write) { throw error }
        switch write.content {
        case .appends(let sliceCount, let extent, _):
            dropTail()
            cover(Array(pending.prefix(sliceCount)), extent, by: usableJournal)
            pending.removeFirst(sliceCount)
            pendingByteCount -= extent.byteCount
            noteWritten(extent)
        case .roll:
            let roll = rolls.removeFirst()
            (pending, pendingByteCount, mayDeferWrite) = (roll.appends, roll.byteCount, false)
        }
    }

    /// The journal helps only if all earlier records are durable or about to be. Otherwise the segment needs
    /// a sync anyway.
    private var usableJournal: JournaledLog? {
        wantsSync && progress.coveredEndOffset == writtenEndOffset && !skipsJournalOnce ? journaled : nil
    }

    /// Offers batches to the journal once the file has them. A replay must not bring back a failed write.
    private func cover(_ batches: [BufferSlice], _ extent: SegmentExtent, by journaled: JournaledLog?) {
        if let journaled, stage(batches, extent, journaled) { return }
        uncoveredByteCount += extent.byteCount
    }

    private func noteWritten(_ extent: SegmentExtent) {
        skipsJournalOnce = false
        pendingPosition += Int64(extent.byteCount)
        writtenEndOffset = extent.endOffset
        hasUnreportedWrites = true
    }

    private func deferPending(_ extent: SegmentExtent, _ journaled: JournaledLog) {
        let journal = journaled.journal
        tail.append(pending, extent, firstOffset: writtenEndOffset)
        journal.tails.hasAppends = true
        if tail.byteCount >= journal.shared.options.tailByteCount { writeTailInBackground() }
    }

    /// Copies the first pending appends into the journal.
    /// - Returns: whether the journal took them.
    private func stage(_ batches: [BufferSlice], _ extent: SegmentExtent, _ journaled: JournaledLog) -> Bool {
        let kind: JournalEntry.Kind = progress.isAnchored(at: writtenEndOffset) ? .append : .appendBehindSync
        guard journaled.stage(batches, extent, kind, mayDelay: mayDelaySync) else { return false }
        progress.noteStaged(writtenEndOffset..<extent.endOffset)
        wantsSync = extent.endOffset < wantedEndOffset
        return true
    }

    private func forgetPending() {
        pending.clearForReuse()
        pendingByteCount = 0
    }

    /// Starts one sync for all written appends. If a sync is in flight, the next one starts after it.
    private func syncActiveSegment(_ queue: any AppendQueue) {
        guard wantsSync, !progress.isSyncingActiveSegment else { return }
        wantsSync = writtenEndOffset < wantedEndOffset
        guard progress.coveredEndOffset < writtenEndOffset else { return }
        invariant(tail.isEmpty, "a sync would miss the tail")
        journaled?.noteDirectSync(byteCount: uncoveredByteCount)
        queue.sync(file, addTicket(.appends, endOffset: writtenEndOffset), self)
    }

    func newToken() -> CompletionToken {
        nextToken += 1
        return CompletionToken(rawValue: nextToken)
    }

    func addTicket(
        _ purpose: SyncProgress.Purpose, endOffset: Offset, files: FileSyncs? = nil
    ) -> CompletionToken {
        let token = newToken()
        progress.add(
            SyncProgress.Ticket(
                token: token.rawValue, purpose: purpose, endOffset: endOffset, start: disk.now, files: files,
                remainingCount: files?.count ?? 1))
        if purpose == .appends { isSyncAwaited = true }
        disk.heldFileCount += files?.count ?? 0
        uncoveredByteCount = 0
        return token
    }

    func appendQueue(completed event: AppendEvent, _ token: CompletionToken, failure error: IOError?) {
        // Ignore the completion of a request that is no longer tracked: it was started before a failure.
        let index = progress.index(of: token.rawValue)
        if event == .written {
            if tail.write?.token == token { return finishTailWrite(error, ticketIndex: index) }
            return noteJobEnded(token)
        }
        guard let index else { return }
        // A blocking sync of the same file may have got this sync's error.
        if let error = error ?? disk.directory.failure { return fail(error) }
        completeSync(at: index)
    }

    func completeSync(at index: Int) {
        guard let ticket = progress.completeSync(at: index) else { return }
        finishSync(ticket)
        log?.commitAdvanced()
        if hasUnwritten || wantsSync { noteFlush() }
    }

    private func finishSync(_ ticket: SyncProgress.Ticket) {
        if ticket.purpose == .appends { isSyncAwaited = false }
        if ticket.purpose == .creation { creationSyncs = nil } else { disk.noteSync(ticket) }
        if let files = ticket.files {
            disk.heldFileCount -= files.count
            files.onSynced?()
        }
        journaled?.noteSegmentSynced(through: progress.segmentEndOffset)
    }

    /// After a write has found the disk full, the syncs and journal entries of earlier appends go on. Any
    /// other error is final.
    func fail(_ error: IOError) { fail(error, isFinal: !error.meansNoRoom) }

    private func fail(_ error: IOError, isFinal: Bool) {
        if isFailureFinal { return }
        (failure, isFailureFinal) = (error, isFinal)
        if isFinal { cancelSyncs() }
        rolls = []
        earlyFailure = nil
        forgetPending()
        if offloaded?.hasEnded == true { awaitLostWrite() }
        queuedEndOffset = writtenEndOffset
        failureCount += 1
        log?.commitFailed(error)
    }

    private func cancelSyncs() {
        for ticket in progress.tickets where ticket.remainingCount > 0 {
            disk.heldFileCount -= ticket.files?.count ?? 0
        }
        progress.cancel()
        endTailWrite(hasSucceeded: false)
        isSyncAwaited = false
        creationSyncs = nil
    }

    /// Lets small appends use the journal from now on.
    func join(_ log: JournaledLog) {
        journaled = log
        log.commit = self
    }

    // MARK: Rolls, truncations and the end

    /// Syncs the files of a roll, or of a new log, in the background. No append may be pending.
    /// A new log writes no append before they are durable.
    func sync(_ files: FileSyncs, for purpose: SyncProgress.Purpose) {
        invariant(pending.isEmpty && tail.isEmpty, "\(pendingByteCount) bytes pending at a \(purpose)")
        guard let queue, !isFailureFinal else { return }
        files.submit(to: queue, addTicket(purpose, endOffset: writtenEndOffset, files: files), self)
        if purpose == .creation { creationSyncs = files }
    }

    /// Makes further writes go to the empty file of a new segment. No append may be pending.
    func begin(_ segment: LogSegment) {
        invariant(pending.isEmpty && tail.isEmpty, "rolling with \(pendingByteCount) bytes pending")
        (openedFile, self.segment, pendingPosition) = (segment.openedFile, segment, 0)
    }

    /// Makes further appends go to the end of `segment`. No append may be pending.
    func switchSegment(to segment: LogSegment) throws(IOError) {
        invariant(pending.isEmpty && tail.isEmpty, "switching files with \(pendingByteCount) bytes pending")
        openedFile = try segment.file()
        self.segment = segment
        pendingPosition = segment.byteCount
    }

    /// Restarts appending after a truncation. The log now ends at offset `endOffset`, at the end of
    /// `segment`. Also clears an earlier write failure, because the truncation has removed its appends.
    /// - Parameter isSynced: the whole log is durable.
    func reset(to segment: LogSegment, endOffset: Offset, isSynced: Bool = false) throws(IOError) {
        invariant(isIdle || endOffset == writtenEndOffset, "truncating a log with syncs in flight")
        try switchSegment(to: segment)
        queuedEndOffset = endOffset
        writtenEndOffset = endOffset
        progress.truncate(to: endOffset)
        if isSynced { progress.noteSynced(through: endOffset) }
        journaled?.noteTruncation(segmentEndOffset: progress.segmentEndOffset)
        // A sync that was requested and not started is still owed to the appends that remain.
        wantsSync = wantsSync && syncedEndOffset < endOffset
        wantedEndOffset = min(wantedEndOffset, endOffset)
        mayDelaySync = false
        (failure, isFailureFinal) = (nil, false)
        if wantsSync { noteFlush() }
    }

    /// Stops all writes, syncs and notifications because the log is no longer used. Completions of requests
    /// in flight are ignored.
    func abandon() {
        if let write = takeOffloadedWrite() { abandonedJob = write.job }
        rolls = []
        forgetUpkeep()
        queue = nil
        log = nil
        dropTail()
        pending = []
        pendingByteCount = 0
        cancelSyncs()
        wantsSync = false
        journaled?.commit = nil
    }

    /// The caller has synced the active segment itself, after `drain`.
    func noteSynced() {
        invariant(tail.isEmpty, "a sync has missed the tail")
        progress.noteSynced(through: writtenEndOffset)
        journaled?.noteSegmentSynced(through: progress.segmentEndOffset)
    }
}
