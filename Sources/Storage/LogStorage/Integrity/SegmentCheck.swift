internal import Base
public import RecordFormat
internal import SystemIO

/// Reads one segment, verifies its batches, and compares its indexes with them. Create it and call `finish`
/// on the log's lane; call `run` in between on any thread. The log may change meanwhile.
public final class SegmentCheck: @unchecked Sendable {
    // @unchecked: one thread at a time uses the check, and only the lane touches `segment`.

    private struct Findings {
        var faults: [SegmentFault] = []
        var defect: LogDamage?
        var digests = IndexDigests()
        var largestTimestamp: TimestampOffset?
        var endsEarly = false
        var wrongEpochCount = 0
        var hasComparedAborts = false
        var openAtEnd: TransactionTrace.OpenTransactions?
    }

    /// The offsets of the segment's written batches.
    public let offsets: Range<Offset>
    public let isOfLastSegment: Bool
    private let segment: LogSegment
    private let source: SegmentSource
    private let health: SegmentHealth
    private let cutCount: Int
    /// For an active segment, the bytes of its indexes that hold entries.
    private var indexSizes: [LogFileKind: Int] = [:]
    private let isSealed: Bool
    private let isCompacted: Bool
    private let indexInterval: Int
    /// Whether batches that the transaction index depends on may be missing.
    private let lacksHistory: Bool
    /// Writes the tail of an active segment, if the lane could not.
    private var tailJob: OnceJob?
    private var outcome: Result<Findings, IOError>?

    /// Prepares the check of the segment with `offset`. Nil while the log's files are changing.
    public init?(of log: PartitionLog, at offset: Offset) {
        guard (try? log.checkUsable()) != nil, !log.fileWork.hasJobs else { return nil }
        let index = log.segments.floorIndex(offset) ?? 0
        segment = log.segments[index]
        isSealed = segment.isSealed
        isOfLastSegment = segment === log.segments.active
        if !isSealed {
            // A step may be changing the files.
            guard log.writer.isIdle || log.writer.isStalledByLoss, (try? log.checkDiskAnswers()) != nil else {
                return nil
            }
            if !segment.hasTransactionsInMemory(log.fileWork.access()) {
                let path = log.place.filePath(.transactionIndex, segment.baseOffset)
                let read = DiskRead(
                    [.open(path: path, byteCount: .max)], for: .transactionIndex, of: [segment])
                log.fileWork.load(read) { [segment] in _ = try? segment.files.transactions.entryCount() }
                return nil
            }
            segment.extendDigests()
            indexSizes[.offsetIndex] = segment.files.indexes?.offsets.byteCount
            indexSizes[.timeIndex] = segment.files.indexes?.times.byteCount
            indexSizes[.transactionIndex] = (try? segment.files.transactions.entryCount()).map {
                $0 * TransactionIndex.entryByteCount
            }
            do { tailJob = try log.writer.writeTail() } catch { return nil }
        }
        // The check brings pages from the disk into the cache, where readers may find them first.
        segment.distrustOffsets()
        source = SegmentSource(log, index)
        offsets = source.offsets
        health = segment.health
        cutCount = log.truncationState.count
        isCompacted = log.configuration.cleanupPolicy.contains(.compact)
        indexInterval = log.configuration.indexIntervalByteCount
        lacksHistory = log.repairs.lacksRecords || log.repairs.hasDoubtfulProducers
    }

    /// The size of the batches to verify.
    public var byteCount: Int64 { source.byteCount }

    /// Reads the files, and waits for the disk.
    /// - Parameter pause: is called after each read with its size and the least pause; false cancels.
    public func run(pause: @escaping (_ byteCount: Int, _ nanoseconds: UInt64) -> Bool) {
        guard tailJob?.finish() == nil else { return }
        do { outcome = .success(try examine(pause)) } catch { outcome = .failure(error) }
    }

    private func examine(_ pause: @escaping PacedReader.Pause) throws(IOError) -> Findings {
        var found = Findings()
        let (file, lossOfName) = try source.open()
        guard let file else {
            found.faults = [
                SegmentFault(positions: 0..<source.byteCount, offsets: offsets, reason: "the file is missing")
            ]
            return found
        }
        var indexes = try StoredIndexes(source.place, offsets.lowerBound, sizes: indexSizes)
        let reader = source.reader(file, pause)
        // Readers at the end of the log assume that it is cached.
        reader.uncachedEnd = source.byteCount - (isSealed ? 0 : ReadBudget.tailByteCount)
        var survey = try SegmentSurvey(reader, offsets: offsets, byteCount: source.byteCount)
        let (isIndexed, known) = (indexes.isIndexed, Set(health.faults.map(\.positions.upperBound)))
        survey.isIndexed = { known.contains($0) || isIndexed($0) }
        var trace = TransactionTrace(logStartOffset: source.history.logStartOffset)
        while let (header, position) = try survey.next() {
            indexes.compare(header, at: position)
            try trace.note(header) { () throws(IOError) in try survey.bytes(of: header, at: position) }
            if !source.epochs.accepts(header) { found.wrongEpochCount += 1 }
            if header.maxTimestamp > found.largestTimestamp?.timestamp ?? .none {
                found.largestTimestamp = .init(timestamp: header.maxTimestamp, offset: header.lastOffset)
            }
        }
        try survey.finish { hasGaps in
            health.mayEndEarly || health.digests == nil && health.faults.isEmpty && hasGaps
        }
        (found.faults, found.digests) = (survey.faults, indexes.digests)
        found.endsEarly = survey.nextOffset < offsets.upperBound
        if found.faults.isEmpty {
            indexes.finishComparing(largest: isSealed ? found.largestTimestamp?.timestamp : nil)
            try compare(trace, &indexes, &found, pause)
        }
        let epochs = found.wrongEpochCount == 1 ? "a batch has the wrong leader epoch" : nil
        let reason = lossOfName ?? epochs ?? reader.failure.map { "\($0.errno)" }
        let ofLog = reason.map { LogDamage(path: file.path, position: 0, reason: $0) }
        // A defect of the log file comes first, because an index is rebuilt without that file.
        found.defect = (found.faults.isEmpty ? ofLog : nil) ?? defect(of: indexes, found) ?? ofLog
        return found
    }

    /// Compares the transaction index with the batches.
    private func compare(
        _ trace: TransactionTrace, _ indexes: inout StoredIndexes, _ found: inout Findings,
        _ pause: @escaping PacedReader.Pause
    ) throws(IOError) {
        if lacksHistory { return }
        let usesHistory = trace.hasAborts || source.history.known?.offset == offsets.lowerBound
        guard var open = usesHistory ? try source.openTransactions(pause) : [:] else { return }
        if !trace.agrees(indexes.transactions, with: trace.replay(&open), exactly: health.hasDoubtfulAborts) {
            indexes.defects[.transactionIndex] = "the index does not match the transaction markers"
        }
        (found.hasComparedAborts, found.openAtEnd) = (true, usesHistory ? open : nil)
    }

    private func defect(of indexes: StoredIndexes, _ found: Findings) -> LogDamage? {
        for kind in LogFileKind.indexes {
            var reason = indexes.defects[kind]
            if reason == nil, let expected = health.digests?[kind], expected != found.digests[kind] {
                // Compaction may have made other sparse indexes just before a crash. One that ends early is
                // correct too, but each fetch behind its end would scan the segment.
                let isAsGood =
                    isCompacted && kind != .transactionIndex && found.faults.isEmpty
                    && found.digests[kind].byteCount > 0 && indexes.isExact
                    && indexes.unindexedByteCount <= indexInterval
                if !isAsGood { reason = "the index does not match its checksum" }
            }
            guard let reason else { continue }
            return LogDamage(
                path: source.place.filePath(kind, offsets.lowerBound), position: 0, reason: reason)
        }
        return nil
    }

    /// Records the findings in the log.
    /// - Returns: false if the segment has changed meanwhile, so that it has to be checked again.
    /// - Throws: an error that has kept the files from being read, and that is no damage.
    public func finish(in log: PartitionLog) throws(LogError) -> Bool {
        guard (try? log.checkUsable()) != nil, let index = log.segments.floorIndex(offsets.lowerBound),
            log.segments[index] === segment, segment.health.revision == health.revision, let outcome
        else { return false }
        let found: Findings
        do { found = try outcome.get() } catch { throw LogError(reading: error) }
        // Compaction may have replaced the earlier segments that the transactions were read from.
        if found.defect != nil, log.truncationState.count != cutCount { return false }
        // Scans skip the faults in this order.
        invariant(
            zip(found.faults, found.faults.dropFirst()).allSatisfy {
                $0.positions.upperBound <= $1.positions.lowerBound
            },
            "the faults of \(segment.filePath) overlap")
        report(found, log.directory.ledger)
        segment.health.isSuspect = segment.health.isSuspect && !health.isSuspect
        (segment.health.faults, segment.health.defect) = (found.faults, found.defect)
        segment.health.hasForeignEpochs = found.wrongEpochCount > 1
        if !found.faults.isEmpty || found.defect != nil {
            segment.distrustOffsets()
            log.segments.readPositions.removeAll()
            if !log.integrity.isRepairing { log.cleaning.cancelRound() }
            log.place.onSuspicion?()
        } else {
            segment.health.digests = found.digests
            if found.hasComparedAborts { segment.health.hasDoubtfulAborts = false }
            if isSealed { segment.knownLargestTimestamp = found.largestTimestamp }
        }
        if found.faults.isEmpty { segment.health.mayEndEarly = found.endsEarly }
        if let open = found.openAtEnd, isSealed {
            log.integrity.knownTransactions = .init(
                offset: offsets.upperBound, cutCount: cutCount, open: open)
        }
        return true
    }

    private func report(_ found: Findings, _ ledger: DamageLedger) {
        let known = segment.health
        if known.faults.isEmpty { ledger.noteFound(segment.filePath, found.faults) }
        if !known.isDamaged, found.faults.isEmpty, let defect = found.defect {
            ledger.noteFound(defect.path, defect.reason)
        }
    }
}

/// What another thread needs to read a segment of a log.
struct SegmentSource {
    /// A copy of the log's place.
    let place: LogPlace
    let offsets: Range<Offset>
    let byteCount: Int64
    let epochs: EpochCheck
    let history: TransactionHistory
    private let openedFile: (any File)?
    private let sealedByteCount: Int64?
    private let timeSource: any TimeSource

    init(_ log: PartitionLog, _ index: Int) {
        let segment = log.segments[index]
        place = log.place.copy()
        offsets = segment.baseOffset..<log.endOffset(ofSegment: index)
        byteCount = segment.byteCount
        epochs = EpochCheck(log)
        history = TransactionHistory(of: log, beforeSegment: index)
        openedFile = segment.files.openedFile
        sealedByteCount = segment.isSealed ? byteCount : nil
        timeSource = log.lane.scanContext.timeSource
    }

    /// Opens the segment's file. If it was removed or replaced while the log had it open, returns that open
    /// file, which still has the batches, and says what has happened.
    func open() throws(IOError) -> (file: (any File)?, lossOfName: String?) {
        let path = place.filePath(.log, offsets.lowerBound)
        guard let size = try place.fileSystem.attributes(of: path)?.byteCount else {
            return (openedFile, "the file is missing")
        }
        let removed = place.directory.removedFiles
        if let openedFile,
            size < byteCount || removed.isDisplaced(openedFile, from: path, sealedByteCount: sealedByteCount)
        {
            return (openedFile, "the file was replaced")
        }
        // A descriptor of its own, because the advice would also stop the read-ahead of other readers.
        let file = try place.fileSystem.open(path, .read)
        file.advise(.random, 0..<size)
        return (file, nil)
    }

    func reader(_ file: any File, _ pause: @escaping PacedReader.Pause) -> PacedReader {
        PacedReader(file, place.directory.scheduler, timeSource, pause: pause)
    }

    func openTransactions(_ pause: @escaping PacedReader.Pause) throws(IOError)
        -> TransactionTrace.OpenTransactions?
    {
        try history.load(place) { reader($0, pause) }
    }
}
