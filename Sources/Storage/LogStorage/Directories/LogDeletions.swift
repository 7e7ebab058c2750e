internal import Base
internal import RecordFormat
internal import SystemIO

/// The logs of a lane that were deleted or moved away, until their files are gone.
///
/// A job of the `FileWorker` renames the directories of the logs that wait to `-delete`, with one sync, and
/// then removes their offsets from the checkpoint files. In the other order, a crash could bring a log back
/// without its log start offset. The files are removed after `file.delete.delay.ms`.
final class LogDeletions {
    /// A renamed directory whose files are to be removed.
    struct Renamed: Sendable {
        let path: String
        let directory: LogDirectory
        let dueMilliseconds: UInt64
    }

    private struct Rename: Sendable {
        let partition: TopicPartition
        let path: String
        let target: String
        /// The log's last write, which may still create files under `path`.
        let lastJob: OnceJob?
        /// Writes the records that only the memory and the journal have, for a folder that is kept.
        let tailJob: OnceJob?
    }

    /// A closed log whose directory may still have the partition's name.
    private struct Entry {
        let log: PartitionLog
        let rename: Rename
        let keepsFiles: Bool
        var jobNumber: Int?

        var hasJob: Bool { jobNumber != nil }
    }

    /// The most logs of a job in the background. The lane frees them in one turn, but each job rewrites the
    /// checkpoint files, so it takes a third of those that wait if that is more.
    var jobLimit = 2_000

    private let store: LogStore
    private let worker: FileWorker
    private var entries: [Entry] = []
    /// The number of `entries` of each partition, because each creation of a log asks.
    private var entryCounts: [TopicPartition: Int] = [:]
    private var jobCount = 0
    private var renamed: [Renamed] = []
    /// The paths of the log directories for which the start of a job is scheduled.
    private var scheduled: Set<String> = []

    init(store: LogStore, worker: FileWorker) {
        self.store = store
        self.worker = worker
    }

    /// Closes a log and schedules the rename of its directory. In an offline log directory the files stay.
    /// - Parameter id: 128 random bits that make the name of the `-delete` directory unique.
    /// - Parameter keepsFiles: renames the directory to `-stray` instead.
    func add(_ log: PartitionLog, id: (UInt64, UInt64), keepsFiles: Bool = false) {
        var tailJob: OnceJob?
        if keepsFiles {
            try? log.writeTail()
            // The lane may not write it, or the write was refused.
            if let (bytes, position) = log.writer.durability.tailContents {
                let file = log.writer.active.file
                tailJob = OnceJob(in: log.directory) { try file.write([bytes], at: position) }
            }
        }
        // This cancels compaction, which would otherwise report the vanished files as a disk failure.
        log.abandon()
        // At once, because the entries of a closed log would hold up the journal's checkpoints. A crash
        // before the rename may then leave the log without its last records; the metadata no longer have it.
        if tailJob == nil { log.writer.durability.journaled?.discard() }
        let name = LogLayout.directoryName(log.partition, keepsFiles ? .stray : .delete, id: id)
        let target = LogLayout.path(log.directory.path, name)
        let rename = Rename(
            partition: log.partition, path: log.path, target: target, lastJob: log.writer.abandonedJob,
            tailJob: tailJob)
        entries.append(Entry(log: log, rename: rename, keepsFiles: keepsFiles))
        entryCounts[log.partition, default: 0] += 1
        schedule(in: log.directory)
    }

    /// Whether a deleted log of `partition` may still have the partition's name.
    func contains(_ partition: TopicPartition) -> Bool { entryCounts[partition] != nil }

    /// Repeats the renames that have failed for lack of disk space or file descriptors.
    func retry() { for entry in entries where !entry.hasJob { schedule(in: entry.log.directory) } }

    /// Blocks until no deleted log of `partition` has the partition's name any more, also after a crash. Call
    /// this before a log gets that name. Waits once for all deletions in the same log directory.
    func finish(_ partition: TopicPartition) throws(LogError) {
        while contains(partition), let entry = entries.first(where: { $0.rename.partition == partition }) {
            let directory = entry.log.directory
            var failure: LogError?
            if !entry.hasJob { startJob(in: directory) { failure = $0 } }
            // The jobs of the logs themselves still use the old paths.
            for entry in entries { entry.log.fileWork.finish() }
            worker.finishJobs(of: self)
            let remains = entries.contains { $0.log === entry.log }
            if remains, let failure { throw failure }
        }
    }

    /// Blocks until all renames have ended. A log whose rename fails is found by the next startup, which has
    /// to recover it because it was not closed in order.
    func close() {
        for opened in store.directories { startJob(in: opened.directory) }
        worker.finishAllJobs()
        for entry in entries { store.opened(entry.log.directory)?.noteUnclean() }
        (entries, entryCounts) = ([], [:])
    }

    func hasDue(at milliseconds: UInt64) -> Bool { renamed.contains { $0.dueMilliseconds <= milliseconds } }

    /// Returns the directories whose delay has passed, and forgets them.
    func takeDue(at milliseconds: UInt64) -> [Renamed] {
        defer { renamed.removeAll { $0.dueMilliseconds <= milliseconds } }
        return renamed.filter { $0.dueMilliseconds <= milliseconds }
    }

    /// Starts the job in a later turn, so that it covers all partitions of a deleted topic.
    private func schedule(in directory: LogDirectory) {
        guard scheduled.insert(directory.path).inserted else { return }
        worker.later(in: directory) { [self] in
            scheduled.remove(directory.path)
            startJob(in: directory, limit: max(jobLimit, entries.count / 3))
        }
    }

    private func startJob(
        in directory: LogDirectory, limit: Int = .max, then: @escaping (LogError?) -> Void = { _ in }
    ) {
        var chosen: [Int] = []
        for index in entries.indices where chosen.count < limit && !entries[index].hasJob {
            if entries[index].log.directory === directory { chosen.append(index) }
        }
        if chosen.isEmpty { return }
        jobCount += 1
        let number = jobCount
        for index in chosen { entries[index].jobNumber = number }
        let renames = chosen.map { entries[$0].rename }
        let checkpoints = store.opened(directory)?.checkpoints
        let doneCount = Locked(0)
        let work = { @Sendable in try Self.perform(renames, in: directory, checkpoints, doneCount) }
        do {
            try worker.start("deletion of logs", in: directory, for: self, work) { [self] error in
                noteRenamed(doneCount.withLock { $0 }, ofJob: number, in: directory)
                // After a lack of space, `retry` goes on.
                if renames.count == limit, error == nil || directory.failure != nil {
                    schedule(in: directory)
                }
                then(error)
            }
        } catch {
            store.logger.log(.error, "deleted logs not renamed", [LogField("reason", error)])
        }
    }

    /// - Parameter doneCount: receives how many of the first renames are durable, also after an error.
    private static func perform(
        _ renames: [Rename], in directory: LogDirectory, _ checkpoints: DirectoryCheckpoints?,
        _ doneCount: Locked<Int>
    ) throws {
        let names = try directory.fileSystem.openDirectory(directory.path)
        try checkpoints?.forgetInventories(of: renames.map(\.partition))
        var count = 0
        var failure: IOError?
        do throws(IOError) {
            for rename in renames {
                rename.lastJob?.perform()
                if let error = rename.tailJob?.finish() {
                    directory.logger.log(
                        .error, "stray may lack its last records",
                        [LogField("partition", rename.partition), LogField("reason", error)])
                }
                try directory.removedFiles.restoreFolder(rename.path)
                try directory.fileSystem.rename(rename.path, to: rename.target)
                count += 1
            }
        } catch {
            guard error.meansNoRoom else { throw error }
            failure = error
        }
        if count > 0 { try names.sync() }
        doneCount.withLock { [count] in $0 = count }
        // A new log of the same name needs this write, and would otherwise make it on the lane.
        try checkpoints?.removeDurably(renames.prefix(count).map(\.partition))
        if let failure { throw failure }
    }

    private func noteRenamed(_ doneCount: Int, ofJob number: Int, in directory: LogDirectory) {
        let ended = entries.indices.filter { entries[$0].jobNumber == number }
        for index in ended where entries[index].rename.tailJob != nil {
            entries[index].log.writer.durability.journaled?.discard()
        }
        let goneCount = directory.failure == nil ? doneCount : ended.count
        for index in ended.dropFirst(goneCount) { entries[index].jobNumber = nil }
        for partition in ended.prefix(goneCount).map({ entries[$0].rename.partition }) {
            entryCounts[partition] = entryCounts[partition].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
        for index in ended.prefix(doneCount) {
            let (log, target) = (entries[index].log, entries[index].rename.target)
            if entries[index].keepsFiles {
                directory.strays.noteAdded()
                continue
            }
            let delay = UInt64(max(0, log.configuration.fileDeleteDelayMilliseconds))
            let due = log.lane.monotonicMilliseconds.addingSaturated(delay)
            renamed.append(Renamed(path: target, directory: directory, dueMilliseconds: due))
        }
        entries.removeAll { $0.jobNumber == number }
    }
}
