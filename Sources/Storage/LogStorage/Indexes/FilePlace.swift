internal import RecordFormat

/// The location of a file that is reopened on demand. The path of a log's file is computed on each use, so it
/// stays right when the log's directory is renamed.
enum FilePlace {
    case fixed(String)
    case log(LogPlace, LogFileKind, Offset)
    /// An offset index that has a temporary name while it is rebuilt; see `SegmentFiles.createIndexes`.
    case provisional(LogPlace, Offset)

    var path: String {
        switch self {
        case .fixed(let path): path
        case .log(let place, let kind, let baseOffset): place.filePath(kind, baseOffset)
        case .provisional(let place, let baseOffset):
            // Use `.tmp`, not `.cleaned`: compaction may be writing a `.cleaned` index for this segment right
            // now.
            place.filePath(.offsetIndex, baseOffset) + LogLayout.temporarySuffix
        }
    }
}
