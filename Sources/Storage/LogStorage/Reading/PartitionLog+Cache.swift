internal import RecordFormat
internal import SystemIO

// Loads that concern several segments, and the read-ahead of a backfill.
extension PartitionLog {
    /// The most transaction indexes of one load. A search passes all segments without aborted transactions,
    /// so most of these files do not exist.
    private static let transactionLoadLimit = 1024

    /// Requires the transaction index of a segment. If it is missing, those of later segments are loaded too.
    func requireTransactions(ofSegment index: Int, _ access: DiskAccess) throws(LogError) {
        if segments[index].hasTransactionsInMemory(access) { return }
        let missing = Array(
            segments.all[index...].lazy.filter { !$0.hasTransactionsInMemory(access) }
                .prefix(Self.transactionLoadLimit))
        // Another thread may have loaded it since the first look.
        if missing.isEmpty { return }
        let steps = missing.map {
            DiskRead.Step.open(path: place.filePath(.transactionIndex, $0.baseOffset), byteCount: .max)
        }
        throw .notInMemory(DiskRead(steps, for: .transactionIndex, of: missing))
    }

    /// Finds the largest timestamp of each segment, which searches by time and retention need.
    /// - Throws: only `notInMemory`. Other errors are left to the operation that needs the segment.
    public func requireTimestamps(_ access: DiskAccess) throws(LogError) {
        if access.isBlocking || (try? checkUsable()) == nil { return }
        let unknown = segments.all.filter {
            $0.isSealed && $0.byteCount > 0 && $0.knownLargestTimestamp == nil && $0.openedTimeIndex == nil
        }
        let closed = unknown.filter { !$0.cache.trusts(.files, access) }
        guard closed.isEmpty else {
            throw .notInMemory(DiskRead(closed.flatMap(\.stepsToOpen), for: .files, of: closed))
        }
        for segment in unknown {
            do throws(LogError) {
                try segment.beginRead(access)
                _ = try segment.largestTimestamp()
            } catch {
                if case .notInMemory = error { throw error }
            }
        }
    }

    /// Moves a backfill on to a slice that was just read and will be sent.
    /// - Returns: the work that drops what its readers have passed and reads ahead; nil if there is none.
    public func continueBackfill(with slice: LogSlice, readsAhead: Bool, _ access: DiskAccess) -> DiskRead? {
        guard let index = segments.floorIndex(slice.firstOffset),
            let backfill = segments[index].cache.backfill
        else { return nil }
        let segment = segments[index]
        let range = slice.position..<slice.position + Int64(slice.byteCount)
        let end = writtenEnd(of: segment)
        let passed = backfill.advance(
            to: range, tail: segment.isSealed ? end : end - ReadBudget.tailByteCount, access)
        var ahead = readsAhead ? backfill.readAhead(of: range, end: end) : nil
        // The backfill ends where it reaches records that are cached anyway.
        if let range = ahead, slice.file.isCached(range) { ahead = nil }
        if ahead == nil && passed.isEmpty { return nil }
        return DiskRead(ahead ?? 0..<0, of: slice.file, segment, dropping: passed)
    }
}
