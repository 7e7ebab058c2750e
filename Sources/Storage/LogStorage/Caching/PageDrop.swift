internal import Synchronization
internal import SystemIO

/// Work for another thread that drops synced records of one log directory from the page cache. Either `run`
/// or `abandon` must be called.
///
/// Until then a lane treats the records as not cached, so that it does not rely on pages that are about to
/// go. Queue it with the loads of the directory, which then follow it.
public struct PageDrop: Sendable {
    /// The part that logs keep. It holds no file, and stays valid when a log moves to another lane.
    final class Progress: Sendable {
        private let hasEnded = Atomic(false)
        private let wasCancelled = Atomic(false)

        var isPending: Bool { !hasEnded.load(ordering: .acquiring) }
        fileprivate var isCancelled: Bool { wasCancelled.load(ordering: .relaxed) }

        /// Leaves the remaining ranges cached.
        func cancel() { wasCancelled.store(true, ordering: .relaxed) }

        fileprivate func end() { hasEnded.store(true, ordering: .releasing) }
    }

    /// The kernel keeps a folio that lies only partly in a range. Each range therefore begins at a multiple
    /// of this, and takes with it what the previous range has left. Larger pages allow folios of hundreds
    /// of MiB, but appends make none, and so wide a range would drop what lagging consumers have loaded.
    private static let folioByteCount: Int64 = 2 << 20

    public let directory: LogDirectory
    let progress = Progress()
    /// The file is nil if the lane has closed it. `run` then opens it for a moment.
    private var ranges: [(file: (any File)?, path: String, positions: Range<Int64>)] = []

    init(in directory: LogDirectory) { self.directory = directory }

    mutating func add(_ positions: Range<Int64>, of segment: LogSegment) {
        segment.cache.noteDrop(before: positions.upperBound, progress)
        let file = segment.files.openedFile
        ranges.append((file, file?.path ?? segment.filePath, positions))
    }

    var isEmpty: Bool { ranges.isEmpty }

    /// - Returns: the bytes of the records that it has dropped.
    public func run() -> Int {
        defer { progress.end() }
        var byteCount = 0
        for (opened, path, positions) in ranges where !progress.isCancelled {
            // Retention may have deleted the file, or descriptors may be short.
            guard let file = opened ?? (try? directory.fileSystem.open(path, .read)) else { continue }
            let start = positions.lowerBound - positions.lowerBound % Self.folioByteCount
            file.advise(.dontNeed, start..<positions.upperBound)
            byteCount += positions.count
        }
        return byteCount
    }

    /// Leaves the records cached, because no thread is available.
    public func abandon() { progress.end() }
}
