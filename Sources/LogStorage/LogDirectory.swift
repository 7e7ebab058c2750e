public import Base
internal import Synchronization
public import SystemIO

/// One entry of `log.dirs`: a disk's worth of logs, which fails as a whole.
///
/// The first failed write or sync takes it offline, once, with the reason: after a failed sync nobody knows
/// what is on the disk, so going on would acknowledge what may be lost. A full disk is no failure: appends
/// are refused until there is room.
public final class LogDirectory: @unchecked Sendable {
    // @unchecked: mutable state is behind `state`, a lock, or atomic.
    public let path: String
    public let fileSystem: any FileSystem
    public let logger: Logger
    /// `dmq.disk.reserve.bytes`: appends are refused while the volume has less room than this.
    public let reserveByteCount: Int64
    /// Deleted segments' files, kept for reuse.
    public let recycledFiles: RecycledFiles

    /// What a volume has left.
    private enum Room {
        case enough
        /// Less than the reserve: only logs that may use it are appended to.
        case reserve
        /// A write has found no block.
        case none
    }

    private struct State {
        var failure: IOError?
        var room = Room.enough
        /// It has been said that descriptors are wanting; again only when there was one in between.
        var lacksDescriptors = false
        /// Directories of logs made so far, and how many of them have their names on stable storage.
        var childCount = 0
        var syncedChildCount = 0
        var supportsAllocation = true
        /// As `refreshSpace` has seen it last.
        var space: VolumeSpace?
    }

    private let state = Locked(State())
    /// Whether `state` has a reason to refuse something: all that appends and reads look at while it has
    /// none.
    private let isTroubled = Atomic(false)
    /// Bytes allocated for appends since the volume's room was looked at.
    private let allocatedSinceLook = Atomic<Int64>(0)
    private let rejectedAppends = Atomic<Int>(0)
    private let onFailure: (@Sendable (LogDirectory, IOError) -> Void)?

    /// - Parameters:
    ///   - recycleByteCount: the most that deleted segments' files may hold for reuse; 0 switches reuse off.
    ///   - onFailure: called once, by the thread that met the failure.
    public init(
        path: String, fileSystem: any FileSystem, logger: Logger = .silent, reserveByteCount: Int64 = 0,
        recycleByteCount: Int64 = 0, onFailure: (@Sendable (LogDirectory, IOError) -> Void)? = nil
    ) {
        self.path = path
        self.fileSystem = fileSystem
        self.logger = logger
        self.reserveByteCount = reserveByteCount
        self.onFailure = onFailure
        recycledFiles = RecycledFiles(
            directoryPath: path, fileSystem: fileSystem, limitByteCount: recycleByteCount)
    }

    /// The failure that took the directory offline, nil while it is online.
    public var failure: IOError? {
        isTroubled.load(ordering: .acquiring) ? state.withLock { $0.failure } : nil
    }

    /// True while all appends are refused for want of room.
    public var isFull: Bool { state.withLock { $0.room == .none } }

    /// True while appends are refused for want of room, at least to logs that may not use the reserve.
    public var lacksRoom: Bool { state.withLock { $0.room != .enough } }

    /// Appends that were rejected because the directory was full or offline, since the start.
    public var rejectedAppendCount: Int { rejectedAppends.load(ordering: .relaxed) }

    /// Room on the volume, as it was looked at last: about once a second (`watch`). Nil when that has never
    /// worked.
    public var space: VolumeSpace? { state.withLock { $0.space } }

    var supportsAllocation: Bool { state.withLock { $0.supportsAllocation } }

    /// Segments grow with their writes from now on. A full disk then shows only when a write fails.
    func noteAllocationUnsupported() {
        let isNews = state.withLock { state in
            defer { state.supportsAllocation = false }
            return state.supportsAllocation
        }
        if isNews {
            logger.log(
                .info, "file system cannot allocate in advance, segments grow as they are written",
                [LogField("path", path)])
        }
    }

    /// Changes the state, and `isTroubled` with it.
    private func change<Result>(_ body: (inout State) -> Result) -> Result {
        state.withLock { state in
            let result = body(&state)
            isTroubled.store(state.failure != nil || state.room != .enough, ordering: .releasing)
            return result
        }
    }

    /// Throws when the directory is offline.
    @inline(__always)
    func checkOnline() throws(LogError) {
        guard isTroubled.load(ordering: .acquiring) else { return }
        if let failure { throw .directoryOffline(path: path, reason: "\(failure)") }
    }

    /// Throws when nothing may be appended.
    /// - Parameter usesReserve: see `LogConfiguration.usesReserve`.
    func checkAcceptsAppends(usingReserve usesReserve: Bool) throws(LogError) {
        guard isTroubled.load(ordering: .acquiring) else { return }
        let (failure, room) = state.withLock { ($0.failure, $0.room) }
        if let failure {
            rejectedAppends.add(1, ordering: .relaxed)
            throw .directoryOffline(path: path, reason: "\(failure)")
        }
        if room == .none || room == .reserve && !usesReserve {
            rejectedAppends.add(1, ordering: .relaxed)
            throw .noSpace(path: path)
        }
    }

    /// Takes the directory offline; only the first call has an effect. Returns the error to throw on.
    @discardableResult
    public func fail(_ error: IOError) -> LogError {
        let isFirst = change { state in
            if state.failure != nil { return false }
            state.failure = error
            return true
        }
        if isFirst {
            logger.log(.error, "log directory offline", [LogField("path", path), LogField("reason", error)])
            onFailure?(self, error)
        }
        return .directoryOffline(path: path, reason: "\(error)")
    }

    /// What a failed write, sync or change of names means: a full disk refuses appends, want of descriptors
    /// or mappings refuses what was asked for and nothing else, anything else is final.
    func writeFailed(_ error: IOError) -> LogError {
        if error.meansNoHandle { return noteDescriptorsWanting(error) }
        guard error.meansNoRoom else { return fail(error) }
        noteFull()
        return .noSpace(path: path)
    }

    /// The same for an error of any of the kinds that writing meets.
    func writeFailed(_ error: any Error) -> LogError {
        switch error {
        case let error as IOError: return writeFailed(error)
        case StateFileError.io(let error): return writeFailed(error)
        default: return LogError(reading: error)
        }
    }

    // MARK: Directories of logs

    /// Makes a log's directory, to be made durable by `syncChildren`.
    /// - Returns: the number to call that with.
    func createChild(_ path: String) throws(IOError) -> Int {
        try fileSystem.createDirectory(path)
        return state.withLock { state in
            state.childCount += 1
            return state.childCount
        }
    }

    /// How many directories of logs this process has made.
    var childCount: Int { state.withLock { $0.childCount } }

    /// On return the names of all directories up to this number are on stable storage: those of a request's
    /// partitions share a sync.
    func syncChildren(upTo number: Int) throws(IOError) {
        let (made, synced) = state.withLock { ($0.childCount, $0.syncedChildCount) }
        guard synced < number else { return }
        try fileSystem.syncDirectory(path)
        state.withLock { $0.syncedChildCount = max($0.syncedChildCount, made) }
    }

    private func noteDescriptorsWanting(_ error: IOError) -> LogError {
        let isNews = state.withLock { state in
            defer { state.lacksDescriptors = true }
            return !state.lacksDescriptors
        }
        if isNews {
            logger.log(
                .warn,
                error.lacksMapping
                    ? "no mapping left, indexes cannot be read; raise vm.max_map_count"
                    : "no descriptor left, files cannot be opened; raise the limit of open files",
                [LogField("path", path), LogField("reason", error)])
        }
        return .tooManyOpenFiles(path: path)
    }

    /// Looks whether there are descriptors again, where they were wanting.
    private func refreshDescriptors() {
        guard state.withLock({ $0.lacksDescriptors }),
            (try? fileSystem.openDirectory(path)) != nil
        else { return }
        state.withLock { $0.lacksDescriptors = false }
    }

    func noteFull() {
        let isNews = change { state in
            defer { state.room = .none }
            return state.room != .none
        }
        if isNews {
            logger.log(.warn, "log directory full, appends refused", [LogField("path", path)])
        }
    }

    /// Blocks were allocated for appends.
    func noteAllocation(_ byteCount: Int64) { allocatedSinceLook.add(byteCount, ordering: .relaxed) }

    /// Looks at the volume's room when half the reserve was allocated since the last look: between two calls
    /// of `watch` a fast writer would use up all of it. Throws when nothing may be appended.
    func checkReserve(usesReserve: Bool) throws(LogError) {
        guard reserveByteCount > 0, allocatedSinceLook.load(ordering: .relaxed) >= reserveByteCount / 2
        else { return }
        refreshSpace()
        try checkAcceptsAppends(usingReserve: usesReserve)
    }

    /// Looks at the volume's room: refuses appends below the reserve, accepts them again above it.
    func refreshSpace() {
        allocatedSinceLook.store(0, ordering: .relaxed)
        guard failure == nil, let space = try? fileSystem.space(at: path) else { return }
        let room: Room? = change { state in
            state.space = space
            let room = self.room(of: space, before: state.room)
            if room == state.room { return nil }
            state.room = room
            return room
        }
        guard let room else { return }
        if room != .enough { recycledFiles.removeAll() }
        let news: StaticString =
            switch room {
            case .enough: "log directory has room again"
            case .reserve: "log directory has less room than its reserve, appends refused"
            case .none: "log directory full, appends refused"
            }
        logger.log(
            room == .enough ? .info : .warn, news,
            [
                LogField("path", path), LogField("availableBytes", space.available),
                LogField("reserveBytes", reserveByteCount),
            ])
    }

    /// A little more is asked for than was wanting, so that one freed block does not flap the state.
    private func room(of space: VolumeSpace, before room: Room) -> Room {
        switch room {
        case .enough: return space.available < reserveByteCount ? .reserve : .enough
        case .reserve:
            return space.available < reserveByteCount.addingSaturated(Self.reopenByteCount)
                ? .reserve : .enough
        case .none:
            if space.available < Self.reopenByteCount { return .none }
            return space.available < reserveByteCount.addingSaturated(Self.reopenByteCount)
                ? .reserve : .enough
        }
    }

    /// Looks whether what was wanting is there again, room or descriptors, and whether room begins to want:
    /// about once a second, by whatever thread.
    public func watch() {
        refreshDescriptors()
        refreshSpace()
    }

    /// Room that must be there before appends are accepted again after the disk was full.
    static let reopenByteCount: Int64 = 1 << 20
}
