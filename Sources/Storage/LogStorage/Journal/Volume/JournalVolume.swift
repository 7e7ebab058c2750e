internal import Base
internal import RecordFormat
internal import SystemIO

/// `dmq.journal.dir`: a second volume, on which each log directory has a folder for its journal (decision
/// 0131). Thread-safe.
///
/// Only the replay after a crash needs the volume. Otherwise logs can do without it, so the node's start and
/// its lanes never wait for it.
public final class JournalVolume: Sendable {
    /// What health reports.
    public struct Status: Sendable, Equatable {
        /// Why some journal cannot be used, so that its logs sync their segments.
        public var trouble: String?
        /// The journals that no running node uses, and that nothing shows to be unneeded.
        public var leftOverPaths: [String] = []
        /// The log directories on the same device, which gain nothing from the volume.
        public var sharingPaths: [String] = []
        /// Whether the journals are on the root file system, so that their volume is probably not mounted.
        public var isOnRoot = false

        /// After how many calls of `watch` a survey is to look again. It lists every log directory.
        fileprivate var surveyInterval: Int {
            if trouble != nil || !leftOverPaths.isEmpty { return 3 }
            return sharingPaths.isEmpty && !isOnRoot ? .max : 60
        }
    }

    private struct State {
        var directories: [(directory: LogDirectory, folder: JournalFolder)] = []
        /// As of the last survey.
        var surveyed = Status()
        /// The calls of `watch` until the next survey.
        var surveyCountdown = 1
        var readCounters: (@Sendable () -> DiskCounters)?
    }

    public let path: String
    /// Judges the volume's device, and decides which logs bypass the journals on it.
    private let scheduler = DiskScheduler(DiskActivity())
    private let fileSystem: any FileSystem
    private let timeoutMilliseconds: Int
    private let directoryCount: Int
    private let state = Locked(State())

    /// A volume with further folders is not one of journals, and is not searched to its end.
    private static let folderLimit = 1_000

    init(path: String, _ configuration: LogStoreConfiguration, _ fileSystem: any FileSystem) {
        (self.path, self.fileSystem) = (path, fileSystem)
        timeoutMilliseconds = configuration.diskTimeoutMilliseconds
        directoryCount = configuration.directoryPaths.count { $0 != configuration.metadataOnlyPath }
    }

    /// The folder for the log directory with this ID. Touches no file.
    func folder(of id: DirectoryID) -> JournalFolder {
        JournalFolder(
            path: LogLayout.path(path, "\(id)"), fileSystem, scheduler,
            timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Looks after the folder of a directory from now on. Its journals must have been replayed.
    func add(_ directory: LogDirectory) {
        guard let folder = directory.journalFolder else { return }
        state.withLock { $0.directories.append((directory, folder)) }
    }

    private var folders: [JournalFolder] { state.withLock { $0.directories.map(\.folder) } }

    func unlock() { for folder in folders { folder.unlock() } }

    public var status: Status {
        var status = state.withLock { $0.surveyed }
        status.trouble = folders.lazy.compactMap(\.trouble).first ?? status.trouble
        return status
    }

    /// Ends a round of the scheduler; see `DiskScheduler.review`. Does not wait for the volume.
    public func review(now: UInt64) {
        // Also takes the note of earlier appends, which `rest` would otherwise find.
        _ = scheduler.isShared(now: now)
        if let read = state.withLock({ $0.readCounters }) { scheduler.review(now: now, read) }
    }

    /// A log directory is idle. Forgets the load of the volume, unless others still append.
    public func rest(now: UInt64) { if !scheduler.isShared(now: now) { scheduler.rest() } }

    /// Checks the files of the journals, and clears up after those that were given up. Call it about once a
    /// second, on a thread that has nothing else to do: it waits for the volume.
    public func watch() {
        for folder in folders { folder.watch() }
        let interval = status.surveyInterval
        let isDue = state.withLock { state in
            // A planned survey is never put off, so one also follows the end of trouble and clears up.
            let remaining = min(state.surveyCountdown, interval) - 1
            state.surveyCountdown = remaining > 0 ? remaining : interval
            return remaining == 0
        }
        guard isDue else { return }
        var found = Status()
        do { try survey(&found) } catch { found.trouble = "\(error)" }
        state.withLock { $0.surveyed = found }
    }

    private func survey(_ found: inout Status) throws(IOError) {
        let directories = state.withLock { $0.directories }
        for (directory, folder) in directories where directory.failure == nil {
            try folder.prepare()
            found.leftOverPaths += try clear(folder, of: directory)
            let device = fileSystem.device(at: folder.path)
            if device != 0, device == directory.device { found.sharingPaths.append(directory.path) }
        }
        let device = fileSystem.device(at: path)
        found.isOnRoot = device != 0 && device == fileSystem.device(at: "/")
        if state.withLock({ $0.readCounters == nil }) {
            let read = fileSystem.diskCounters(at: path)
            state.withLock { $0.readCounters = read }
        }
        // Otherwise a folder may be that of a log directory which could not be opened.
        guard directories.count == directoryCount else { return }
        for entry in try fileSystem.contents(ofDirectory: path).prefix(Self.folderLimit) {
            let other = LogLayout.path(path, entry.name)
            guard entry.kind == .directory, !directories.contains(where: { $0.folder.path == other }),
                !fileSystem.isLocked(LogLayout.path(other, LogLayout.lockFile))
            else { continue }
            // `lost+found` and the folders of other users cannot be read.
            found.leftOverPaths += ((try? journalNames(in: other)) ?? []).map { LogLayout.path(other, $0) }
        }
        found.leftOverPaths.sort()
    }

    private func journalNames(in folder: String) throws(IOError) -> [String] {
        try fileSystem.contents(ofDirectory: folder).map(\.name).filter(LogLayout.isJournal).sorted()
    }

    /// Removes the journals that the directory has given up, and those without a frame.
    /// - Returns: the paths of the other journals that are not in use.
    private func clear(_ folder: JournalFolder, of directory: LogDirectory) throws(IOError) -> [String] {
        var leftOver: [String] = []
        let present = try journalNames(in: folder.path)
        let unused = JournalLink.unusedNames(among: try fileSystem.contents(ofDirectory: directory.path))
        // A name is claimed before its files exist, so the claims are read after the lists.
        for name in Set(present + unused).sorted() where !folder.isClaimed(name) {
            let journal = LogLayout.path(folder.path, name)
            do throws(IOError) {
                if !unused.contains(name),
                    try WrittenBytes(fileSystem.open(journal, .read)).hasData(from: Int64(JournalRing.start))
                {
                    leftOver.append(journal)
                } else {
                    // A killed process may have left the record unsynced.
                    try fileSystem.syncDirectory(directory.path)
                    try JournalLink.discard(journal, of: directory)
                }
            } catch  where error.errno == .noSuchFile {}
        }
        return leftOver
    }
}
