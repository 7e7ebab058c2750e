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
///
/// A full disk may keep the new log start offset from being written. The time index then stays
/// until a checkpoint has that offset, because it shows recovery that the segment was deleted and not lost.
struct DeletedFiles {
    private typealias Entry = (segment: SegmentFiles, dueMilliseconds: UInt64, unrecordedEnd: Offset?)

    private var entries: [Entry] = []

    /// - Parameter unrecordedEnd: the new log start offset, if the checkpoint lacks it.
    mutating func add(_ segment: SegmentFiles, dueMilliseconds: UInt64, unrecordedEnd: Offset?) {
        entries.append((segment, dueMilliseconds, unrecordedEnd))
    }

    /// Returns the removals of the files whose delay has expired.
    /// - Parameter recordedStart: the log start offset in the checkpoint.
    mutating func takeDue(at milliseconds: UInt64, recordedStart: Offset, in place: LogPlace) -> [FileRemoval]
    {
        func isEvidence(_ entry: Entry) -> Bool { recordedStart < entry.unrecordedEnd ?? .zero }
        let due = entries.filter { $0.dueMilliseconds <= milliseconds }
        if !due.isEmpty { entries.removeAll { $0.dueMilliseconds <= milliseconds && !isEvidence($0) } }
        return due.map { entry in
            let base = entry.segment.baseOffset
            let path = place.filePath(.log, base, suffix: .deleted)
            // Reusing the file for a new segment overwrites it, so no reader may still hold it.
            entry.segment.release()
            let isUnused = !entry.segment.mayBeHeld
            let kinds = LogFileKind.indexes.filter { $0 != .timeIndex || !isEvidence(entry) }
            return FileRemoval(
                directory: place.directory,
                indexPaths: kinds.map {
                    place.filePath($0, base, suffix: .deleted)
                }, path: path, claim: isUnused ? place.directory.recycledFiles.claim(path) : nil)
        }
    }
}
