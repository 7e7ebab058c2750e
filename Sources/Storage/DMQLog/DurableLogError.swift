internal import LogStorage
internal import SystemIO

/// The reason why a call on a ``DurableLog`` or a ``PartitionFolder`` has failed.
public enum DurableLogError: Error, Sendable, Hashable {
    /// A running broker or another ``DurableLog`` has the folder.
    case inUse(path: String)
    /// The folder has something else than the call expects.
    case notALog(path: String, reason: String)
    /// A file is damaged or lacks records.
    /// - position: the byte at which the damage was found; 0 if it concerns the whole file.
    case damaged(path: String, position: Int64, reason: String)
    /// Recovery has ended the log at damage, and acknowledged records may have followed. The log cannot be
    /// opened until ``DurableLog/acceptLoss(in:)`` is called.
    case recordsLost(path: String, position: Int64, reason: String)
    /// The broker of a ``PartitionFolder`` has crashed, and only its recovery can complete the segments.
    case needsRecovery(path: String, reason: String)
    /// The offset was deleted, or lies after the end of the log.
    case offsetOutOfRange(offset: Int64, available: Range<Int64>)
    /// A record or a batch exceeds its limit. Nothing was appended.
    case tooLarge(byteCount: Int, limit: Int)
    /// An option, a limit or a timestamp is out of its range.
    case invalidArgument(String)
    /// A codec is not part of this build, or its library has failed.
    case codecUnavailable(String)
    /// The disk is full. Nothing was appended, and appends work again when space has been freed.
    case noSpace(path: String)
    /// A system call has failed, so an append may or may not be in the log. If the disk has failed a write
    /// or a sync, all calls throw this error until the log is closed and opened again.
    case inputOutput(String)
    /// The log was closed.
    case closed
    /// The task was cancelled. Nothing was appended.
    case cancelled
}

extension DurableLogError: CustomStringConvertible {
    /// What has failed, and what to do about it.
    public var description: String {
        switch self {
        case .inUse(let path): "\(path) is in use by a broker or another log; stop or close that first"
        case .notALog(let path, let reason): "\(path) cannot be opened: \(reason)"
        case .damaged(let path, let position, let reason): "\(path) is damaged at byte \(position): \(reason)"
        case .recordsLost(let path, let position, let reason):
            "records are lost from byte \(position) of \(path) on: \(reason); restore the folder, or call "
                + "DurableLog.acceptLoss(in:) to go on without them"
        case .needsRecovery(let path, let reason): "\(path) \(reason); start and stop its broker first"
        case .offsetOutOfRange(let offset, let available):
            "offset \(offset) is not within the log, which has the offsets \(available)"
        case .tooLarge(let byteCount, let limit):
            "a batch of \(byteCount) bytes is above the limit of \(limit); append fewer or smaller records, "
                + "or raise maximumBatchByteCount and segmentByteCount"
        case .invalidArgument(let reason), .codecUnavailable(let reason), .inputOutput(let reason): reason
        case .noSpace(let path): "no space is left for \(path); trim the log or free space on its disk"
        case .closed: "the log is closed"
        case .cancelled: "the task was cancelled"
        }
    }
}

extension DurableLogError {
    /// Translates an error of the storage engine, whose texts give advice for brokers.
    init(_ error: any Error) {
        switch error {
        case let error as DurableLogError: self = error
        case let error as IOError:
            self = error.meansNoRoom ? .noSpace(path: error.subject) : .inputOutput("\(error)")
        case LogError.io(let cause), StateFileError.io(let cause): self = .inputOutput("\(cause)")
        case LogError.stateFile(let cause), LogStoreError.malformed(let cause): self.init(cause)
        case StateFileError.malformed(let path, let line, let reason):
            self = .damaged(path: path, position: 0, reason: line.map { "line \($0): \(reason)" } ?? reason)
        case LogError.corrupt(let path, let position, let reason):
            self = .damaged(path: path, position: position, reason: reason)
        case LogError.directoryOffline(_, let reason), LogStoreError.allOffline(let reason):
            self = .inputOutput(reason)
        case LogError.noSpace(let path): self = .noSpace(path: path)
        case LogError.tooManyOpenFiles(let path):
            self = .inputOutput("no descriptor or mapping is left for the files in \(path); raise ulimit -n")
        case LogError.offsetOutOfRange(let offset, let start, let end):
            self = .offsetOutOfRange(offset: offset.rawValue, available: start.rawValue..<end.rawValue)
        case LogStoreError.locked(let path, _): self = .inUse(path: path)
        case LogStoreError.unrelatedFiles(let path, let example):
            self = .notALog(path: path, reason: "it has other files, such as \(example)")
        default: self = .inputOutput("\(error)")
        }
    }

    /// Runs `body`, and translates its error.
    static func translating<Value>(_ body: () throws -> Value) throws(DurableLogError) -> Value {
        do { return try body() } catch { throw DurableLogError(error) }
    }
}
