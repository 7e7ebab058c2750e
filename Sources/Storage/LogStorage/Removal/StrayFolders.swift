internal import Base
public import RecordFormat
internal import SystemIO

/// The `-stray` folders of one log directory, and the bounds of the space for set-aside records. Any thread
/// may call. The methods wait for the disk, and the properties do not.
public final class StrayFolders: Sendable {
    private struct State {
        var folders: [String: StrayFolder] = [:]
        /// The paths of the folders that a `RecordRemoval` is still filling.
        var unfinished: Set<String> = []
        /// By the paths of their folders.
        var unlistedLosses: [String: (partition: TopicPartition, reason: RemovalReason)] = [:]
        /// The paths of the folders whose summary is only in memory.
        var unstored: Set<String> = []
        var endedLosses: Set<UniqueID> = []
        var isOutdated = true
        var serial = 0
        var nameCount = 0
    }

    /// The most set-aside folders that are no loss. A change of leaders can add one for each partition.
    static let ordinaryFolderLimit = 4096
    /// Folders that are no loss go before less than this fraction of the volume is free, which is twice what
    /// health warns of.
    private static let freeSpaceDivisor: Int64 = 10

    private unowned let directory: LogDirectory
    private let timeSource: (any TimeSource)?
    private let state = Locked(State())

    init(_ directory: LogDirectory, _ timeSource: (any TimeSource)?) {
        self.directory = directory
        self.timeSource = timeSource
    }

    private var fileSystem: any FileSystem { directory.fileSystem }

    /// The folders that the last call of `list` has found, oldest first.
    public var known: [StrayFolder] {
        state.withLock { Array($0.folders.values) }.sorted {
            ($0.timeMilliseconds, $0.path) < ($1.timeMilliseconds, $1.path)
        }
    }

    /// The known folder with this path.
    public subscript(path: String) -> StrayFolder? { state.withLock { $0.folders[path] } }

    /// The names in the log directory, which the last call of `list` had to read.
    public var nameCount: Int { state.withLock { $0.nameCount } }

    /// Whether `known` may lack a folder.
    public var isOutdated: Bool { state.withLock { $0.isOutdated } }

    /// Whether a folder is known, or was made since the last call of `list`.
    public var hasFolders: Bool { state.withLock { !$0.folders.isEmpty || $0.isOutdated && $0.serial > 0 } }

    /// The losses whose folders `known` does not have yet.
    public var unlistedLosses: [(partition: TopicPartition, reason: RemovalReason)] {
        state.withLock { $0.unlistedLosses }.sorted { $0.key < $1.key }.map(\.value)
    }

    /// The numbers of the folders whose loss has ended: `remove` has removed them, or their records are back.
    /// A folder that has merely vanished is not among them.
    public var endedLosses: Set<UniqueID> {
        let (ended, folders) = state.withLock { ($0.endedLosses, $0.folders) }
        // The summaries also tell of earlier runs.
        return ended.union(folders.values.filter { $0.reason?.isLoss == true && !$0.isLoss }.map(\.number))
    }

    /// Whether a loss still waits for `list` or for `summarize`.
    public var hasUnmeasuredLoss: Bool {
        state.withLock { state in
            !state.unlistedLosses.isEmpty || state.folders.values.contains { $0.isLoss && $0.summary == nil }
        }
    }

    // MARK: New folders

    func noteAdded() { state.withLock { $0.isOutdated = true } }

    /// The path for a new set-aside folder, which is not listed before `noteFilled`.
    func reservePath(for partition: TopicPartition, _ reason: RemovalReason) throws(IOError) -> String {
        let now = timeSource?.clusterTime().latest ?? 0
        while true {
            let serial = state.withLock { state in
                state.serial += 1
                return state.serial
            }
            let path = LogLayout.path(
                directory.path, StrayFolder.name(partition, reason, serial: serial, milliseconds: now))
            // The clock may have gone back since an earlier process used this number.
            guard try fileSystem.attributes(of: path) == nil else { continue }
            state.withLock { state in
                state.unfinished.insert(path)
                if reason.isLoss { state.unlistedLosses[path] = (partition, reason) }
            }
            return path
        }
    }

    func noteFilled(_ path: String) {
        state.withLock { state in
            state.unfinished.remove(path)
            state.isOutdated = true
        }
    }

    // MARK: Reading

    /// Finds and measures the folders.
    @discardableResult
    public func list() -> [StrayFolder] {
        let filled = state.withLock { state -> [String] in
            state.isOutdated = false
            return state.unlistedLosses.keys.filter { !state.unfinished.contains($0) }
        }
        guard let entries = try? fileSystem.contents(ofDirectory: directory.path) else {
            noteAdded()
            return known
        }
        state.withLock { $0.nameCount = entries.count }
        let (earlier, unfinished) = state.withLock { ($0.folders, $0.unfinished) }
        let paths = entries.filter { $0.name.hasSuffix("-stray") }.map {
            LogLayout.path(directory.path, $0.name)
        }
        // A set-aside folder changes only through this type, so it is read once.
        let unread = paths.filter { earlier[$0]?.summary == nil && !unfinished.contains($0) }
        for path in (unread + Set(earlier.keys).subtracting(paths)).sorted() { reread(path) }
        // Their removal has failed before it made a folder.
        let unmade = Set(filled).subtracting(paths)
        state.withLock { for path in unmade { $0.unlistedLosses[path] = nil } }
        return known
    }

    /// Reads a folder of an earlier run if it may be a loss, so that health knows it before the first `list`.
    /// The others can be thousands, and would delay the start.
    func readIfLoss(_ path: String) { if StrayFolder.reason(of: path)?.isLoss == true { reread(path) } }

    private func reread(_ path: String) {
        let folder = StrayFolder(at: path, fileSystem)
        // An error, such as a lack of descriptors, must not end a report. The next `list` tries again.
        if folder == nil, StrayFolder.reason(of: path) != nil, mayExist(path) { return noteAdded() }
        state.withLock { ($0.folders[path], $0.unlistedLosses[path]) = (folder, nil) }
    }

    private func mayExist(_ path: String) -> Bool {
        do { return try fileSystem.attributes(of: path) != nil } catch { return true }
    }

    /// Call it before the report goes, so that no other thread finds it neither open nor ended.
    private func endLoss(of folder: StrayFolder) {
        if folder.isLoss { state.withLock { _ = $0.endedLosses.insert(folder.number) } }
    }

    /// Syncs the new set-aside folders, and writes their summaries. A later call repeats what has failed.
    /// - Parameters:
    ///   - goesOn: is called between reads; false cancels the work.
    ///   - isReplicated: whether other replicas make up for a loss that has left no intact batch. Nothing
    ///     can show that later, so the answer is stored with the summary.
    public func summarize(goesOn: () -> Bool = { true }, isReplicated: (StrayFolder) -> Bool = { _ in false })
    {
        for path in state.withLock({ exchange(&$0.unstored, with: []) }).sorted() {
            if let folder = self[path], let summary = folder.summary { store(summary, in: folder) }
        }
        for folder in known where folder.reason != nil && folder.summary == nil {
            change(folder) {
                if folder.byteCount == 0, !folder.isLoss { return try removal(of: folder).removeFolder() }
                // A power failure can tear an unsynced topic ID, and Kafka would then refuse the directory.
                let idPath = LogLayout.path(folder.path, LogLayout.partitionMetadata)
                do throws(StateFileError) { _ = try PartitionMetadata.read(idPath, fileSystem) } catch {
                    if case .malformed = error { try fileSystem.remove(idPath) }
                }
                for entry in try fileSystem.contents(ofDirectory: folder.path) {
                    try fileSystem.open(LogLayout.path(folder.path, entry.name), .readWrite).sync(.full)
                }
                try fileSystem.syncDirectory(directory.path)
                var summary = try SetAsideSummary(of: folder, fileSystem, goesOn: goesOn)
                if summary.isLoss, summary.offsets.isEmpty, isReplicated(folder) { summary.isLoss = false }
                store(summary, in: folder)
            }
        }
    }

    /// Ends the report of a loss, because the log has the records again. The folder stays.
    public func clearLoss(of folder: StrayFolder) {
        guard var summary = folder.summary else { return }
        summary.isLoss = false
        endLoss(of: folder)
        store(summary, in: folder)
    }

    /// Remembers durably that a restore of the folder has begun, or has finished.
    public func noteRestore(of folder: StrayFolder, isFinished: Bool) throws {
        let mark = StrayFolder.restoreMark(in: folder.path, isFinished: isFinished)
        let failure = change(folder) {
            try fileSystem.open(LogLayout.path(folder.path, mark), .createOrOpen).sync(.full)
            try fileSystem.syncDirectory(folder.path)
        }
        if let failure { throw failure }
    }

    /// On a full disk the summary is only kept in memory, until `summarize` finds room or the next start
    /// derives it again.
    private func store(_ summary: SetAsideSummary, in folder: StrayFolder) {
        do {
            try summary.write(in: folder, fileSystem)
        } catch {
            if case .io(let cause) = error { noteFailure(cause) }
            state.withLock { _ = $0.unstored.insert(folder.path) }
        }
        state.withLock { $0.folders[folder.path]?.summary = summary }
    }

    /// The kernel reports a failed sync only once, and that of the log directory may concern any log. Other
    /// errors mostly mean that another thread or an operator has removed the folder.
    private func noteFailure(_ error: IOError) {
        if [.sync, .syncDirectory].contains(error.operation), !error.meansNoHandle { directory.fail(error) }
    }

    /// Changes the files of a folder, and measures it again.
    @discardableResult
    private func change(_ folder: StrayFolder, _ body: () throws -> Void) -> (any Error)? {
        var failure: (any Error)?
        do { try body() } catch { failure = error }
        if let error = failure as? IOError { noteFailure(error) }
        let summary = state.withLock { $0.folders[folder.path]?.summary }
        reread(folder.path)
        if let summary { state.withLock { $0.folders[folder.path]?.summary = summary } }
        return failure
    }

    // MARK: Removing

    private func removal(of folder: StrayFolder) -> RecordRemoval {
        RecordRemoval(.discarded, from: folder.path, in: directory)
    }

    /// Removes a folder with its files, durably.
    /// - Parameter cause: half a sentence for the log.
    public func remove(_ folder: StrayFolder, because cause: String) throws {
        endLoss(of: folder)
        let failure = change(folder) {
            let names = try fileSystem.openDirectory(directory.path)
            try removal(of: folder).removeFolder()
            try names.sync()
        }
        let fields = [
            LogField("path", folder.path), LogField("reason", failure.map { "\($0)" } ?? cause),
            LogField("bytes", folder.byteCount),
        ]
        guard let failure else { return directory.logger.log(.info, "stray log removed", fields) }
        directory.logger.log(.warn, "stray log not removed", fields)
        throw failure
    }

    /// Removes the first records of a set-aside folder. That of a loss stays even if it gets empty, because
    /// health reports it.
    /// - Returns: the bytes that were freed.
    @discardableResult
    public func removeRecords(of folder: StrayFolder, byteCount: Int64 = .max, because cause: String) -> Int64
    {
        invariant(folder.reason != nil, "the whole log \(folder.path) is treated as set-aside records")
        if folder.isLoss, folder.recordFiles.isEmpty { return 0 }
        var freed: Int64 = 0
        change(folder) {
            for file in folder.recordFiles where freed < byteCount {
                try removal(of: folder).removeFile(LogLayout.path(folder.path, file.name))
                freed += file.byteCount
            }
            let isEmptied = freed == folder.byteCount
            if isEmptied, !folder.isLoss { return try removal(of: folder).removeFolder() }
            guard var summary = folder.summary else { return }
            summary.recordCount = isEmptied ? 0 : -1
            store(summary, in: folder)
        }
        directory.logger.log(
            folder.isLoss ? .warn : .info, "set-aside records removed",
            [LogField("path", folder.path), LogField("bytes", freed), LogField("reason", cause)])
        return freed
    }

    private var ordinaryFolders: [StrayFolder] { known.filter { $0.reason != nil && !$0.isLoss } }

    /// The set-aside folders in the order in which they give way.
    private var evictionOrder: [StrayFolder] {
        ordinaryFolders + (directory.keepsLosses ? [] : known.filter { $0.isLoss && !$0.isUnbounded })
    }

    private static func byteCount(of folders: [StrayFolder]) -> Int64 {
        folders.reduce(0) { $0 + $1.byteCount }
    }

    private func evict(_ byteCount: Int64, from folders: [StrayFolder], because cause: String) {
        var rest = byteCount
        for folder in folders where rest > 0 {
            rest -= removeRecords(of: folder, byteCount: rest, because: cause)
        }
    }

    /// Keeps the set-aside records within `percent` of the volume, and their folders within their limit.
    public func limitSpace(percent: Int) {
        for folder in ordinaryFolders.dropLast(Self.ordinaryFolderLimit) {
            removeRecords(of: folder, because: "there are too many set-aside folders")
        }
        guard !evictionOrder.isEmpty, let space = try? fileSystem.space(at: directory.path) else { return }
        let lacking = space.total / Self.freeSpaceDivisor - space.available
        if lacking <= Self.byteCount(of: ordinaryFolders) {
            evict(lacking, from: ordinaryFolders, because: "the volume is getting full")
        }
        let excess = Self.byteCount(of: evictionOrder) - space.total / 100 * Int64(percent)
        evict(excess, from: evictionOrder, because: "they exceed dmq.set.aside.percent")
    }

    /// Frees up to `byteCount` bytes for appends.
    /// - Parameter neededByteCount: appends are refused unless this much is freed. If the set-aside records
    ///   are smaller, they are not the cause, and stay.
    /// - Returns: whether anything was removed.
    func makeRoom(_ byteCount: Int64, neededByteCount: Int64) -> Bool {
        if isOutdated { list() }
        let folders = evictionOrder
        guard Self.byteCount(of: folders) >= max(neededByteCount, 1) else { return false }
        evict(byteCount, from: folders, because: "appends need the space")
        fileSystem.releaseFreedSpace(at: directory.path)
        return true
    }
}
