internal import RecordFormat
internal import Synchronization

/// One unit of the `FileBudget`, which returns with the last reference, on any thread.
final class FileClaim: @unchecked Sendable {
    // @unchecked: after `init` it uses only atomic counters.
    private let place: LogPlace

    /// May close other segments than that with `baseOffset`, but never the log's active one.
    init(_ place: LogPlace, _ baseOffset: Offset) {
        self.place = place
        count(1)
        if let log = place.cacheEntry?.log { log.commit.disk.files.noteOpened(baseOffset, of: log) }
    }

    deinit { count(-1) }

    private func count(_ change: Int) {
        place.claimCount.add(change, ordering: .relaxed)
        place.directory.fileBudget.add(change)
    }
}
