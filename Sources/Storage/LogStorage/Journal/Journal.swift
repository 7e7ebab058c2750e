// This file is long because all transitions of one state machine happen under one lock. The decisions about
// frames, space, checkpoints, marks and jobs that hang are in the types of its fields.

internal import Base
internal import Synchronization
internal import SystemIO

/// The journal of one log directory. It makes small appends to any number of logs, of all lanes, durable with
/// one write, where each log would need a sync of its own. Each lane uses it through a `LaneJournal`.
///
/// A log writes its batches to its segment or tail, and stages a copy in the next frame. Threads of the
/// journal write the frames, so no lane waits for another. When half of the file is in use, a checkpoint
/// syncs the segments and retires the frames.
///
/// | state | on | next |
/// | --- | --- | --- |
/// | absent | several logs sync small appends side by side | creating |
/// | absent | a `JournalVolume` that had trouble is due for another try | creating |
/// | creating | name, header, link and fence are durable | open |
/// | creating, open | the disk is nearly full; the file has a defect; the last lane ends | draining |
/// | creating, open | the `JournalVolume` fails or hangs; its jobs are no longer awaited | draining |
/// | draining | the segments have all entries | removing |
/// | removing | the removal is durable | absent; on a volume that works, discarding |
/// | discarding | the file is gone, or the volume fails or hangs | absent |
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
final class Journal: DiskJobSource, @unchecked Sendable {
    // @unchecked: the variables are used under `lock`, which is never held across a system call.

    enum State { case absent, creating, open, draining, removing, discarding, failed }

    /// What a lane has last heard of the journal.
    struct Progress {
        var state = State.absent
        var durableSequence: UInt64 = 0
        var firstLiveSequence: UInt64 = 1
    }

    /// The logs that have got entries since the last checkpoint began.
    private struct ListedLogs {
        /// The first frame after that.
        let firstSequence: UInt64
        var logs: [JournaledLog] = []

        func lacks(_ log: JournaledLog) -> Bool { log.lastSequence < firstSequence }
    }

    /// What the metrics report.
    struct Figures {
        var statistics = JournalStatistics()
        var writeTimes = HistogramTable(rowCount: 1, bounds: HistogramTable.durations)
    }

    let directory: LogDirectory
    let options: JournalOptions
    let runner: any DiskJobRunner
    /// The sequence of the frame that is being filled.
    let nextSequence = Atomic<UInt64>(1)

    /// The frame of the last `release`.
    private let requestedSequence = Atomic<UInt64>(0)
    private let lock = ContendedLock()
    private let meter: DiskActivity.Meter
    private var state = State.absent {
        didSet {
            directory.hasOpenJournal.store(state == .open, ordering: .relaxed)
            noteNewsForAll()
        }
    }
    private var members: [JournalMember] = []
    private var activeMemberCount = 0
    private var demandCount = 0
    private var file: JournalFile?
    /// What `checkFile` has found, until the file is gone.
    private var defect: String?
    private var frames: FrameQueue
    private var space: JournalSpace
    private var chore: JournalChore?
    private var choreCount: UInt64 = 0
    private var volumeJobs = VolumeJobs()
    /// Nil unless an open file is on a `JournalVolume`.
    private var marks: LinkMarks?
    /// Set when the disk was too full for the removal, until `retry`.
    private var isRemovalRefused = false
    /// Set when a lane has ended with unsynced segments. No checkpoint can be relied on to end then.
    private var isNeededByNextStart = false
    /// The first live frame, as the disk says.
    private var firstLiveSequence: UInt64 = 1
    private var listed = ListedLogs(firstSequence: 1)
    private var checkpoint: JournalCheckpoint?
    /// Checkpoints run until this frame is retired, however much room there is.
    private var wantedSequence: UInt64 = 0
    private var counted = Figures()

    /// After a failed attempt to use a file, this many times the usual demand is needed for the next one.
    private static let retryFactor = 256

    init(_ directory: LogDirectory, options: JournalOptions, runner: any DiskJobRunner) {
        self.directory = directory
        self.options = options
        self.runner = runner
        meter = directory.activity.makeMeter()
        frames = FrameQueue(options)
        space = JournalSpace(options)
        guard let folder = directory.journalFolder else {
            directory.onWatch { [weak self] in self?.checkFile() }
            return
        }
        folder.onWatch { [weak self] in self?.checkFile() }
        directory.onWatch { [weak self] in self?.watchVolume(folder) }
    }

    /// Runs `body` under the lock, then wakes the lanes and threads that have work.
    private func change<Result>(schedules: Bool = true, _ body: () -> Result) -> Result {
        // After a failure a segment may have lost bytes, and nothing must be retired.
        let hasFailed = directory.failure != nil
        lock.acquire()
        if hasFailed, state != .failed { state = .failed }
        let result = body()
        advanceCheckpoint()
        let (time, members) = (schedules ? nextJobTime : nil, members)
        lock.release()
        if let time { runner.schedule(self, at: time) }
        var index = 0
        while index < members.count {
            members[index].wakeIfNeeded()
            index += 1
        }
        return result
    }

    private func noteNewsForAll() { for member in members { member.noteNews() } }

    // MARK: Lanes

    /// - Returns: whether it is the first member.
    func add(_ member: JournalMember) -> Bool {
        lock.withLock {
            members.append(member)
            activeMemberCount += 1
            return members.count == 1
        }
    }

    /// A lane has closed its logs.
    /// - Parameters:
    ///   - isSynced: whether their segments have all entries.
    ///   - takenCount: the logs that it has taken for a checkpoint and not reported.
    /// - Returns: whether it was the last lane. The file is then removed, unless it `isStuck`.
    func remove(_ member: JournalMember, isSynced: Bool, takenCount: Int) -> Bool {
        change {
            if isSynced {
                member.hasLeft = true
                let count = takenCount + exchange(&member.logsToSync, with: []).count
                checkpoint?.noteSynced(count, now: runner.now)
            } else {
                isNeededByNextStart = true
            }
            activeMemberCount -= 1
            if activeMemberCount == 0 { drain() }
            return activeMemberCount == 0
        }
    }

    /// Also hands over the logs that the lane has to sync, and to report with `noteSynced`.
    func progress(for member: JournalMember) -> (progress: Progress, logsToSync: [JournaledLog]) {
        lock.withLock {
            let progress = Progress(
                state: state, durableSequence: frames.durableSequence, firstLiveSequence: firstLiveSequence)
            return (progress, exchange(&member.logsToSync, with: []))
        }
    }

    /// Whether nothing is under way, and a wait for a checkpoint or the removal may never end.
    var isStuck: Bool {
        lock.withLock {
            (isRemovalRefused || isNeededByNextStart) && frames.isIdle && chore == nil && nextJobTime == nil
        }
    }

    var figures: Figures {
        lock.withLock {
            counted.statistics.fileByteCount = space.byteCount
            return Figures(statistics: counted.statistics, writeTimes: counted.writeTimes.separated())
        }
    }

    // MARK: Entries

    /// Reserves room in the next frame for one entry of each of `count` logs. The caller fills it and then
    /// releases `member.copying`. The frame is written once a lane has called `release`.
    /// - Parameter log: returns them by their index. A generic collection would allocate in debug builds.
    /// - Returns: nil if there is no room for all entries.
    func reserve(
        _ byteCount: Int, of member: JournalMember, count: Int, log: (Int) -> JournaledLog
    ) -> (place: JournalFrame.Place, sequence: UInt64)? {
        lock.acquire()
        defer { lock.release() }
        guard state == .open else { return nil }
        var (newCount, index) = (0, 0)
        while index < count {
            if listed.lacks(log(index)) { newCount += 1 }
            index += 1
        }
        guard space.hasRoom(forFrameOf: frames.filling.byteCount + byteCount, addedLogCount: newCount) else {
            // Several logs try again one by one.
            if count == 1 { counted.statistics.overflowCount += 1 }
            return nil
        }
        if newCount > 0 {
            for index in 0..<count where listed.lacks(log(index)) { listed.logs.append(log(index)) }
        }
        space.logCount += newCount
        counted.statistics.entryCount += count
        member.copying.acquire()
        return (frames.filling.reserve(entryByteCount: byteCount, count: count), noteEntry(of: member))
    }

    private func noteEntry(of member: JournalMember) -> UInt64 {
        if member.lastSequence != frames.nextSequence {
            member.lastSequence = frames.nextSequence
            frames.filling.members.append(member)
        }
        return frames.nextSequence
    }

    /// Has the frame `sequence` written as soon as the disk allows it.
    func release(_ sequence: UInt64) {
        // All lanes ask for the same frame, and only the first needs the lock.
        if sequence == requestedSequence.load(ordering: .relaxed), directory.failure == nil { return }
        change { frames.release(sequence) }
        requestedSequence.store(sequence, ordering: .relaxed)
    }

    /// Has a revocation of the log's entries written.
    /// - Returns: its frame; nil if the entries are retired, or will go with the file.
    func revoke(_ log: JournaledLog) -> UInt64? {
        change {
            guard takesFrames, !frames.isBroken, log.lastSequence >= firstLiveSequence else { return nil }
            var place = frames.filling.reserve(entryByteCount: log.headerByteCount)
            place.store(.revocation, of: log, SegmentExtent(), [])
            frames.release(frames.nextSequence)
            return noteEntry(of: log.member)
        }
    }

    private var takesFrames: Bool { state == .open || state == .draining }

    // MARK: Checkpoints

    /// Asks for the frames up to `sequence` to be retired.
    func retire(through sequence: UInt64) {
        change {
            wantedSequence = max(wantedSequence, sequence)
            frames.release(sequence)
        }
    }

    func noteSynced(_ count: Int) { change { checkpoint?.noteSynced(count, now: runner.now) } }

    private func advanceCheckpoint() {
        guard takesFrames else { return }
        // The newest frame is always live, so an empty one alone is no reason for a checkpoint.
        let hasOldFrames = firstLiveSequence < frames.nextSequence - 1 || !listed.logs.isEmpty
        // A checkpoint begins between two frames, so that it covers whole ones.
        if checkpoint == nil, frames.filling.isEmpty,
            wantedSequence >= firstLiveSequence || hasOldFrames && space.isHalfFull
        {
            beginCheckpoint()
        }
        if let start = checkpoint?.nextStart(space), start <= runner.now {
            checkpoint?.startGroup(space, now: runner.now)
        }
        if isRetirementDue { frames.release(frames.nextSequence) }
    }

    private func beginCheckpoint() {
        invariant(checkpoint == nil, "two checkpoints of the journal overlap")
        checkpoint = JournalCheckpoint(
            of: listed.logs, firstLiveSequence: frames.nextSequence, space, options)
        listed = ListedLogs(firstSequence: frames.nextSequence)
    }

    private var isRetirementDue: Bool {
        state == .open && checkpoint?.isSynced == true && checkpoint?.retiringSequence == nil
            && marks?.isAwaited(firstLiveSequence: firstLiveSequence, syncedSequence: syncedSequence) != true
    }

    /// The segments have the entries of all frames before this one.
    private var syncedSequence: UInt64 {
        guard let checkpoint, checkpoint.isSynced else { return firstLiveSequence }
        return checkpoint.firstLiveSequence
    }

    private func finishCheckpoint() {
        guard state == .open, checkpoint?.retiringSequence ?? .max <= frames.durableSequence,
            let done = checkpoint.take(), let position = done.firstLivePosition
        else { return }
        invariant(done.isSynced, "frames are retired before their segments are synced")
        invariant(
            (firstLiveSequence...frames.durableSequence).contains(done.firstLiveSequence),
            "the first live frame moves from \(firstLiveSequence) to \(done.firstLiveSequence)")
        firstLiveSequence = done.firstLiveSequence
        space.release(before: position)
        space.logCount -= done.logCount
        invariant(
            space.logCount == listed.logs.count, "the journal keeps room for another number of revocations")
        counted.statistics.checkpointCount += 1
        noteNewsForAll()
    }

    // MARK: The file

    /// Counts a small sync that runs beside others, and creates the file when there were enough.
    func noteSmallSync() {
        guard directory.appendSyncCount.load(ordering: .relaxed) > 0 || options.demandCount == 0,
            JournalFile.fits(options.growthByteCount, in: directory), !directory.isShortOfSpace,
            directory.journalFolder?.trouble == nil
        else { return }
        change {
            demandCount += 1
            if state == .absent, demandCount >= options.demandCount { state = .creating }
        }
    }

    /// Removes the file when the segments have all entries.
    func giveBackSpace() {
        guard directory.journalFolder == nil else { return }
        let wasOpen = change {
            defer { drain() }
            return state == .open
        }
        guard wasOpen else { return }
        directory.logger.log(
            .warn, "journal is removed because space is short; small appends are slower",
            [LogField("path", directory.path)])
    }

    /// Has all entries synced in their segments if the file has a defect. A new file follows on demand.
    private func checkFile() {
        guard let checked = lock.withLock({ state == .open ? file : nil }), let found = checked.defect else {
            return
        }
        let isCurrent = change {
            guard state == .open, file === checked else { return false }
            defect = found
            drain()
            return true
        }
        if isCurrent { directory.ledger.noteFound(checked.path, found) }
    }

    /// Tries again what has failed on a full disk.
    func retry() { change { isRemovalRefused = false } }

    private func drain() {
        isRemovalRefused = false
        if state == .creating, chore == nil, file == nil {
            directory.journalFolder?.releaseClaim()
            state = .absent
        }
        guard state == .open || state == .creating else { return }
        state = .draining
        if checkpoint == nil { beginCheckpoint() }
        checkpoint?.hurry(adding: exchange(&listed.logs, with: []))
    }

    private func finishRemoval() {
        invariant(
            (state == .removing || state == .discarding) && listed.logs.isEmpty,
            "the journal was removed with live entries")
        directory.journalFolder?.releaseClaim()
        frames.restart()
        nextSequence.store(frames.nextSequence, ordering: .relaxed)
        (firstLiveSequence, listed) = (frames.nextSequence, ListedLogs(firstSequence: frames.nextSequence))
        (file, checkpoint, space, marks) = (nil, nil, JournalSpace(options), nil)
        demandCount = -Self.retryFactor * options.demandCount
        state = .absent
    }

    // MARK: A volume of its own

    /// Called each second, on a thread that does not wait for the volume.
    private func watchVolume(_ folder: JournalFolder) {
        checkProgress()
        let mayRetry = folder.isRetryDue(now: runner.now)
        change {
            if mayRetry, state == .absent, volumeJobs.abandonedCount == 0, activeMemberCount > 0 {
                state = .creating
            }
            marks?.isDue = true
        }
    }

    /// Gives the journal up if its own volume has not ended a job since an earlier call. Syncing the segments
    /// costs little, so appends do not wait as long as for a log directory, whose partitions have to move.
    func checkProgress() {
        guard let timeout = directory.journalFolder?.timeoutNanoseconds else { return }
        let hangs = lock.withLock { volumeJobs.hang(frames, chore, now: runner.now, timeout: timeout) }
        if hangs { leaveVolume(because: "it does not answer") }
    }

    /// Has the logs sync their segments, and ends the journal without another call on its volume.
    private func leaveVolume(because reason: String) {
        guard let folder = directory.journalFolder, directory.failure == nil else { return }
        folder.noteTrouble(reason, now: runner.now, directory.logger)
        change {
            if chore?.isOnOwnVolume == true, chore.take() != nil { volumeJobs.abandonedCount += 1 }
            if takesFrames { volumeJobs.abandonedCount += frames.abandon() }
            if state == .discarding { finishRemoval() } else { drain() }
        }
    }

    // MARK: Jobs

    private var nextFrameTime: UInt64? {
        if case .zero(let range) = chore?.kind,
            space.reaches(range, withFrameOf: frames.filling.paddedByteCount)
        {
            return nil
        }
        return takesFrames ? frames.nextStart : nil
    }

    private var nextChore: JournalChore.Kind? {
        guard chore == nil else { return nil }
        switch state {
        case .creating: return file == nil ? .create(space.nextStep) : .activate
        case .open:
            let synced = syncedSequence
            if let mark = marks?.next(frames, firstLiveSequence: firstLiveSequence, syncedSequence: synced) {
                return .mark(mark)
            }
            if let range = space.nextGrowth(isCheckpointing: checkpoint != nil) { return .grow(range) }
            return space.nextZeroing.map { .zero($0) }
        case .draining: return checkpoint?.isSynced == true && frames.isIdle ? .remove : nil
        case .removing: return isRemovalRefused ? nil : .remove
        case .discarding: return .discard
        case .absent, .failed: return nil
        }
    }

    private var nextJobTime: UInt64? {
        if nextChore != nil { return 0 }
        guard takesFrames, let restEnd = checkpoint?.nextStart(space) else { return nextFrameTime }
        return min(restEnd, nextFrameTime ?? .max)
    }

    func takeJob() -> NextDiskJob {
        let job = change(schedules: false) { () -> (any DiskJob)? in
            let now = runner.now
            if nextFrameTime ?? .max <= now { return sealFrame(now) }
            guard let kind = nextChore else { return nil }
            choreCount += 1
            chore = JournalChore(kind, number: choreCount, file, in: directory)
            if kind == .remove { state = .removing }
            return chore
        }
        let (time, restEnd) = lock.withLock { (nextJobTime, frames.isIdle ? frames.pacer.restEnd : 0) }
        // Entries are likely to come during a rest, and their lanes then need not wake a thread.
        guard let job else { return .idle(until: restEnd > runner.now ? min(restEnd, time ?? .max) : time) }
        if usesLogDisk(job) { meter.note(1) }
        if let time { runner.schedule(self, at: time) }
        return .job(job)
    }

    private func sealFrame(_ now: UInt64) -> JournalFrame {
        invariant(takesFrames, "a frame is written to a journal that is \(state)")
        let sequence = frames.nextSequence
        if isRetirementDue { checkpoint?.retiringSequence = sequence }
        let retired = checkpoint?.retiringSequence == nil ? nil : checkpoint?.firstLiveSequence
        let frame = frames.seal(firstLiveSequence: retired ?? firstLiveSequence, now: now)
        nextSequence.store(frames.nextSequence, ordering: .relaxed)
        (frame.file, frame.position) = (file, space.allocate(frame.paddedByteCount))
        if checkpoint?.firstLiveSequence == sequence { checkpoint?.firstLivePosition = frame.position }
        counted.statistics.writeCount += 1
        counted.statistics.writtenByteCount += frame.paddedByteCount
        return frame
    }

    private func usesLogDisk(_ job: any DiskJob) -> Bool {
        directory.journalFolder == nil || (job as? JournalChore)?.isOnOwnVolume == false
    }

    func finish(_ job: any DiskJob) {
        if usesLogDisk(job) { meter.note(-1) }
        if let frame = job as? JournalFrame { return finishFrame(frame) }
        if let chore = job as? JournalChore { finishChore(chore) }
    }

    private func finishFrame(_ frame: JournalFrame) {
        if let error = frame.failure {
            if directory.journalFolder != nil {
                if !lock.withLock({ frame.isAbandoned }) { leaveVolume(because: "\(error)") }
            } else if error.meansNoRoom {
                // Copy-on-write file systems need space even to overwrite. The logs sync their segments.
                warn(error)
            } else {
                directory.fail(error)
            }
        }
        change(schedules: false) {
            guard !frame.isAbandoned else {
                volumeJobs.abandonedCount -= 1
                return
            }
            let now = runner.now
            counted.writeTimes.record(Int(now - frame.start), row: 0)
            directory.journalScheduler.noteWait(nanoseconds: now - frame.start)
            frames.finish(frame, now: now)
            if frames.isBroken { drain() } else { finishCheckpoint() }
        }
    }

    private func finishChore(_ done: JournalChore) {
        if lock.withLock({ chore === done }) { report(done) }
        let mayDiscard = directory.journalFolder.map { $0.trouble == nil } ?? false
        change(schedules: false) {
            guard chore === done else {
                volumeJobs.abandonedCount -= 1
                return
            }
            defer { chore = nil }
            guard state != .failed else { return }
            let hasWorked = done.failure == nil
            switch done.kind {
            case .create(let range):
                file = done.file
                if hasWorked, state == .creating { space.noteGrown(range) } else { drain() }
            case .activate:
                if directory.journalFolder != nil { marks = LinkMarks() }
                if hasWorked, state == .creating { state = .open } else { drain() }
            case .grow(let range): if hasWorked { space.noteGrown(range) } else { space.mayGrow = false }
            case .zero(let range): space.noteWritten(range)
            case .mark(let mark): if hasWorked { marks = LinkMarks(stored: mark) } else { drain() }
            case .remove where !hasWorked: isRemovalRefused = true
            case .remove where mayDiscard: state = .discarding
            case .remove, .discard: finishRemoval()
            }
        }
    }

    /// Tells the directory and its operator how a chore has ended.
    private func report(_ done: JournalChore) {
        if done.isOnOwnVolume, let error = done.opensJournal ? done.failure : done.finalFailure {
            leaveVolume(because: "\(error)")
        } else if let error = done.finalFailure {
            directory.fail(error)
        } else if done.opensJournal, let error = done.failure {
            // Trouble of the volume ends only with a journal that is open, so its next try must wait.
            if let reason = directory.journalFolder?.trouble { leaveVolume(because: reason) }
            warn(error)
        } else if done.kind == .activate {
            directory.journalFolder?.noteWorking(directory.logger)
        } else if done.kind == .remove, done.failure == nil, let path = done.file?.path,
            let repaired = lock.withLock({ defect.take() })
        {
            directory.ledger.noteRepaired(path, repaired, isNew: false)
        }
    }

    private func warn(_ error: IOError) {
        directory.logger.log(
            .warn, "journal cannot be written, segments are synced instead", [LogField("reason", error)])
    }
}
