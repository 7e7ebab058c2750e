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
        do {
            for path in indexPaths { try SegmentSwap.removeIfPresent(path, directory.fileSystem) }
            if let claim { return directory.recycledFiles.prepare(claim) }
            try SegmentSwap.removeIfPresent(path, directory.fileSystem)
        } catch {
            throw directory.writeFailed(error)
        }
    }
}

/// Files of deleted segments, renamed to `.deleted`, that wait for `file.delete.delay.ms`.
struct DeletedFiles {
    struct Entry {
        let segment: LogSegment
        let dueMilliseconds: UInt64
    }

    private(set) var entries: [Entry] = []

    mutating func add(_ entry: Entry) { entries.append(entry) }

    /// Removes and returns the entries whose delay has expired.
    mutating func takeDue(at milliseconds: UInt64) -> [Entry] {
        let due = entries.filter { $0.dueMilliseconds <= milliseconds }
        if !due.isEmpty { entries.removeAll { $0.dueMilliseconds <= milliseconds } }
        return due
    }
}
