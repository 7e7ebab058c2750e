internal import Base
internal import RecordFormat
internal import SystemIO

/// A job that removes the files of a deleted segment that is no longer in use.
struct FileRemoval: Sendable {
    let directory: LogDirectory
    let indexPaths: [String]
    /// The path of the segment's log file.
    let path: String
    /// Set if the log file will be reused for a new segment. It is then filled with zeros instead of removed.
    let claim: RecycledFiles.Claim?

    /// Removes the files, on any thread. Missing files are no error: the whole log may have been deleted.
    func run() throws(LogError) {
        try directory.writing {
            for path in indexPaths { try SegmentSwap.removeIfPresent(path, directory.fileSystem) }
            if let claim { return directory.recycledFiles.prepare(claim) }
            try SegmentSwap.removeIfPresent(path, directory.fileSystem)
        }
    }
}

/// Files of deleted segments, renamed to `.deleted`, that wait for `file.delete.delay.ms`.
struct DeletedFiles {
    private var entries: [(segment: LogSegment, dueMilliseconds: UInt64)] = []

    mutating func add(_ segment: LogSegment, dueMilliseconds: UInt64) {
        entries.append((segment, dueMilliseconds))
    }

    /// Returns the removals of the files whose delay has expired.
    mutating func takeDue(at milliseconds: UInt64, in place: LogPlace) -> [FileRemoval] {
        let due = entries.filter { $0.dueMilliseconds <= milliseconds }
        if !due.isEmpty { entries.removeAll { $0.dueMilliseconds <= milliseconds } }
        return due.map { entry in
            let base = entry.segment.baseOffset
            let path = place.filePath(.log, base, suffix: .deleted)
            // Reusing the file for a new segment overwrites it, so no reader may still hold it.
            let isUnused = entry.segment.releaseFileIsUnused()
            return FileRemoval(
                directory: place.directory,
                indexPaths: [LogFileKind.offsetIndex, .timeIndex, .transactionIndex].map {
                    place.filePath($0, base, suffix: .deleted)
                }, path: path, claim: isUnused ? place.directory.recycledFiles.claim(path) : nil)
        }
    }
}
