internal import Base
internal import SystemIO

/// The folder of one log directory on the `JournalVolume`, named by the directory's ID. Thread-safe.
///
/// It also remembers that the volume has let the journal down, and says when to try it again.
final class JournalFolder: Sendable {
    private struct State {
        var lock: (any DirectoryLock)?
        var lockedDevice: UInt64 = 0
        var isClosed = false
        /// The name of the journal that is in use, or is being created or removed.
        var claimedName: String?
        var trouble: String?
        var troubleTime: UInt64 = 0
        var retryTime: UInt64 = 0
        var pauses = Backoff(first: 10_000, longest: JournalFolder.longestPauseMilliseconds)
        var watchHandlers: [@Sendable () -> Void] = []
    }

    let path: String
    /// The volume's scheduler, which all its folders share.
    let scheduler: DiskScheduler
    /// See `LogStoreConfiguration.diskTimeoutMilliseconds`.
    let timeoutNanoseconds: UInt64
    private let fileSystem: any FileSystem
    private let state = Locked(State())
    private let preparing = HandLock()

    /// A volume that hangs again and again delays appends each time, so the pause doubles up to this.
    private static let longestPauseMilliseconds: Int64 = 640_000

    init(path: String, _ fileSystem: any FileSystem, _ scheduler: DiskScheduler, timeoutMilliseconds: Int) {
        (self.path, self.fileSystem, self.scheduler) = (path, fileSystem, scheduler)
        timeoutNanoseconds = .nanoseconds(milliseconds: timeoutMilliseconds)
    }

    // MARK: The folder

    /// Creates the folder durably, and locks it against a node that runs on a copy of the log directory.
    /// Waits for the volume.
    func prepare() throws(IOError) {
        try preparing.withLock { () throws(IOError) in
            let lockPath = LogLayout.path(path, LogLayout.lockFile)
            // Another volume may have been mounted since.
            let isLocked =
                state.withLock { $0.lock == nil ? nil : $0.lockedDevice } == fileSystem.device(at: path)
            if isLocked, try fileSystem.attributes(of: lockPath) != nil { return }
            try fileSystem.createDirectoryDurably(path)
            // A process may have been killed between the creation and its sync.
            try fileSystem.syncDirectory(LogLayout.parent(of: path))
            let lock = try fileSystem.lock(lockPath)
            let device = fileSystem.device(at: path)
            state.withLock { if !$0.isClosed { ($0.lock, $0.lockedDevice) = (lock, device) } }
        }
    }

    func unlock() { state.withLock { ($0.lock, $0.isClosed) = (nil, true) } }

    /// The path for a new journal, which `isClaimed` until `releaseClaim`.
    func claimPath(salt: UInt64) -> String {
        let name = JournalLink.name(salt: salt)
        state.withLock { $0.claimedName = name }
        return LogLayout.path(path, name)
    }

    func releaseClaim() { state.withLock { $0.claimedName = nil } }

    func isClaimed(_ name: String) -> Bool { state.withLock { $0.claimedName == name } }

    /// Has `handler` called by each `watch`, on a thread that may wait for the volume.
    func onWatch(_ handler: @escaping @Sendable () -> Void) {
        state.withLock { $0.watchHandlers.append(handler) }
    }

    func watch() { for handler in state.withLock({ $0.watchHandlers }) { handler() } }

    // MARK: Trouble

    /// Why the last journal was given up; nil once a new one is open.
    var trouble: String? { state.withLock { $0.trouble } }

    func noteTrouble(_ reason: String, now: UInt64, _ logger: Logger) {
        let isNew = state.withLock { state in
            let wasWell = state.trouble == nil
            if wasWell, now > state.troubleTime.adding(milliseconds: 2 * Self.longestPauseMilliseconds) {
                state.pauses.reset()
            }
            (state.trouble, state.troubleTime) = (reason, now)
            state.retryTime = now.adding(milliseconds: state.pauses.next())
            return wasWell
        }
        guard isNew else { return }
        logger.log(
            .warn, "journal volume cannot be used, segments are synced instead",
            [LogField("path", path), LogField("reason", reason)])
    }

    func isRetryDue(now: UInt64) -> Bool { state.withLock { $0.trouble != nil && now >= $0.retryTime } }

    func noteWorking(_ logger: Logger) {
        guard state.withLock({ $0.trouble.take() }) != nil else { return }
        logger.log(.info, "journal volume works again", [LogField("path", path)])
    }
}
