internal import Base
internal import RecordFormat
internal import SystemIO

/// Creates the logs of a lane without waiting for the disk.
///
/// A new log exists at once and takes appends, which queue behind the `CreationStep` that makes its files. A
/// partition that may have a folder already, from a failed creation or a failed open at startup, has no log
/// until a thread of the disk has recovered that folder.
final class LogCreations {
    /// What is known about the folder of a partition that has no log.
    private enum Folder {
        case beingSearched
        case missing
        case recovered(RecoveredPartition)
        case failed(LogError)
    }

    private unowned let manager: LogManager
    private var folders: [TopicPartition: Folder] = [:]
    /// The partition that `create` is working on, which reports what happens meanwhile itself.
    private var current: TopicPartition?

    /// One entry for each folder that is about to be removed, and may have the name of its partition.
    private var reservedNames: [TopicPartition] = []

    init(_ manager: LogManager) { self.manager = manager }

    private var store: LogStore { manager.store }
    private var lane: LogLane { manager.lane }

    func isSearching(_ partition: TopicPartition) -> Bool { folders[partition] != nil }

    /// See `LogManager.create`.
    /// - Parameter choose: chooses the directory for a new log.
    func create(
        _ partition: TopicPartition, topicID: TopicID?, _ settings: LogConfiguration,
        choose: () -> OpenedDirectory?
    ) throws(LogError) -> PartitionLog {
        current = partition
        defer { current = nil }
        if lane.queue.threadUse == .none { try awaitName(of: partition) }
        if folders[partition] == nil, !store.unopenedDirectories(of: partition).isEmpty {
            search(for: partition, topicID: topicID, settings)
        }
        if let log = try takeFolder(of: partition, topicID: topicID, settings) { return log }
        guard let opened = choose() else {
            throw .directoryOffline(path: "log.dirs", reason: "all log directories are offline")
        }
        let found = FoundLog(partition, in: opened)
        let log = PartitionLog(
            .planned(at: found.path, partition, topicID, settings, in: opened, lane), lane: lane)
        manager.register(log)
        let step = CreationStep { [store] in
            try store.openLog(found, topicID: topicID, settings, $0)
        } onUnused: { [weak self] in
            self?.giveUp($0, $1)
        }
        // The step reports its failure through `giveUp`.
        try? begin(step, of: log)
        return try takeFolder(of: partition, topicID: topicID, settings) ?? log
    }

    /// Queues the step that creates a log. It begins when no earlier log has the partition's name.
    func begin(_ step: CreationStep, of log: PartitionLog) throws(LogError) {
        let partition = log.partition
        if !isNameFree(of: partition) {
            log.writer.hold { [weak self] () throws(LogError) in try self?.awaitName(of: partition) }
            log.when({ [weak self] in self?.isNameFree(of: partition) ?? true }) {
                if log.writer.active.segment.files.state == .planned { log.writer.release() }
            }
        }
        try log.writer.enqueue(step)
        if log.writer.executor.mayBlock { try log.writer.drain() }
    }

    /// Whether no deleted log has the partition's name, also after a crash, and no replay of the journal can
    /// write the entries of one into a new log.
    func isNameFree(of partition: TopicPartition) -> Bool {
        !manager.deletions.contains(partition) && !reservedNames.contains(partition)
            && !lane.journals.contains { $0.directory.failure == nil && $0.isRevoking(partition) }
    }

    /// Keeps new logs from getting the partition's name until a job of the manager calls the result.
    func reserveName(of partition: TopicPartition) -> () -> Void {
        reservedNames.append(partition)
        return { [weak self] in
            if let index = self?.reservedNames.firstIndex(of: partition) {
                self?.reservedNames.remove(at: index)
            }
        }
    }

    private func awaitName(of partition: TopicPartition) throws(LogError) {
        if reservedNames.contains(partition) { manager.fileWorker.finishJobs(of: manager) }
        try manager.deletions.finish(partition)
        for journal in lane.journals where journal.directory.failure == nil {
            try journal.directory.writing { try journal.wait { !journal.isRevoking(partition) } }
        }
    }

    // MARK: Folders that exist

    /// - Returns: nil if the partition needs a new log.
    private func takeFolder(of partition: TopicPartition, topicID: TopicID?, _ settings: LogConfiguration)
        throws(LogError) -> PartitionLog?
    {
        if case .beingSearched = folders[partition] { throw .awaitsFileWork(path: "\(partition)") }
        switch folders.removeValue(forKey: partition) {
        case nil, .missing, .beingSearched: return nil
        case .failed(let error): throw error
        case .recovered(let recovered):
            // The topic may have been created again meanwhile. The next search then sets the folder aside.
            guard topicID == nil || recovered.contents.topicID == topicID else {
                throw .awaitsFileWork(path: recovered.opening.path)
            }
            let log = try manager.adopt(recovered)
            log.updateConfiguration(settings)
            return log
        }
    }

    private func search(for partition: TopicPartition, topicID: TopicID?, _ settings: LogConfiguration) {
        folders[partition] = .beingSearched
        let (store, context) = (store, ScanContext(timeSource: lane.timeSource))
        var recovered: RecoveredPartition?
        let job = OnceJob { () throws(LogError) in
            guard let opened = store.directory(holding: partition) else { return }
            recovered = try store.openLog(
                FoundLog(partition, in: opened), topicID: topicID, settings, context)
        }
        let finish = { [weak self] () -> Void in
            let failure = job.finish()
            self?.note(
                failure.map(Folder.failed) ?? recovered.map(Folder.recovered) ?? .missing, of: partition)
        }
        if lane.queue.threadUse == .none { return finish() }
        let device = store.unopenedDirectories(of: partition).first?.directory.device ?? 0
        let start = { [queue = lane.queue] in
            queue.perform(job, onDevice: device, CompletionToken(rawValue: 0), JobEnd(finish))
        }
        if isNameFree(of: partition) { return start() }
        lane.watch(until: { [weak self] in self?.isNameFree(of: partition) ?? true }, then: start)
    }

    /// Closes a new log whose step has failed, or has found a log with records in its place.
    private func giveUp(_ log: PartitionLog, _ result: Result<RecoveredPartition, LogError>) {
        manager.forget(log)
        store.opened(log.directory)?.noteUnopened(log.partition)
        switch result {
        case .success(let recovered): note(.recovered(recovered), of: log.partition)
        case .failure(let error): note(.failed(error), of: log.partition)
        }
    }

    /// Keeps a result for the next `create`, which it asks for.
    private func note(_ folder: Folder, of partition: TopicPartition) {
        folders[partition] = folder
        if partition == current { return }
        lane.watch(until: { true }) { [weak self] in
            self?.manager.onLogChanged?(partition)
            if case .beingSearched = self?.folders[partition] { return }
            // Nothing wants the log any more. Its folder stays.
            self?.folders[partition] = nil
        }
    }

    private final class JobEnd: AppendCompletionHandler {
        private let then: () -> Void

        init(_ then: @escaping () -> Void) { self.then = then }

        func appendQueue(completed event: AppendEvent, _ token: CompletionToken, failure: IOError?) { then() }
    }
}

extension RecoveredPartition {
    /// An empty log whose files a `CreationStep` has yet to make.
    static func planned(
        at path: String, _ partition: TopicPartition, _ topicID: TopicID?, _ settings: LogConfiguration,
        in opened: OpenedDirectory, _ lane: LogLane
    ) -> RecoveredPartition {
        let place = LogPlace(directory: opened.directory, path: path)
        var contents = RecoveredLog(topicID: topicID)
        contents.segments.append(LogSegment(empty: SegmentFiles(place, .zero, .planned), now: lane.now))
        contents.beginEmpty(at: .zero, PendingLogCreation(number: 0), settings, opened.directory.logger)
        return RecoveredPartition(
            opening: LogOpening(partition: partition, path: path, configuration: settings),
            directory: opened.directory, place: place, contents: contents)
    }
}
