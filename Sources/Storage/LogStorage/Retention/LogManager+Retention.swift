internal import Base
public import RecordFormat

// Retention of a lane's logs, in up to three jobs of file work for each log:
//
// 1. The producer state is synced, because recovery cannot derive it from deleted segments.
// 2. The new log start offset is written to the checkpoint file. Logs whose jobs wait together share a write.
// 3. The segments leave the log, and their files are renamed (`LogRetention.deletePrefix`).
//
// Readers see the new log start offset only after the second job, so a crash does not bring back records that
// were seen to be deleted.
extension LogManager {
    /// The most segments that one job deletes. Each needs a sync, which the jobs of other logs wait for.
    static let deletionLimit = 16

    /// Applies retention to all logs. An error of one log is logged and does not stop the others.
    /// - Returns: the number of segments whose deletion has begun. More may follow when it has ended.
    public func deleteOldSegments() -> Int { deleteOldSegments(of: Array(logs.values)) }

    func deleteOldSegments(of chosen: [PartitionLog]) -> Int {
        chosen.reduce(0) { count, log in
            guard store.fileBudget.exceeds(.reads) else { return count + applyRetention(to: log) }
            // Idle logs expire together, and each roll holds files until a later turn.
            if !log.isLeavingLane { applyRetentionLater(to: log) }
            return count
        }
    }

    /// Deletes the uploaded segments of a log that exceed local retention. If that would wait for the disk,
    /// they are left to the periodic check.
    public func evictSegments(of log: PartitionLog, _ access: DiskAccess) {
        guard !log.fileWork.hasJobs, (try? log.search.requireTimestamps(access)) != nil else { return }
        applyRetention(to: log, isPeriodic: false)
    }

    @discardableResult
    private func applyRetention(to log: PartitionLog, isPeriodic: Bool = true) -> Int {
        guard log.directory.failure == nil, !log.isClosed, !log.isLeavingLane,
            !log.fileWorkState.isHandingOver
        else { return 0 }
        guard !log.fileWork.hasJobs else {
            applyRetentionLater(to: log)
            return 0
        }
        do throws(LogError) {
            let rollCount = log.writer.rollCount
            let dueCount = try log.retention.countOldSegments(isPeriodic: isPeriodic)
            // The active segment has expired too, and can go when it is sealed.
            if log.writer.rollCount > rollCount {
                log.when({ log.writer.rollCount == 0 }) { [weak self] in
                    self?.applyRetention(to: log, isPeriodic: false)
                }
                return 0
            }
            let count = log.fileWork.isInBackground ? min(dueCount, Self.deletionLimit) : dueCount
            guard count > 0 else { return 0 }
            try log.checkpoints.syncProducerState(from: log.segments[count].baseOffset) { [weak self] in
                self?.writeStart(after: count, of: log, hasMore: count < dueCount)
            }
            return count
        } catch {
            noteRetentionFailed(of: log, error)
            return 0
        }
    }

    private func applyRetentionLater(to log: PartitionLog) {
        log.fileWork.after { [weak self] in self?.applyRetention(to: log) }
    }

    private func writeStart(after count: Int, of log: PartitionLog, hasMore: Bool) {
        guard log.directory.failure == nil, !log.isClosed else { return }
        let write = log.checkpoints.noteLogStart(at: log.segments[count].baseOffset)
        do throws(LogError) {
            // The deletion goes on if this write fails on a full disk, because it is what frees space.
            try log.fileWork.start("log start offset", { _ in try write?.write() }) { [weak self] error in
                self?.deletePrefix(count, of: log, isRecorded: error == nil, hasMore: hasMore)
            }
        } catch {
            noteRetentionFailed(of: log, error)
        }
    }

    private func deletePrefix(_ count: Int, of log: PartitionLog, isRecorded: Bool, hasMore: Bool) {
        guard log.directory.failure == nil, !log.isClosed else { return }
        do throws(LogError) {
            try log.retention.deletePrefix(count, isRecorded: isRecorded) { [weak self] error in
                if hasMore, error == nil { self?.applyRetentionLater(to: log) }
            }
        } catch {
            noteRetentionFailed(of: log, error)
        }
    }

    private func noteRetentionFailed(of log: PartitionLog, _ error: LogError) {
        logger.log(
            .error, "retention failed", [LogField("partition", log.partition), LogField("reason", error)])
    }

    /// The logs that need a retention check soon: after a restart their records would be deleted.
    public func takeDoubtedStarts() -> [TopicPartition] { exchange(&doubtedStarts, with: []) }
}
