internal import Base
internal import LogStorage
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings
internal import SystemIO

/// The downloads that all consumers of a node share: indexes in memory, and chunks in files.
///
/// The files have no names, so nothing is left after a crash, and a response that is being sent keeps its
/// file when the chunk is evicted.
final class RemoteCache: Sendable {
    /// Verified batches in a file.
    struct Chunk: Sendable {
        /// What is done when the file's pages are not in the page cache.
        enum Paging {
            case load, wait
            /// A load has not helped; see `LoadHistory.isFutile`.
            case block
        }

        let file: any File
        let table: BatchTable
        let origin: SegmentIndex.Chunk
        let paging = Locked(Paging.load)

        /// On a worker: reads the whole file, because read-ahead loads more than was asked for.
        func isIntact(_ buffers: BufferPool) -> Bool {
            let (buffer, all) = (buffers.takeAlways(byteCount: origin.byteCount), 0..<origin.byteCount)
            guard (try? file.read(into: buffer, all, at: 0)) == all.count else { return false }
            return CRC32C.checksum(buffer.bytes(all)) == origin.checksum
        }
    }

    let chunks: Locked<DownloadCache<Chunk>>
    let indexes = Locked(DownloadCache<SegmentIndex>(capacity: 32 << 20, entryLimit: 4096))
    let throttle = ReplicationThrottle()
    /// The number of reading threads bounds its use.
    let buffers = BufferPool(limitByteCount: 1 << 30, keptByteCount: 32 << 20)
    private let directory: String?
    /// Held while a new file has its name.
    private let naming = HandLock()

    /// Each takes a file descriptor.
    private static let chunkLimit = 1024

    init(_ settings: SettingValues) {
        directory = settings[BrokerSettings.remoteCacheDirectory]
        chunks = Locked(
            DownloadCache(capacity: settings[BrokerSettings.remoteCacheBytes], entryLimit: Self.chunkLimit))
    }

    /// On a worker: writes batches to a new file.
    func makeFile(_ batches: BufferSlice, _ logs: LogStore, nodeID: Int32) throws(IOError) -> any File {
        let online = logs.onlineDirectories.map(\.directory)
        let home =
            online.first { $0.activity.pace == .normal } ?? online.first ?? logs.directories[0].directory
        let (fileSystem, folder) = (home.fileSystem, directory ?? home.path)
        let path = "\(folder)/.dmq_remotecache_\(nodeID)"
        if directory != nil { try fileSystem.createDirectory(folder) }
        let needed = Int64(batches.byteCount).addingSaturated(directory == nil ? home.reserveByteCount : 0)
        if try fileSystem.space(at: folder).available < needed {
            removeUnused(since: .max)
            guard try fileSystem.space(at: folder).available >= needed else {
                throw IOError(.write, path, .noSpace)
            }
        }
        let file = try naming.withLock { () throws(IOError) -> any File in
            if try fileSystem.attributes(of: path) != nil { try fileSystem.remove(path) }
            let file = try fileSystem.open(path, .createNew)
            try fileSystem.remove(path)
            return file
        }
        if directory == nil {
            try home.scheduler.fill(file, with: batches, for: .backlog)
        } else {
            try file.write([batches], at: 0)
        }
        return file
    }

    /// On a worker, because closing a file frees its blocks.
    func removeUnused(since milliseconds: Int64) {
        _ = chunks.withLock { $0.removeUnused(since: milliseconds) }
        _ = indexes.withLock { $0.removeUnused(since: milliseconds) }
        buffers.trim()
    }
}
