public import RecordFormat

extension PartitionLog {
    /// Finds the batches from `offset` on, without touching their records.
    ///
    /// The slice begins with the batch that holds `offset` (or, where compaction left a gap, the next one)
    /// and ends at a batch boundary, within one segment. It holds at most `maximumByteCount` bytes, but
    /// always at least one batch, so that a reader makes progress (see `DiskAccess.mayExceedLimit`).
    ///
    /// - Parameter limit: how far the reader may see.
    /// - Throws: `offsetOutOfRange` below the log start or above the log end; `corrupt` where the log is
    ///   damaged; `notInMemory` if `access` forbids waiting, and the search or the slice needs the disk.
    public func read(
        from offset: Offset, maximumByteCount: Int, limit: ReadLimit, access: DiskAccess = .blocking
    ) throws(LogError) -> LogReadResult {
        try LogReader(log: self).read(
            from: offset, maximumByteCount: maximumByteCount, limit: limit, access: access)
    }

    /// Measures what `read` would find without a size limit. No batch is verified, and no file is read for a
    /// reader that continues where it ended.
    /// - Returns: nil if there are no records, or if only `read` can tell: it needs a load, passes a gap, or
    ///   fails.
    public func extent(from offset: Offset, limit: ReadLimit, access: DiskAccess) -> LogExtent? {
        LogReader(log: self).extent(from: offset, limit: limit, access: access)
    }

    /// The aborted transactions that a `read_committed` reader of `[offset, upperBound)` has to leave out.
    public func abortedTransactions(
        from offset: Offset, upTo upperBound: Offset, access: DiskAccess = .blocking
    ) throws(LogError) -> [AbortedTransaction] {
        try search.abortedTransactions(from: offset, upTo: upperBound, access: access)
    }

    /// Moves a backfill on to a slice that was just read and will be sent.
    /// - Returns: the work that drops what its readers have passed and reads ahead; nil if there is none.
    public func continueBackfill(with slice: LogSlice, readsAhead: Bool, _ access: DiskAccess) -> DiskRead? {
        LogReader(log: self).continueBackfill(with: slice, readsAhead: readsAhead, access)
    }
}
