internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// The storage engine of a `DurableLog`, and the appends that wait for it. Only the log's thread uses it.
///
/// The high watermark is the end of the last append that has completed. Readers stop there, so they never see
/// a record that is not yet as durable as its append asked for.
final class OpenLog: PartitionLogObserver {
    private struct WaitingAppend {
        let offsets: Range<Offset>
        let durability: AppendDurability
        let reply: Reply<Range<Int64>>
    }

    /// How often retention is applied and the free space is read.
    private static let maintenanceNanoseconds = UInt64.nanoseconds(seconds: 1)
    /// How often all records are synced and checkpointed, which limits the work of recovery.
    private static let checkpointNanoseconds = UInt64.nanoseconds(seconds: 30)

    let log: PartitionLog
    private let manager: LogManager
    private let status: Waiters<LogStatus>
    /// In the order of their offsets. `LogOptions.bufferByteCount` limits them.
    private var waiting: [WaitingAppend] = []
    /// Appends that have found no space. The segment may still have their bytes.
    private var refused: [(reply: Reply<Range<Int64>>, error: DurableLogError)] = []
    private var maintenanceTime: UInt64 = 0
    private var checkpointTime: UInt64

    init(_ folder: LogFolder, _ options: LogOptions, _ status: Waiters<LogStatus>) throws(DurableLogError) {
        (manager, log) = try DurableLogError.translating { try folder.open(options.configuration) }
        self.status = status
        checkpointTime = folder.platform.clock.monotonicNanoseconds() + Self.checkpointNanoseconds
        log.observer = WeakLogObserver(self)
        log.advanceHighWatermark(to: log.logEndOffset)
        maintainIfDue()
        status.change { status in
            (status.phase, status.offsets) = (.open, offsets)
            status.damage = log.damage.map {
                .damaged(path: $0.path, position: $0.position, reason: $0.reason)
            }
        }
    }

    var offsets: Range<Int64> { log.logStartOffset.rawValue..<log.highWatermark.rawValue }

    private var now: UInt64 { manager.lane.timeSource.monotonicNanoseconds() }

    private var failure: DurableLogError? { log.directory.failure.map { .inputOutput("\($0)") } }

    // MARK: Appending

    /// Queues a batch. A later `turn` uses the reply.
    func append(_ batch: BufferSlice?, _ durability: AppendDurability, _ reply: Reply<Range<Int64>>) {
        do {
            var start = log.logEndOffset
            if let batch {
                start = try enqueue(batch, isSynced: durability == .synced).firstOffset
            } else if let failure {
                throw failure
            } else if durability == .synced {
                log.requestSync()
            }
            waiting.append(
                WaitingAppend(offsets: start..<log.logEndOffset, durability: durability, reply: reply))
        } catch {
            reply.fail(DurableLogError(error))
        }
    }

    private func enqueue(_ batch: BufferSlice, isSynced: Bool) throws(LogError) -> LogAppendResult {
        // As for a coordinator's batches, the engine does not parse the records: they were encoded here.
        func attempt() throws(LogError) -> LogAppendResult {
            try log.appendAsLeader(
                batch, leaderEpoch: LeaderEpoch(0), origin: .coordinator, durably: isSynced)
        }
        do {
            return try attempt()
        } catch {
            switch error {
            // Too many rolls are under way, or other steps must end first.
            case .diskHangs, .awaitsFileWork: try log.syncNow()
            // Space may have been freed since the last maintenance.
            case .noSpace: manager.store.watchDirectories()
            default: throw error
            }
            return try attempt()
        }
    }

    /// Writes the queued appends, starts their sync, and completes the appends that are durable enough.
    /// - Parameter waitNanoseconds: how long to wait for the disk, if it has requests.
    /// - Returns: how long the thread may sleep.
    func turn(waitNanoseconds: UInt64) -> UInt64 {
        let lane = manager.lane
        maintainIfDue()
        var next = lane.turn(.requestsHandled, now: now)
        completeAppends()
        if lane.queue.pendingCount > 0 {
            next = lane.turn(.completions(waitNanoseconds: waitNanoseconds), now: now)
            completeAppends()
        }
        if lane.queue.pendingCount > 0 { return 0 }
        return min(next ?? .max, maintenanceTime).subtractingSaturated(now)
    }

    private func completeAppends() {
        answerRefusedAppends()
        let (written, synced) = (log.writtenEndOffset, log.syncedEndOffset)
        let count = waiting.prefix { $0.offsets.upperBound <= ($0.durability == .synced ? synced : written) }
            .count
        if count > 0 { log.advanceHighWatermark(to: waiting[count - 1].offsets.upperBound) }
        // Before the replies, so that a task can read the records that it has appended.
        publishStatus()
        for append in waiting[..<count] {
            append.reply.succeed(append.offsets.lowerBound.rawValue..<append.offsets.upperBound.rawValue)
        }
        waiting.removeFirst(count)
        if let failure { failAppends(with: failure) }
    }

    /// `noSpace` promises that nothing was appended. That holds only when the engine has durably cut off what
    /// the failed write has left, because recovery would accept its whole batches.
    private func answerRefusedAppends() {
        while !refused.isEmpty {
            let appends = exchange(&refused, with: [])
            let isCutOff = (try? log.syncNow()) != nil
            for (reply, error) in appends {
                reply.fail(isCutOff ? error : .inputOutput("a failed write was not undone: \(error)"))
            }
        }
    }

    private func publishStatus() {
        let (offsets, failure) = (offsets, failure)
        status.change { ($0.offsets, $0.failure) = (offsets, failure) }
    }

    private func failAppends(with error: DurableLogError) {
        for append in exchange(&waiting, with: []) { append.reply.fail(error) }
    }

    func logAdvanced(_ log: PartitionLog) {}

    func logLostAppends(_ log: PartitionLog, from offset: Offset, because cause: LogError) {
        let error = DurableLogError(cause)
        for append in waiting where append.offsets.upperBound > offset {
            if case .noSpace = error {
                refused.append((append.reply, error))
            } else {
                append.reply.fail(error)
            }
        }
        waiting.removeAll { $0.offsets.upperBound > offset }
    }

    // MARK: Deleting

    /// The new log start offset is durable on return.
    func trim(before offset: Offset) throws(DurableLogError) {
        defer {
            // Also if a full disk has refused the checkpoint, because this frees space.
            manager.maintain()
            publishStatus()
        }
        try DurableLogError.translating {
            // Otherwise a power failure could leave a log that ends before its start.
            if offset > log.syncedEndOffset { try log.syncNow() }
            try log.advanceLogStart(to: offset)
            try log.checkpoints.noteLogStart()?.write()
        }
    }

    func retain(_ policy: RetentionPolicy) throws(DurableLogError) {
        var configuration = log.configuration
        policy.apply(to: &configuration)
        log.updateConfiguration(configuration)
        defer { publishStatus() }
        manager.maintain()
        // If the active segment has expired too, its roll must end before it can be deleted.
        try DurableLogError.translating { try log.syncNow() }
        completeAppends()
        manager.maintain()
        if let failure { throw failure }
    }

    private func maintainIfDue() {
        let now = now
        guard now >= maintenanceTime else { return }
        maintenanceTime = now + Self.maintenanceNanoseconds
        manager.store.watchDirectories()
        manager.maintain()
        guard now >= checkpointTime else { return }
        checkpointTime = now + Self.checkpointNanoseconds
        guard log.checkpoints.recoveryPoint < log.logEndOffset else { return }
        // A failed disk shows in `failure`. After other errors the next checkpoint tries again.
        try? log.syncNow()
        try? manager.checkpoint()
    }

    // MARK: Closing

    /// Ends all appends, closes the files and unlocks the folder.
    /// - Returns: the error, if records may not be synced.
    func close() -> DurableLogError? {
        var syncFailure: DurableLogError?
        if log.syncedEndOffset < log.logEndOffset {
            do { try log.syncNow() } catch { syncFailure = DurableLogError(error) }
        }
        completeAppends()
        failAppends(with: .inputOutput("the log was closed before the append was synced"))
        manager.close()
        manager.store.markCleanShutdown()
        return failure ?? syncFailure
    }
}
