internal import Base
internal import RecordFormat
internal import SystemIO

/// Replaces source segments with their compacted segment, so that a crash at any point leaves either the
/// sources or the new segment.
///
/// The steps, each durable before the next:
///
/// - Step 1: the log and its indexes are written as `.cleaned` files and synced.
/// - Step 2: the indexes are renamed to `.swap`.
/// - Step 3: the log is renamed to `.log.swap`. This commits the swap: recovery now completes it.
/// - Step 4: the other sources' files are removed, and the new indexes replace those of the first source.
/// - Step 5: the new log replaces that of the first source.
///
/// A compacted segment always has all three indexes, even an empty transaction index. So if a `.swap` index
/// is missing in step 4, it was already renamed before a crash.
enum SegmentSwap {
    /// Commits a swap: writes down what must be durable before it, and performs steps 2 and 3. After an error
    /// the swap is withdrawn, or the log directory is offline.
    ///
    /// - Parameter purgedEndOffset: the offset in the log's file. Raised when the file is replaced.
    static func commit(
        _ group: CleanedGroup, in place: LogPlace, _ names: any OpenDirectory,
        _ purgedEndOffset: Locked<Offset>
    ) throws {
        do {
            if let offset = group.purgedEndOffset, offset > purgedEndOffset.withLock({ $0 }) {
                try place.write(purgedEndOffset: offset)
                purgedEndOffset.withLock { $0 = offset }
            }
            // An older snapshot could list a transaction as open although compaction has removed its marker.
            // The first sync of the swap makes the removal durable.
            if !group.isRepair { try place.removeSnapshots { $0 < group.nextBaseOffset } }
        } catch {
            withdraw(group.baseOffset, in: place)
            throw error
        }
        do throws(IOError) {
            try decide(group.baseOffset, in: place, names)
        } catch {
            guard error.errno.meansNoSpace, error.operation == .rename else {
                throw place.directory.fail(error)
            }
            // The swap is not committed until the log file is renamed to `.swap`, so it can still be undone.
            withdraw(group.baseOffset, in: place)
            throw error
        }
    }

    /// Commits the replacement of old segments by a compacted one: renames its `.cleaned` files to `.swap`,
    /// the log file last. After that, recovery completes the replacement if the broker crashes.
    ///
    /// - Parameter names: the log's directory, opened beforehand so that no sync fails for lack of a
    ///   descriptor.
    static func decide(
        _ baseOffset: Offset, in place: LogPlace, _ names: any OpenDirectory
    ) throws(IOError) {
        for kind in LogFileKind.indexes {
            let source = place.filePath(kind, baseOffset, suffix: .cleaned)
            guard try place.fileSystem.attributes(of: source) != nil else { continue }
            try place.fileSystem.rename(source, to: place.filePath(kind, baseOffset, suffix: .swap))
        }
        try names.sync()
        try place.fileSystem.rename(
            place.filePath(.log, baseOffset, suffix: .cleaned),
            to: place.filePath(.log, baseOffset, suffix: .swap))
        try names.sync()
    }

    /// Removes the files of a compacted segment whose swap was not committed. If that fails, recovery removes
    /// them.
    static func withdraw(_ baseOffset: Offset, in place: LogPlace) {
        for kind in LogFileKind.indexes + [.log] {
            try? removeIfPresent(place.filePath(kind, baseOffset, suffix: .cleaned), place.fileSystem)
            if kind == .log { continue }
            try? removeIfPresent(place.filePath(kind, baseOffset, suffix: .swap), place.fileSystem)
        }
    }

    /// Finishes replacing old segments by a compacted one: removes the old (source) segments and gives the
    /// `.swap` files their final names.
    ///
    /// - Parameter covered: the base offsets of the source segments other than the first.
    static func complete(
        _ baseOffset: Offset, covered: [Offset], in place: LogPlace, _ names: any OpenDirectory,
        because reason: RemovalReason
    ) throws(IOError) {
        invariant(covered.allSatisfy { $0 > baseOffset }, "segment \(baseOffset) replaces \(covered)")
        let removal = RecordRemoval(reason, from: place)
        for source in covered { try removal.removeSegment(source, withSnapshot: false) }
        for kind in LogFileKind.indexes {
            let source = place.filePath(kind, baseOffset, suffix: .swap)
            guard try place.fileSystem.attributes(of: source) != nil else { continue }
            try place.fileSystem.rename(source, to: place.filePath(kind, baseOffset))
        }
        try names.sync()
        try removal.replaceSegment(baseOffset)
        try names.sync()
    }

    static func removeIfPresent(_ path: String, _ fileSystem: any FileSystem) throws(IOError) {
        invariant(!LogLayout.holdsRecords(LogLayout.name(of: path)), "\(path) is removed without a reason")
        do {
            try fileSystem.remove(path)
        } catch  where error.errno == .noSuchFile {
            return
        }
    }
}
