internal import Base
internal import RecordFormat

/// One unit of the `FileBudget`, which returns with the last reference, on any thread.
final class FileClaim: @unchecked Sendable {
    // @unchecked: after `init` it uses only a lock and an atomic counter.
    private let place: LogPlace
    private let baseOffset: Offset

    /// May close other segments than that with `baseOffset`, but never the log's active one.
    init(_ place: LogPlace, _ baseOffset: Offset) {
        self.place = place
        self.baseOffset = baseOffset
        place.claims.withLock { $0.append(baseOffset) }
        place.directory.fileBudget.add(1)
        if let log = place.cacheEntry?.log { log.writer.disk.files.noteOpened(baseOffset, of: log) }
    }

    deinit {
        place.claims.withLock { [baseOffset] claims in
            if let index = claims.lastIndex(of: baseOffset) { claims.remove(at: index) }
        }
        place.directory.fileBudget.add(-1)
    }
}
