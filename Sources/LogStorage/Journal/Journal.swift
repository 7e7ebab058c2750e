internal import Base
internal import RecordFormat
internal import SystemIO

/// The journal of one lane in one log directory. It makes small appends to any number of logs durable with
/// one write, where each log would need a sync of its own.
///
/// A log writes its batches to the segment as always, and stages a copy here. At the end of a turn all staged
/// entries are written as one frame. One frame is in flight at a time, and the next one fills meanwhile. When
/// half of the file is in use, a checkpoint syncs the segments and retires the frames.
///
/// | state | on | next |
/// | --- | --- | --- |
/// | absent | several logs sync small appends side by side | creating |
/// | creating | name and header are durable | open |
/// | creating, open | a write finds the disk full; `close` | draining |
/// | draining | the segments have all entries | removing |
/// | removing | the removal is durable | absent |
/// | any | another error, or the directory fails | failed: the file stays for the next start |
///
/// Only an open journal with room takes entries. Otherwise logs sync their segments, so nothing stalls.
///
/// Three rules keep a replay from losing records or bringing old ones back:
///
/// - Space is reused only after a durable frame has said that the frames in it are retired.
/// - A log's entries are revoked before it is truncated, and before a new log takes its name.
/// - A recovery point passes only retired entries. Compaction stays below the recovery point, so it never
///   rewrites a segment that has live entries.
final class Journal {
    private enum State { case absent, creating, open, draining, removing, failed }

    private struct Waiter {
        let log: JournaledLog
        let endOffset: Offset
        let sequence: UInt64
    }

    let options: JournalOptions
    /// The sequence of the frame that is being filled.
    private(set) var nextSequence: UInt64 = 1
    /// Whether all staged entries allow a delay; see `AppendOptions.mayDelaySync`.
    var mayDelay = true
    private(set) var statistics = JournalStatistics()

    private unowned let wave: SyncWave
    private unowned let queue: any AppendQueue
    private var state = State.absent
    private var file: JournalFile?
    private var demandCount = 0
    /// Cleared when the disk has no space for a larger file; set again by the next checkpoint.
    private var mayGrow = true
    /// The first live frame, as the disk says.
    private var firstLiveSequence: UInt64 = 1
    private var writtenSequence: UInt64 = 0
    private var writeStart: UInt64 = 0
    /// The entries that are staged or being written, oldest first.
    private var waiters = Backlog<Waiter>()
    /// The logs that have got entries since the last checkpoint began.
    private var listed: [JournaledLog] = []
    /// The logs whose revocations are not durable yet.
    private var revoking: [JournaledLog] = []
    private var checkpoint: JournalCheckpoint?
    let watchers = JournalWatchers()
    /// Checkpoints run until this frame is retired, however much room there is.
    private var wantedSequence: UInt64 = 0

    /// After a failed attempt to use a file, this many times the usual demand is needed for the next one.
    private static let retryFactor = 256
    /// A journal takes at most this fraction of the free space above the reserve.
    private static let spaceDivisor: Int64 = 16

    init(_ wave: SyncWave, queue: any AppendQueue, options: JournalOptions) {
        self.wave = wave
        self.queue = queue
        self.options = options
    }

    deinit { file?.journal = nil }

    var directory: LogDirectory { wave.directory }

    var isOpen: Bool { state == .open }

    /// Whether entries are staged, and `write` would start a frame now.
    var isReady: Bool {
        guard state == .open, let file else { return false }
        return !file.isWriting && !file.frame.isEmpty
    }

    func isRetired(_ sequence: UInt64) -> Bool { sequence < firstLiveSequence }

    // MARK: Appends

    /// Adds an entry to the next frame. `JournaledLog.noteWritten` follows when it is durable.
    /// - Returns: false if there is no room.
    func stage(
        _ batches: [BufferSlice], _ extent: SegmentExtent, _ kind: JournalEntry.Kind, of log: JournaledLog,
        mayDelay mayDelayEntry: Bool
    ) -> Bool {
        guard let file else { return false }
        guard hasRoom(for: log.template.byteCount + extent.byteCount, in: file) else {
            statistics.overflowCount += 1
            return false
        }
        file.frame.add(kind, log.template, extent, batches)
        waiters.append(Waiter(log: log, endOffset: extent.endOffset, sequence: nextSequence))
        mayDelay = mayDelay && mayDelayEntry
        statistics.entryCount += 1
        if !log.isListed {
            log.isListed = true
            listed.append(log)
        }
        return true
    }

    /// One block always stays free, for the frame that retires the others.
    private func hasRoom(for byteCount: Int, in file: JournalFile) -> Bool {
        let padded = JournalFormat.padded(file.frame.byteCount + byteCount)
        return padded <= options.frameByteCount && padded + JournalFormat.blockByteCount <= file.ring.room
    }

    /// Queues the write of the staged entries, unless a frame is in flight.
    func write() {
        guard isReady, isOnline(), let file else { return }
        writeFrame(file)
        advance()
    }

    private func writeFrame(_ file: JournalFile) {
        var firstLive = firstLiveSequence
        if let running = checkpoint, running.isSynced {
            firstLive = running.firstLiveSequence
            checkpoint?.retiringSequence = nextSequence
        }
        statistics.writeCount += 1
        statistics.writtenByteCount += JournalFormat.padded(file.frame.byteCount)
        let position = file.writeFrame(sequence: nextSequence, firstLiveSequence: firstLive)
        if checkpoint?.firstLiveSequence == nextSequence { checkpoint?.firstLivePosition = position }
        nextSequence += 1
        mayDelay = true
        writeStart = wave.now
        wave.syncs.note(1)
    }

    private func finishFrame(_ file: JournalFile) {
        writtenSequence = nextSequence - 1
        wave.noteSync(since: writeStart)
        if let done = checkpoint, done.retiringSequence != nil, let position = done.firstLivePosition {
            firstLiveSequence = done.firstLiveSequence
            file.release(before: position)
            checkpoint = nil
            mayGrow = true
            statistics.checkpointCount += 1
        }
        if !revoking.isEmpty { finishRevocations() }
        notifyWaiters()
    }

    /// One at a time, and when all else is up to date: an observer may append, or wait for this journal.
    private func notifyWaiters() {
        while let waiter = waiters.first, waiter.sequence <= writtenSequence {
            _ = waiters.removeFirst()
            waiter.log.noteWritten(waiter.endOffset, in: waiter.sequence)
        }
    }

    // MARK: Revocations

    /// Voids the entries of a log: with a revocation entry, or with a checkpoint if there is no room.
    func revoke(_ log: JournaledLog) {
        revoking.append(log)
        advance()
    }

    /// Whether a replay could still touch a new log of `partition`.
    func isRevoking(_ partition: TopicPartition) -> Bool { revoking.contains { $0.partition == partition } }

    private func stageRevocations(_ file: JournalFile) {
        for log in revoking where log.revocationSequence == nil {
            guard hasRoom(for: log.template.byteCount, in: file) else {
                wantedSequence = max(wantedSequence, log.lastSequence)
                continue
            }
            file.frame.add(.revocation, log.template, SegmentExtent(), [])
            log.revocationSequence = nextSequence
        }
    }

    private func finishRevocations() {
        revoking.removeAll { log in
            // A staged revocation must be awaited even if it is not needed any more: it would void the
            // entries that the log stages next.
            let isDone = log.revocationSequence.map { $0 <= writtenSequence } ?? !log.hasLiveEntries
            if isDone { log.forgetEntries() }
            return isDone
        }
    }

    // MARK: Background work

    /// Asks for the frames up to `sequence` to be retired. Does not wait.
    /// - Returns: whether they are.
    func retire(through sequence: UInt64) -> Bool {
        if isRetired(sequence) { return true }
        wantedSequence = max(wantedSequence, sequence)
        advance()
        return false
    }

    /// Starts whatever is due: growth, a checkpoint and its syncs, revocations, the removal.
    func advance() {
        defer { watchers.check(hasFailed: state == .failed) }
        guard let file, isOnline() else { return }
        switch state {
        case .open: advanceOpen(file)
        case .draining: advanceDraining(file)
        case .absent, .creating, .removing, .failed: break
        }
    }

    private func advanceOpen(_ file: JournalFile) {
        if 4 * file.ring.liveByteCount >= file.byteCount, !file.isWriting { grow(file) }
        guard state == .open else { return advance() }
        let ring = file.ring
        if !revoking.isEmpty { stageRevocations(file) }
        let isWanted = !isRetired(wantedSequence)
        // The newest frame is always live, so an empty one alone is no reason for a checkpoint.
        let hasOldFrames = firstLiveSequence < nextSequence - 1 || !listed.isEmpty
        let isHalfFull = ring.liveByteCount >= ring.freeByteCount && hasOldFrames
        // A checkpoint begins between two frames, so that it covers whole ones.
        if checkpoint == nil, isWanted || isHalfFull, file.frame.isEmpty { beginCheckpoint() }
        checkpoint?.advance(limit: JournalCheckpoint.syncLimit(for: ring))
        guard !file.isWriting else { return }
        // These do not wait for the end of a turn, nor for further appends.
        let isBlocked = checkpoint == nil && isWanted
        let hasRevocations = revoking.contains { $0.revocationSequence != nil }
        if checkpoint?.isSynced == true || isBlocked || hasRevocations {
            writeFrame(file)
            if isBlocked { advanceOpen(file) }
        }
    }

    private func beginCheckpoint() {
        checkpoint = JournalCheckpoint(of: listed, firstLiveSequence: nextSequence)
        listed.removeAll(keepingCapacity: true)
    }

    private func advanceDraining(_ file: JournalFile) {
        checkpoint?.advance(limit: JournalCheckpoint.largestSyncLimit)
        if checkpoint?.isSynced ?? true, !listed.isEmpty {
            beginCheckpoint()
            checkpoint?.advance(limit: JournalCheckpoint.largestSyncLimit)
        }
        guard checkpoint?.isSynced ?? true, file.isIdle else { return }
        do {
            try file.remove()
            state = .removing
        } catch {
            // On a full disk the next call tries again.
            if !error.meansNoRoom { fail(error) }
        }
    }

    private func finishRemoval() {
        nextSequence += 1
        firstLiveSequence = nextSequence
        writtenSequence = nextSequence - 1
        checkpoint = nil
        waiters.removeAll()
        finishRevocations()
        file?.journal = nil
        file = nil
        state = .absent
        demandCount = -Self.retryFactor * options.demandCount
    }

    // MARK: The file

    /// Counts a small sync that runs beside others, and creates the file when there were enough.
    func noteSmallSync() {
        guard state == .absent, wave.count > 0 || options.demandCount == 0 else { return }
        demandCount += 1
        guard demandCount >= options.demandCount else { return }
        demandCount = -Self.retryFactor * options.demandCount
        guard directory.failure == nil, hasSpace(for: options.growthByteCount) else { return }
        do {
            file = try JournalFile(in: directory, queue: queue, stepByteCount: options.growthByteCount)
            file?.journal = self
            state = .creating
        } catch {
            if !error.meansNoRoom && !error.meansNoHandle { fail(error) }
        }
    }

    private func grow(_ file: JournalFile) {
        if mayGrow, hasSpace(for: file.byteCount + options.growthByteCount) {
            do {
                try file.grow()
            } catch {
                guard error.meansNoRoom else { return fail(error) }
                mayGrow = false
            }
        }
        statistics.fileByteCount = file.byteCount
        if file.byteCount == 0 { state = .draining }
    }

    private func hasSpace(for byteCount: Int) -> Bool {
        guard byteCount <= options.maximumByteCount else { return false }
        guard let available = directory.space?.available else { return true }
        return Int64(byteCount) <= available.subtractingSaturated(directory.reserveByteCount)
            / Self.spaceDivisor
    }

    /// Called by the file when one of its requests has ended.
    func handle(_ event: JournalFile.Event, failure: IOError?) {
        if event == .frameWritten { wave.syncs.note(-1) }
        guard let file, state != .failed else { return }
        if let failure { return handle(failure, of: event) }
        switch event {
        case .nameSynced, .headerWritten:
            if state == .creating, file.isCreated { state = .open }
        case .frameWritten: finishFrame(file)
        case .removed:
            statistics.fileByteCount = 0
            finishRemoval()
        }
        advance()
    }

    private func handle(_ error: IOError, of event: JournalFile.Event) {
        // A file system may accept O_DIRECT and still need larger blocks.
        let isUnsupported = event == .headerWritten && error.errno == .invalidArgument
        guard error.meansNoRoom || isUnsupported else { return fail(error) }
        // Copy-on-write file systems need space even to overwrite. The waiting logs sync their segments.
        directory.logger.log(
            .warn, "journal cannot be written, segments are synced instead", [LogField("reason", error)])
        state = .draining
        advance()
    }

    /// Whether the directory is online. If not, a segment may have lost bytes, and nothing must be retired.
    private func isOnline() -> Bool {
        guard let failure = directory.failure else { return true }
        fail(failure)
        return false
    }

    private func fail(_ error: IOError) {
        guard state != .failed else { return }
        state = .failed
        directory.fail(error)
        while let waiter = waiters.removeFirst() { waiter.log.commit?.noteJournalFailure(error) }
        watchers.check(hasFailed: true)
    }

    // MARK: Waiting

    /// Calls `then` once `isDone` returns true or the journal has failed. Does not block.
    func watch(until isDone: @escaping () -> Bool, then: @escaping () -> Void) {
        watchers.add(isDone, then)
        advance()
    }

    /// Blocks until `isDone` returns true, writing frames meanwhile.
    /// - Throws: if the directory fails, or a full disk keeps the journal from going on.
    func wait(until isDone: () -> Bool) throws(IOError) {
        // The caller may be an observer, ahead of other logs in the same frame.
        notifyWaiters()
        while !isDone() {
            advance()
            write()
            if let failure = directory.failure { throw failure }
            guard queue.pendingCount > 0 else {
                if isDone() { return }
                throw IOError(.write, file?.path ?? directory.path, .noSpace)
            }
            queue.poll(waitNanoseconds: nil)
        }
    }

    /// Syncs the segments of all entries and removes the file, durably.
    func close() throws(IOError) {
        if state == .open || state == .creating { state = .draining }
        try wait { state == .absent }
    }
}
