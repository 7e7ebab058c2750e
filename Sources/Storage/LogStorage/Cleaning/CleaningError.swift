internal import Base
internal import RecordFormat

/// The reason why a compaction round ended early. No data is lost: segments that were already swapped in are
/// valid, and the others are unchanged.
enum CleaningError: Error, Sendable {
    /// The log was truncated, closed or deleted meanwhile, or the cleaner is stopping.
    case cancelled
    case log(LogError)
    /// A rewritten batch could not be compressed.
    case compression(path: String, position: Int64, reason: CompressionError)
    /// The merged segment would exceed 2 GiB, the largest position that an index can store.
    case outputTooLarge(path: String, byteCount: Int64)
}

extension CleaningError {
    /// Whether the error is temporary, so that a later round may succeed without a repair of this log.
    var isPassing: Bool {
        switch self {
        case .cancelled, .log(.awaitsRepair), .log(.diskHangs): true
        case .log(.noSpace), .log(.tooManyOpenFiles), .log(.directoryOffline), .log(.closed): true
        default: false
        }
    }
}

extension CleaningError: CustomStringConvertible {
    var description: String {
        switch self {
        case .cancelled: "the log was truncated, closed or deleted meanwhile"
        case .log(let error): "\(error)"
        case .compression(let path, let position, let reason):
            "the batch at byte \(position) of \(path) cannot be rewritten: \(reason)"
        case .outputTooLarge(let path, let byteCount):
            "\(path) would have \(byteCount) bytes, more than an index can address; lower segment.bytes"
        }
    }
}
