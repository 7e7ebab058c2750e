import Base
import LogStorage
import RecordFormat
import SystemIO

/// Tells the faults of a segment from the work of a running broker, which deletes, replaces and reuses a
/// segment's files one by one, and at any time after they were listed.
final class SegmentWatch {
    /// How long a whole run may wait for brokers. A file that is really missing uses up one segment's share.
    final class Patience {
        fileprivate var pauseCount = 500
    }

    private static let pauseNanoseconds: UInt64 = 10_000_000
    private static let pausesPerSegment = 100

    private let listed: SegmentFiles
    private let fileSystem: any FileSystem
    private let patience: Patience
    private var pauseCount = SegmentWatch.pausesPerSegment
    /// Open, so that a replacement cannot get its inode.
    private var log: (any File)?

    init(_ listed: SegmentFiles, _ fileSystem: any FileSystem, _ patience: Patience) {
        (self.listed, self.fileSystem, self.patience) = (listed, fileSystem, patience)
    }

    /// The segment as it is now. Its `asked` lacks the files that are gone.
    func begin() throws(IOError) -> SegmentFiles {
        awaitBroker()
        log = try? fileSystem.open(listed.path(.log), .read)
        let present = Set(SegmentFiles.kinds.filter { exists(listed.path($0)) })
        var next = listed.nextBaseOffset
        // Compaction may have merged the following segments into this one.
        if let offset = next, present.contains(.log), !exists(path(.log, offset)) {
            next = try DumpFiles.segment(listed.baseOffset, in: listed.directory, fileSystem)?.nextBaseOffset
        }
        return SegmentFiles(
            directory: listed.directory, baseOffset: listed.baseOffset, suffix: listed.suffix,
            asked: listed.asked.filter(present.contains), present: present, nextBaseOffset: next)
    }

    /// Whether the files that were read are no longer, or not yet, part of a log, so that their faults say
    /// nothing about it.
    var isObsolete: Bool {
        if listed.suffix == .cleaned, hasBroker { return true }
        awaitBroker()
        guard let log else { return !SegmentFiles.kinds.contains { exists(listed.path($0)) } }
        return !log.isNamed(listed.path(.log))
    }

    /// Waits while a broker seems to be between the first and the last file of a change.
    private func awaitBroker() {
        while listed.suffix == nil, pauseCount > 0, patience.pauseCount > 0, isHalfChanged, hasBroker {
            (pauseCount, patience.pauseCount) = (pauseCount - 1, patience.pauseCount - 1)
            Pause().wait(nanoseconds: Self.pauseNanoseconds)
        }
    }

    private var isHalfChanged: Bool {
        if exists(path(.log, listed.baseOffset, .swap)) { return true }
        let found = SegmentFiles.kinds.filter { exists(listed.path($0)) }
        return !found.isEmpty && ![.log, .offsetIndex, .timeIndex].allSatisfy(found.contains)
    }

    private var hasBroker: Bool {
        fileSystem.isLocked(LogLayout.path(LogLayout.path(listed.directory, ".."), LogLayout.lockFile))
    }

    private func path(_ kind: LogFileKind, _ offset: Offset, _ suffix: LogFileSuffix? = nil) -> String {
        LogLayout.path(listed.directory, LogLayout.fileName(kind, offset, suffix: suffix))
    }

    /// True also if that cannot be found out, so that reading the file reports the error.
    private func exists(_ path: String) -> Bool {
        do { return try fileSystem.attributes(of: path) != nil } catch { return true }
    }
}
