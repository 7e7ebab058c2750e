internal import Base
public import RecordFormat
public import SystemIO

/// The reason why an operation on a log was rejected or failed. The broker maps each case to one Kafka error
/// code.
public enum LogError: Error, Sendable {
    /// An I/O error. After a failed write or sync the log directory is offline.
    case io(IOError)
    /// An earlier failure took the whole log directory offline (KAFKA_STORAGE_ERROR).
    case directoryOffline(path: String, reason: String)
    /// The disk is full or free space is below the reserve. Appends are rejected until space is freed; reads
    /// and deletions still work.
    case noSpace(path: String)
    /// The process or the system has no file descriptor left (EMFILE, ENFILE). The operation changed nothing
    /// and can be retried.
    case tooManyOpenFiles(path: String)
    /// A read, truncation or deletion at an offset that the log does not hold (OFFSET_OUT_OF_RANGE).
    case offsetOutOfRange(requested: Offset, start: Offset, end: Offset)
    /// An append contains an invalid record batch; `index` is its number within the append.
    case batch(RecordBatchError, index: Int)
    /// A batch above `max.message.bytes` (MESSAGE_TOO_LARGE).
    case batchTooLarge(byteCount: Int, limit: Int)
    /// An append that no segment of this log could hold (RECORD_LIST_TOO_LARGE).
    case appendTooLarge(byteCount: Int, segmentByteCount: Int)
    /// The append contains no record batch.
    case emptyAppend
    /// A client sent several batches for one partition in a request; only one is allowed (INVALID_RECORD).
    case moreThanOneBatch(Int)
    /// A record timestamp outside of what `message.timestamp.before/after.max.ms` allow (INVALID_TIMESTAMP).
    case timestampOutOfRange(timestamp: Timestamp, now: Timestamp, earliest: Timestamp, latest: Timestamp)
    /// A client may not write control batches (INVALID_RECORD).
    case controlBatchFromClient
    /// The batch's producer epoch or sequence number conflicts with the log's producer state.
    case producer(ProducerStateError)
    /// A follower received a batch whose base offset is below the next expected offset.
    case unexpectedOffset(found: Offset, expected: Offset)
    /// A follower received a batch with a leader epoch above the current one.
    case unexpectedLeaderEpoch(found: LeaderEpoch, current: LeaderEpoch)
    /// A segment file has invalid bytes where a record batch is expected.
    case corrupt(path: String, position: Int64, reason: String)
    /// A checkpoint, snapshot or index file is malformed.
    case stateFile(StateFileError)
    /// The log was closed or deleted.
    case closed(path: String)
    /// A read with `DiskAccess.memoryOnly` needs the disk. Repeat it after the `DiskRead`.
    case notInMemory(DiskRead)
    /// Work on the log's files has to end first. Nothing was changed; repeat the call after
    /// `PartitionLog.whenSettled`.
    case awaitsFileWork(path: String)
    /// The operation has met damage that a repair may remove, so it can be retried (KAFKA_STORAGE_ERROR).
    case awaitsRepair(reason: String)
    /// The disk does not answer. The operation changed nothing and can be retried (KAFKA_STORAGE_ERROR).
    case diskHangs(path: String)
}

extension LogError {
    /// Converts an error from a read into a `LogError`, without taking the log directory offline.
    init(reading error: any Error) {
        switch error {
        case let error as LogError: self = error
        case let error as IOError:
            self = error.meansNoHandle ? .tooManyOpenFiles(path: error.subject) : .io(error)
        case StateFileError.io(let cause): self = LogError(reading: cause)
        case let error as StateFileError: self = .stateFile(error)
        default: invariantFailed("an error of an unknown kind: \(error)")
        }
    }
}

extension LogError: CustomStringConvertible {
    public var description: String {
        switch self {
        case .io(let error): return "\(error)"
        case .directoryOffline(let path, let reason):
            return "log directory \(path) is offline: \(reason); repair the disk and restart the broker"
        case .noSpace(let path):
            return "no space for appends in log directory \(path); free space, lower retention or add a disk"
        case .tooManyOpenFiles(let path):
            return
                "no descriptor or mapping is left for files in log directory \(path); raise the limit of "
                + "open files (ulimit -n, LimitNOFILE) or of mappings (vm.max_map_count), and "
                + "dmq.open.segments.max if it is set, or have fewer "
                + "busy partitions and connections on this broker"
        case .offsetOutOfRange(let requested, let start, let end):
            return "offset \(requested) is not within the log, which holds \(start) up to \(end)"
        case .batch(let error, let index): return "batch \(index) of the append is invalid: \(error)"
        case .batchTooLarge(let byteCount, let limit):
            return "a record batch of \(byteCount) bytes is above max.message.bytes = \(limit)"
        case .appendTooLarge(let byteCount, let segmentByteCount):
            return
                "an append of \(byteCount) bytes does not fit a segment of "
                + "segment.bytes = \(segmentByteCount)"
        case .emptyAppend: return "an append without a record batch"
        case .moreThanOneBatch(let count):
            return "\(count) record batches in one append, a client may send one"
        case .timestampOutOfRange(let timestamp, let now, let earliest, let latest):
            return "record timestamp \(timestamp) is outside of \(earliest) ... \(latest) (now \(now)), see "
                + "message.timestamp.before.max.ms and message.timestamp.after.max.ms"
        case .controlBatchFromClient: return "clients may not append control batches"
        case .producer(let error): return "\(error)"
        case .unexpectedOffset(let found, let expected):
            return "a batch at offset \(found) cannot follow, \(expected) or later was expected"
        case .unexpectedLeaderEpoch(let found, let current):
            return "a batch of leader epoch \(found) in epoch \(current): the leader's log is damaged"
        case .corrupt(let path, let position, let reason):
            return "\(path) is damaged at byte \(position): \(reason); dmq-dump-log --verify shows the extent"
        case .stateFile(let error): return "\(error)"
        case .closed(let path): return "the log \(path) is closed"
        case .notInMemory(let read): return "the records are not yet loaded from \(read.directory.path)"
        case .awaitsRepair(let reason): return "the log waits for a repair: \(reason)"
        case .diskHangs(let path): return "the disk of log directory \(path) does not answer"
        case .awaitsFileWork(let path): return "the log \(path) waits for the disk"
        }
    }
}
