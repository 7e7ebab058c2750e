internal import SystemIO

/// The syncs that must follow a log's recovery before the log is used. They cover the files that recovery
/// changed and those that a killed process left unsynced.
///
/// The syncs may run in any order, so many logs can be synced in parallel. A crash before they finish is
/// harmless: the next recovery starts from the same recovery point and repeats the work.
struct RecoverySyncs {
    private var files: [any File] = []
    private var indexed: LogSegment?
    /// The log's directory, if it needs a sync.
    var names: (any OpenDirectory)?

    var isEmpty: Bool { files.isEmpty && indexed == nil && names == nil }

    /// Schedules a sync of a segment file that was truncated or rescanned.
    mutating func add(_ file: any File) { files.append(file) }

    /// Schedules a sync of the active segment's indexes.
    mutating func addIndexes(of segment: LogSegment) { indexed = segment }

    /// Performs all scheduled syncs. On return the files are durable.
    mutating func perform() throws(IOError) {
        for file in files { try file.sync(.full) }
        try indexed?.files.syncIndexes()
        try names?.sync()
        self = RecoverySyncs()
    }
}
