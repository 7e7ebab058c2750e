internal import Base
public import RecordFormat
internal import SystemIO

/// The `-stray` folders of one log directory: logs that are kept although the metadata do not give them to
/// this node. Any thread may call; `list` and `remove` wait for the disk.
public final class StrayFolders: Sendable {
    /// One `-stray` folder.
    public struct Folder: Sendable {
        public let path: String
        /// Nil if `partition.metadata` is missing or cannot be read.
        public let topicID: TopicID?
        public let byteCount: Int64
    }

    private let path: String
    private let fileSystem: any FileSystem
    private let listed = Locked<[Folder]>([])
    private let hasNew = Locked(true)

    init(directoryPath: String, fileSystem: any FileSystem) {
        path = directoryPath
        self.fileSystem = fileSystem
    }

    /// The folders that the last call of `list` has found.
    public var known: [Folder] { listed.withLock { $0 } }

    /// Whether `known` may lack a folder.
    public var isOutdated: Bool { hasNew.withLock { $0 } }

    func noteAdded() { hasNew.withLock { $0 = true } }

    /// Finds and measures the folders. Errors are ignored, because an operator may be removing one.
    @discardableResult
    public func list() -> [Folder] {
        hasNew.withLock { $0 = false }
        let found = names(in: path).filter { LogLayout.parse(directoryName: $0)?.suffix == .stray }
            .map { describe(LogLayout.path(path, $0)) }
        listed.withLock { $0 = found }
        return found
    }

    /// Removes a folder with its files.
    public func remove(_ folder: Folder) throws {
        // The topic ID goes last, so that an interrupted removal is continued.
        let others = names(in: folder.path).filter { $0 != LogLayout.partitionMetadata }
        for name in others + [LogLayout.partitionMetadata] {
            try SegmentSwap.removeIfPresent(LogLayout.path(folder.path, name), fileSystem)
        }
        try fileSystem.removeDirectory(folder.path)
        listed.withLock { $0.removeAll { $0.path == folder.path } }
    }

    private func names(in path: String) -> [String] {
        ((try? fileSystem.contents(ofDirectory: path)) ?? []).map(\.name).sorted()
    }

    private func describe(_ path: String) -> Folder {
        let files = names(in: path).compactMap { try? fileSystem.attributes(of: LogLayout.path(path, $0)) }
        return Folder(
            path: path, topicID: (try? PartitionMetadata.read(ofLog: path, fileSystem))?.topicID,
            byteCount: files.reduce(0) { $0.addingSaturated($1.byteCount) })
    }
}
