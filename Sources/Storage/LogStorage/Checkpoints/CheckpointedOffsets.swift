public import RecordFormat

/// The offsets of a log that a checkpoint stores. Recovery does not scan below `recoveryPoint`.
public struct RecoveryPoint: Sendable, Equatable {
    public let recoveryPoint: Offset
    public let logStartOffset: Offset
}

/// What the checkpoint files say about one log, and what they are about to say.
struct CheckpointedOffsets {
    /// Nil for a log that is not in a `LogManager`.
    var files: DirectoryCheckpoints?
    /// The recovery point in the checkpoint file is at least this offset. Compaction stays below it. Above
    /// the recovery point, recovery would mistake the offset gaps that compaction leaves for lost records.
    private(set) var recoveryPoint: Offset
    /// The log start offset in the checkpoint file is at least this offset. So records below it stay deleted
    /// after a crash.
    private(set) var logStartOffset: Offset
    /// The next write of the checkpoint file will store a log start offset of at least this value.
    private(set) var notedLogStartOffset: Offset
    /// Where the log started before `advanceLogStartDurably`, until a write has succeeded.
    private var logStartBeforeWrite: Offset?
    private(set) var isWritingLogStart = false

    init(recoveryPoint: Offset, logStartOffset start: Offset) {
        (self.recoveryPoint, logStartOffset, notedLogStartOffset) = (recoveryPoint, start, start)
    }

    mutating func noteWritten(_ point: RecoveryPoint) {
        (recoveryPoint, logStartOffset) = (point.recoveryPoint, point.logStartOffset)
    }

    mutating func noteWritten(logStart: Offset) {
        (logStartOffset, notedLogStartOffset) = (logStart, logStart)
        logStartBeforeWrite = nil
    }

    mutating func noteTruncation(to offset: Offset) { recoveryPoint = min(recoveryPoint, offset) }

    /// - Returns: the log start offset for the next write, which is never below one that was noted before.
    mutating func noteLogStart(_ offset: Offset) -> Offset {
        notedLogStartOffset = max(notedLogStartOffset, offset)
        return notedLogStartOffset
    }

    var hasFailedLogStartWrite: Bool { logStartBeforeWrite != nil && !isWritingLogStart }

    mutating func beginLogStartWrite(from offset: Offset) {
        logStartBeforeWrite = logStartBeforeWrite ?? offset
        isWritingLogStart = true
    }

    mutating func endLogStartWrite(isStored: Bool) {
        if isStored { logStartBeforeWrite = nil }
        isWritingLogStart = false
    }

    func confirmed(logStart: Offset) -> Offset { min(logStartBeforeWrite ?? logStart, logStart) }
}
