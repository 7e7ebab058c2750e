internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// Opens the folder of a `DurableLog`: a log directory as a broker has it, with the one partition `log-0`.
struct LogFolder {
    let path: String
    let platform: LogPlatform

    init(path: String, platform: LogPlatform) throws(DurableLogError) {
        (self.path, self.platform) = (try Self.absolute(path), platform)
    }

    var losses: LossFolders { LossFolders(path: path, fileSystem: platform.fileSystem) }

    /// A path that stays valid when the working directory changes. It has no slashes at its end, which
    /// `LogLayout.parent` would take for the last component.
    static func absolute(_ given: String) throws(DurableLogError) -> String {
        guard !given.isEmpty, !given.utf8.contains(0) else {
            throw .invalidArgument("the path of the folder is empty or has a zero byte")
        }
        var path = given
        if path.utf8.first != UInt8(ascii: "/") {
            guard let start = Machine.currentDirectory else {
                throw .invalidArgument("\(given) is relative, and the working directory is gone")
            }
            path = LogLayout.path(start, given)
        }
        while path.utf8.count > 1, path.hasSuffix("/") { path.removeLast() }
        return path
    }

    private static let partition = TopicPartition(topic: "log", partition: 0)
    /// Tells these folders from those of brokers. It is "dmq-log-library" in Base64.
    private static let clusterID = "ZG1xLWxvZy1saWJyYXJ5AA"
    /// Appends leave this much of the disk free, so that a trim can still write its checkpoint.
    private static let reserveByteCount: Int64 = 4 << 20

    /// Locks the folder, and recovers or creates its log. After an error the folder is unlocked.
    func open(_ settings: LogConfiguration) throws -> (LogManager, PartitionLog) {
        try refuseOtherData()
        let lane = LogLane(queue: try platform.makeQueue(), timeSource: platform.clock)
        var configuration = LogStoreConfiguration(directoryPaths: [path])
        configuration.clusterID = Self.clusterID
        configuration.reserveByteCount = Self.reserveByteCount
        configuration.keepsLosses = true
        let store = try LogStore(
            configuration, fileSystem: platform.fileSystem, timeSource: platform.clock, logger: .silent
        ) {
            let (high, low) = SystemRandom.identifier()
            return UniqueID(high: high, low: low)
        }
        let manager = LogManager(store: store, lane: lane)
        do {
            try refuseLostLog()
            // The names that a killed process has created may be only in the page cache. The folder above
            // need not be readable.
            try (try? platform.fileSystem.openDirectory(LogLayout.parent(of: path)))?.sync()
            try platform.fileSystem.syncDirectory(path)
            let opened = store.directories[0]
            let recovery = Result { try store.recoverLog(Self.partition, in: opened, settings: settings) }
            // A recovery that has failed may have set records aside too.
            try losses.keep(from: opened.directory, cut: try? recovery.get().cutDamage)
            let recovered = try recovery.get()
            try losses.refuseUnaccepted()
            return (manager, try manager.adopt(recovered))
        } catch {
            store.closeUnused(newPaths: [])
            throw error
        }
    }

    /// Comes before the engine's own checks, which write to the folder.
    private func refuseOtherData() throws {
        if platform.fileSystem.isLocked(LogLayout.path(path, LogLayout.lockFile)) {
            throw DurableLogError.inUse(path: path)
        }
        // The engine restores or reports a file that cannot be read.
        let owner = try? MetaProperties.read(
            LogLayout.path(path, LogLayout.metaProperties), platform.fileSystem)
        guard let owner, owner.clusterID != Self.clusterID else { return }
        throw DurableLogError.notALog(
            path: path,
            reason: "it is the log directory of a broker; read its partitions with PartitionFolder")
    }

    /// The engine would begin a new log at offset 0.
    private func refuseLostLog() throws {
        let folder = LogLayout.path(path, LogLayout.directoryName(Self.partition))
        guard try platform.fileSystem.attributes(of: folder) == nil else { return }
        let file = LogLayout.path(path, LogLayout.recoveryPointCheckpoint)
        guard let end = try OffsetCheckpoint.read(file, platform.fileSystem)?.offsets[Self.partition],
            end > .zero
        else { return }
        throw DurableLogError.damaged(
            path: folder, position: 0,
            reason: "the folder is missing, and had the records before offset \(end)")
    }
}
