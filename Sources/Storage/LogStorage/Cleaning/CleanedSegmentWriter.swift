internal import Base
internal import RecordFormat
internal import SystemIO

/// Writes a compacted segment as four `.cleaned` files: log, offset index, time index and transaction index.
///
/// The transaction index is written even if it is empty. If a crash interrupts the renaming of these files,
/// recovery can then be sure that a missing index file has already been renamed.
struct CleanedSegmentWriter: ~Copyable {
    private let plan: CleanerPlan
    private let baseOffset: Offset
    private let gate: CleaningGate
    /// Nil if only the indexes are written.
    private let file: (any File)?
    private let offsetIndex: OffsetIndex
    private let timeIndex: TimeIndex
    private let transactionIndex: TransactionIndex
    private let buffer: IOBuffer
    private var bufferedByteCount = 0
    private var unsyncedByteCount = 0
    private(set) var writtenByteCount: Int64 = 0
    private var byteCountSinceIndexEntry = 0
    private(set) var largestTimestamp: TimestampOffset?
    /// Set by `finish`.
    private(set) var digests = IndexDigests()

    /// Bytes of all batches so far.
    var byteCount: Int64 { writtenByteCount + Int64(bufferedByteCount) }

    /// Creates the `.cleaned` files, replacing any that an earlier attempt left.
    /// - Parameter keepsLogFile: writes only the indexes, for batches that stay where they are.
    static func create(
        _ plan: CleanerPlan, baseOffset: Offset, bufferByteCount: Int, gate: CleaningGate,
        keepsLogFile: Bool = false
    ) throws(CleaningError) -> CleanedSegmentWriter {
        let fileSystem = plan.directory.fileSystem
        do {
            let path = plan.filePath(.log, baseOffset, suffix: .cleaned)
            try SegmentSwap.removeIfPresent(path, fileSystem)
            let limit = plan.configuration.segmentIndexByteCount
            return CleanedSegmentWriter(
                plan, baseOffset, gate, keepsLogFile ? nil : try fileSystem.open(path, .createNew),
                try OffsetIndex.create(
                    at: plan.filePath(.offsetIndex, baseOffset, suffix: .cleaned), baseOffset: baseOffset,
                    maximumByteCount: limit, fileSystem),
                try TimeIndex.create(
                    at: plan.filePath(.timeIndex, baseOffset, suffix: .cleaned), baseOffset: baseOffset,
                    maximumByteCount: limit, fileSystem),
                try TransactionIndex.create(
                    at: plan.filePath(.transactionIndex, baseOffset, suffix: .cleaned),
                    baseOffset: baseOffset,
                    fileSystem),
                buffer: IOBuffer.forJob(byteCount: max(bufferByteCount, RecordBatchHeader.byteCount)))
        } catch {
            throw failure(error, plan)
        }
    }

    private init(
        _ plan: CleanerPlan, _ baseOffset: Offset, _ gate: CleaningGate, _ file: (any File)?,
        _ offsetIndex: OffsetIndex,
        _ timeIndex: TimeIndex, _ transactionIndex: TransactionIndex, buffer: IOBuffer
    ) {
        self.plan = plan
        self.baseOffset = baseOffset
        self.gate = gate
        self.file = file
        self.offsetIndex = offsetIndex
        self.timeIndex = timeIndex
        self.transactionIndex = transactionIndex
        self.buffer = buffer
    }

    /// Converts a write error to a `CleaningError`. A full disk is a temporary error. A missing file after
    /// compaction was cancelled only means that the log was deleted or moved. Other errors take the log
    /// directory offline, even if compaction was cancelled.
    private static func failure(_ error: IOError, _ plan: CleanerPlan) -> CleaningError {
        if error.errno == .noSuchFile && plan.cancellation.isCancelled { return .cancelled }
        if error.errno.meansNoSpace { return .log(.noSpace(path: plan.directory.path)) }
        return .log(plan.directory.writeFailed(error))
    }

    /// Appends a batch to the new segment. It may stay buffered in memory until `finish`.
    mutating func append(_ batch: RawSpan, _ header: RecordBatchHeader) throws(CleaningError) {
        let position = byteCount
        guard position + Int64(header.byteCount) <= Int64(Int32.max) else {
            throw .outputTooLarge(
                path: plan.filePath(.log, baseOffset, suffix: .cleaned),
                byteCount: position + Int64(header.byteCount))
        }
        index(header, at: position)
        var from = 0
        while from < batch.byteCount {
            if bufferedByteCount == buffer.byteCount { try flush() }
            let count = min(batch.byteCount - from, buffer.byteCount - bufferedByteCount)
            buffer.copy(batch.extracting(from..<from + count), to: bufferedByteCount)
            bufferedByteCount += count
            from += count
        }
    }

    /// Adds index entries for a batch, by the same rules as `LogSegment.noteBatch`.
    private mutating func index(_ header: RecordBatchHeader, at position: Int64) {
        if header.maxTimestamp > (largestTimestamp?.timestamp ?? .none) {
            largestTimestamp = TimestampOffset(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
        if byteCountSinceIndexEntry > plan.configuration.indexIntervalByteCount,
            largestTimestamp.map({ timeIndex.append($0.timestamp, $0.offset) }) ?? true,
            offsetIndex.append(header.lastOffset, at: position)
        {
            byteCountSinceIndexEntry = 0
        }
        byteCountSinceIndexEntry += header.byteCount
    }

    /// Adds an aborted transaction to the new transaction index. Call it after appending the abort marker.
    func append(_ transaction: AbortedTransaction) throws(CleaningError) {
        do {
            try transactionIndex.append(transaction)
        } catch {
            throw Self.failure(error, plan)
        }
    }

    private mutating func flush() throws(CleaningError) {
        guard bufferedByteCount > 0 else { return }
        try gate.admit(bufferedByteCount)
        do {
            try file?.write([BufferSlice(buffer, 0..<bufferedByteCount)], at: writtenByteCount)
            unsyncedByteCount += bufferedByteCount
            if let file { try gate.scheduler.writeBack(&unsyncedByteCount, of: file, for: .compaction) }
        } catch {
            throw Self.failure(error, plan)
        }
        writtenByteCount += Int64(bufferedByteCount)
        bufferedByteCount = 0
    }

    /// Completes and syncs all files of the new segment. Their directory is synced later, by
    /// `SegmentSwap.decide`.
    mutating func finish() throws(CleaningError) {
        try flush()
        do {
            if let largestTimestamp { try timeIndex.appendLast(largestTimestamp) }
            digests.offsets = offsetIndex.extending(IndexDigest(), upTo: .max)
            digests.times = timeIndex.extending(IndexDigest(), upTo: .max)
            digests.transactions = transactionIndex.extending(IndexDigest(), upTo: .max)
            if let file {
                try gate.scheduler.sync(file, .full, byteCount: unsyncedByteCount, for: .compaction)
            }
            try offsetIndex.seal()
            try timeIndex.seal()
            let isEmpty = try transactionIndex.entryCount() == 0
            try transactionIndex.seal()
            if isEmpty {
                let path = plan.filePath(.transactionIndex, baseOffset, suffix: .cleaned)
                try plan.directory.fileSystem.open(path, .createNew).sync(.full)
            }
        } catch {
            throw Self.failure(error, plan)
        }
    }

    /// Removes the `.cleaned` files of an unwanted segment. If that fails, recovery removes them.
    static func discard(_ baseOffset: Offset, _ plan: CleanerPlan) {
        for kind in [LogFileKind.log, .offsetIndex, .timeIndex, .transactionIndex] {
            let path = plan.filePath(kind, baseOffset, suffix: .cleaned)
            try? SegmentSwap.removeIfPresent(path, plan.directory.fileSystem)
        }
    }
}
