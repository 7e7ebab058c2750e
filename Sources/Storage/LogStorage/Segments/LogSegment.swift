internal import Base
internal import RecordFormat
internal import SystemIO

/// A log segment: one file of record batches with its sparse indexes.
///
/// The files of a sealed segment (one that takes no more appends) are opened on first use, so that a log with
/// thousands of segments opens quickly. A `LogSlice` keeps the file open after the segment is gone.
final class LogSegment {
    let baseOffset: Offset
    let place: LogPlace
    /// The size of the valid batches. The file may be longer because of preallocation.
    var byteCount: Int64
    /// Bytes of the file that are known to be allocated.
    var allocatedByteCount: Int64
    let createdMilliseconds: Int64
    /// The random amount subtracted from `segment.ms` for this segment.
    var jitterMilliseconds: Int64

    var openedFile: (any File)? { didSet { if openedFile != nil { noteOpened() } } }
    /// Set while the last written batches are not in the file yet.
    var tail: TailFile?
    var openedOffsetIndex: OffsetIndex? {
        didSet {
            mayHaveFullIndex = true
            if openedOffsetIndex != nil { noteOpened() }
        }
    }
    var openedTimeIndex: TimeIndex? { didSet { mayHaveFullIndex = true } }
    /// False while the indexes are unchanged since they were seen to have room; it spares appends the look.
    var mayHaveFullIndex = true
    /// Set while other threads preallocate the file and store the index entries.
    var upkeep: SegmentUpkeep?
    var openedTransactionIndex: TransactionIndex?
    /// Where writes are offloaded, the entries for the transaction index are written after their markers.
    var unwrittenAborts: [AbortedTransaction] = []
    /// Whether the offset index is being rebuilt and still has its temporary name.
    private(set) var hasProvisionalIndex = false
    var health = SegmentHealth()
    /// The bytes that must be verified before a read returns them; see `findFault`.
    var uncheckedBytes = UncheckedBytes()
    /// What is known to be in memory, for reads that must not wait for the disk.
    var cache = SegmentCache()

    var byteCountSinceIndexEntry = 0
    /// The largest timestamp of the segment's batches. In a sealed segment it is nil until first needed.
    var knownLargestTimestamp: TimestampOffset?
    /// The largest timestamp of the first batch, from which the segment's age is counted.
    var firstTimestamp: Timestamp?
    var isSealed: Bool
    /// Whether the segment was read since the last call of `PartitionLog.releaseUnusedFiles`.
    var wasRead = false
    /// Whether a reader (`LogSlice`) still held the file when this segment closed it, and so may still be
    /// reading.
    var mayBeHeld = false
    /// Whether the segment was read or appended to since the `FileCache` last passed it.
    var wasUsed = false
    /// Whether the indexes of the active segment are unmapped; see `suspend`.
    var isSuspended = false
    /// Set while a swap renames the open files, so that they cannot be opened again by their names.
    var isBeingRenamed = false
    /// Held while the file or the offset and time index are open.
    var claim: FileClaim?

    /// - Parameters:
    ///   - byteCount: bytes of valid batches in the file.
    ///   - isSealed: nothing will be appended any more.
    init(
        baseOffset: Offset, place: LogPlace, byteCount: Int64, allocatedByteCount: Int64? = nil,
        isSealed: Bool,
        createdMilliseconds: Int64, jitterMilliseconds: Int64 = 0
    ) {
        self.baseOffset = baseOffset
        self.place = place
        self.byteCount = byteCount
        self.allocatedByteCount = allocatedByteCount ?? byteCount
        self.isSealed = isSealed
        self.createdMilliseconds = createdMilliseconds
        self.jitterMilliseconds = jitterMilliseconds
    }

    /// Creates the files of a new active segment. Reuses the zeroed file of a deleted segment if a suitable
    /// one is available. Does not sync the directory.
    static func create(
        baseOffset: Offset, place: LogPlace, configuration: LogConfiguration, now: Timestamp, jitter: Int64
    ) throws(IOError) -> LogSegment {
        let path = place.filePath(.log, baseOffset)
        let isRecycled = place.directory.recycledFiles.give(
            to: path, segmentByteCount: configuration.segmentByteCount)
        let file = try place.fileSystem.open(path, isRecycled ? .readWrite : .createOrOpen)
        if !isRecycled { try RecordRemoval(.leftover, from: place).cutUnused(file, of: baseOffset) }
        let segment = LogSegment(
            baseOffset: baseOffset, place: place, byteCount: 0,
            allocatedByteCount: isRecycled ? try file.byteCount() : 0, isSealed: false,
            createdMilliseconds: now.rawValue, jitterMilliseconds: jitter)
        segment.openedFile = file
        segment.health.digests = IndexDigests()
        try segment.createIndexes(configuration)
        segment.openedTransactionIndex = try TransactionIndex.create(
            at: .log(place, .transactionIndex, baseOffset), baseOffset: baseOffset, place.fileSystem)
        return segment
    }

    /// Opens the existing files of an empty segment as the active one, which is cheaper than `create`.
    /// - Returns: nil if an index file is not empty, even if it only holds preallocated space.
    static func reopenEmpty(
        baseOffset: Offset, place: LogPlace, configuration: LogConfiguration, now: Timestamp
    ) throws(IOError) -> LogSegment? {
        let limit = configuration.segmentIndexByteCount
        let offsets = try OffsetIndex.openForAppend(
            at: .log(place, .offsetIndex, baseOffset), baseOffset: baseOffset, maximumByteCount: limit,
            place.fileSystem)
        let times = try TimeIndex.openForAppend(
            at: .log(place, .timeIndex, baseOffset), baseOffset: baseOffset, maximumByteCount: limit,
            place.fileSystem)
        guard offsets.wasEmpty, times.wasEmpty else { return nil }
        let segment = LogSegment(
            baseOffset: baseOffset, place: place, byteCount: 0, isSealed: false,
            createdMilliseconds: now.rawValue)
        segment.openedFile = try place.fileSystem.open(segment.filePath, .readWrite)
        segment.health.digests = IndexDigests()
        segment.openedOffsetIndex = offsets
        segment.openedTimeIndex = times
        return segment
    }

    // MARK: Parts, opened when used

    var filePath: String { place.filePath(.log, baseOffset) }

    private var offsetIndexPlace: FilePlace {
        hasProvisionalIndex ? .provisional(place, baseOffset) : .log(place, .offsetIndex, baseOffset)
    }

    func file() throws(IOError) -> any File {
        if let openedFile { return openedFile }
        let file = try place.fileSystem.open(filePath, isSealed ? .read : .readWrite)
        openedFile = file
        return file
    }

    /// A file with all written batches before the position `end`.
    func fileForReading(upTo end: Int64 = .max) throws(LogError) -> any File {
        if let tail, end > tail.startPosition { return tail }
        do { return try file() } catch { throw LogError(reading: error) }
    }

    /// Walks the headers of the batches between two positions.
    func scanner(from start: Int64, to end: Int64, buffer: IOBuffer) throws(LogError) -> BatchScanner {
        BatchScanner(
            file: try fileForReading(), from: start, to: end, buffer: buffer, skipping: health.faults)
    }

    func offsetIndex() throws(LogError) -> OffsetIndex {
        do { try resume() } catch { throw LogError(reading: error) }
        if let openedOffsetIndex { return openedOffsetIndex }
        try openSealedIndexes()
        guard let openedOffsetIndex else { invariantFailed("no offset index for \(filePath)") }
        return openedOffsetIndex
    }

    func timeIndex() throws(LogError) -> TimeIndex {
        do { try resume() } catch { throw LogError(reading: error) }
        if let openedTimeIndex { return openedTimeIndex }
        try openSealedIndexes()
        guard let openedTimeIndex else { invariantFailed("no time index for \(filePath)") }
        return openedTimeIndex
    }

    var transactionIndex: TransactionIndex {
        if let openedTransactionIndex { return openedTransactionIndex }
        let file = FilePlace.log(place, .transactionIndex, baseOffset)
        let index =
            isSealed
            ? TransactionIndex.openSealed(at: file, baseOffset: baseOffset, place.fileSystem)
            : TransactionIndex.openForAppend(at: file, baseOffset: baseOffset, place.fileSystem)
        openedTransactionIndex = index
        return index
    }

    /// Opens the indexes of a sealed segment, and rebuilds them from the batches if they are missing or
    /// damaged.
    /// - Parameter beforeRebuild: may throw to postpone a rebuild, which reads the whole segment.
    func openSealedIndexes(beforeRebuild: () throws(LogError) -> Void = {}) throws(LogError) {
        var defect: String?
        do throws(IOError) {
            let offsets = try OffsetIndex.openSealed(
                at: offsetIndexPlace.path, baseOffset: baseOffset, place.fileSystem)
            let times = try TimeIndex.openSealed(
                at: place.filePath(.timeIndex, baseOffset), baseOffset: baseOffset, place.fileSystem)
            defect = offsets.damage(logByteCount: byteCount) ?? times.damage()
            if defect == nil {
                openedOffsetIndex = offsets
                openedTimeIndex = times
                return
            }
        } catch {
            guard error.errno == .noSuchFile else { throw LogError(reading: error) }
        }
        try beforeRebuild()
        try remakeIndexes()
        // The indexes of a damaged segment only follow its file.
        guard !health.isDamaged else { return }
        place.directory.ledger.noteRepaired(filePath, "index damaged, rebuilt: \(defect ?? "it is missing")")
    }

    /// Rebuilds the indexes of a sealed segment, with the default `index.interval.bytes`.
    func remakeIndexes() throws(LogError) {
        let configuration = LogConfiguration()
        let end = byteCount
        let knownBefore = knownLargestTimestamp
        do {
            let names = try place.openDirectory()
            try createIndexes(configuration, isProvisional: true)
            byteCount = 0
            defer { byteCount = end }
            let buffer = IOBuffer(byteCount: ScanContext.bufferByteCount)
            var scanner = try scanner(from: 0, to: end, buffer: buffer)
            while true {
                byteCount = scanner.position
                guard let header = try scanner.next(verifying: true) else { break }
                noteBatch(header, indexInterval: configuration.indexIntervalByteCount)
            }
            if let largest = knownLargestTimestamp { try openedTimeIndex?.appendLast(largest) }
            if !health.faults.isEmpty, health.digests != nil { knownLargestTimestamp = knownBefore }
            health.digests?.offsets = IndexDigest()
            health.digests?.times = IndexDigest()
            extendDigests()
            try openedOffsetIndex?.seal()
            try openedTimeIndex?.seal()
            try publishIndexes()
            try names.sync()
            dropUnreadableIndexes()
            if openedOffsetIndex == nil || openedTimeIndex == nil {
                throw IOError(.map, place.filePath(.offsetIndex, baseOffset), .noMemory)
            }
        } catch {
            // Drop the partly built indexes, because they would be mistaken for complete ones.
            hasProvisionalIndex = false
            openedOffsetIndex = nil
            openedTimeIndex = nil
            knownLargestTimestamp = knownBefore
            throw LogError(reading: error)
        }
    }

    /// Creates empty offset and time indexes, to be filled by `noteBatch`.
    ///
    /// - Parameter isProvisional: gives the offset index a temporary name until `publishIndexes` is called. A
    ///   crash in between then leaves no offset index, and the indexes are rebuilt again. Under its final
    ///   name, a partly filled index would be mistaken for a complete one.
    func createIndexes(_ configuration: LogConfiguration, isProvisional: Bool = false) throws(IOError) {
        endUpkeepJob()
        upkeep = nil
        openedOffsetIndex = nil
        openedTimeIndex = nil
        if isProvisional {
            let names = try place.openDirectory()
            try SegmentSwap.removeIfPresent(place.filePath(.offsetIndex, baseOffset), place.fileSystem)
            try names.sync()
        }
        hasProvisionalIndex = isProvisional
        health.revision += 1
        openedOffsetIndex = try OffsetIndex.create(
            at: offsetIndexPlace, baseOffset: baseOffset,
            maximumByteCount: configuration.segmentIndexByteCount, place.fileSystem)
        openedTimeIndex = try TimeIndex.create(
            at: .log(place, .timeIndex, baseOffset), baseOffset: baseOffset,
            maximumByteCount: configuration.segmentIndexByteCount, place.fileSystem)
        byteCountSinceIndexEntry = 0
        knownLargestTimestamp = nil
    }

    /// Syncs the contents of the index files, but not their directory entries.
    func syncIndexes() throws(IOError) {
        guard !isSealed else { return }
        try transactionIndex.sync()
        try openedTimeIndex?.sync()
        try openedOffsetIndex?.sync()
    }

    /// Syncs the indexes. If the offset index was rebuilt under a temporary name, gives it its final name.
    /// The caller must sync the directory.
    func publishIndexes() throws(IOError) {
        try syncIndexes()
        guard hasProvisionalIndex else { return }
        try place.fileSystem.rename(
            FilePlace.provisional(place, baseOffset).path, to: place.filePath(.offsetIndex, baseOffset))
        openedOffsetIndex?.wasRenamed(to: .log(place, .offsetIndex, baseOffset))
        hasProvisionalIndex = false
    }

    // MARK: Appending

    /// Whether `allocate` has to be called before `byteCount` more bytes are appended.
    func mustAllocate(for byteCount: Int, _ configuration: LogConfiguration) -> Bool {
        self.byteCount + Int64(byteCount) > allocatedByteCount && configuration.preallocatesSegments
            && place.directory.supportsAllocation
    }

    /// Preallocates space for `byteCount` more bytes, in steps that grow with the file. Neither write nor
    /// sync then has to allocate, and a full disk is detected before offsets are assigned.
    func allocate(for byteCount: Int, _ configuration: LogConfiguration) throws(IOError) {
        let needed = self.byteCount + Int64(byteCount)
        let largest = min(Self.largestAllocation, place.directory.spareByteCount / Self.spaceDivisor)
        let step = min(max(allocatedByteCount, Self.smallestAllocation), max(largest, Self.pageByteCount))
        let generous = min(
            max(allocatedByteCount + step, needed), max(Int64(configuration.segmentByteCount), needed))
        // Near the reserve the lane allocates, so that an append is refused before it has offsets. The
        // segment of a queued roll has no file for that.
        if let upkeep, !place.directory.isShortOfSpace || openedFile == nil {
            upkeep.wantedByteCount = generous
            return
        }
        let file = try self.file()
        do {
            try file.allocate(allocatedByteCount..<generous)
            allocatedByteCount = generous
        } catch {
            switch error.errno {
            case .notSupported: place.directory.noteAllocationUnsupported()
            case .noSpace, .quotaExceeded:
                // The full preallocation step does not fit on the disk. Try to allocate just this append.
                try file.allocate(allocatedByteCount..<needed)
                allocatedByteCount = needed
            default: throw error
            }
        }
    }

    func noteAllocated(upTo end: Int64) { allocatedByteCount = max(allocatedByteCount, end) }

    /// The smallest preallocation step, low so that small logs use little disk space.
    static let smallestAllocation: Int64 = 64 << 10
    /// The largest preallocation step. At this size, allocating costs less than 1 % of writing.
    static let largestAllocation: Int64 = 16 << 20
    /// A step takes at most this fraction of the spare space, so that thousands of logs can grow evenly.
    private static let spaceDivisor: Int64 = 2048
    static let pageByteCount: Int64 = 4096

    /// Updates size, timestamps and indexes for a batch appended to the segment. As in Kafka, an index entry
    /// holds the batch's last offset and its start position, and is added once per `indexInterval` bytes.
    func noteBatch(_ header: RecordBatchHeader, indexInterval: Int) {
        if firstTimestamp == nil { firstTimestamp = header.maxTimestamp }
        if header.maxTimestamp > (knownLargestTimestamp?.timestamp ?? .none) {
            knownLargestTimestamp = TimestampOffset(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
        if byteCountSinceIndexEntry > indexInterval, addIndexEntry(header) { byteCountSinceIndexEntry = 0 }
        byteCountSinceIndexEntry += header.byteCount
        byteCount += Int64(header.byteCount)
    }

    private func addIndexEntry(_ header: RecordBatchHeader) -> Bool {
        mayHaveFullIndex = true
        let entry = SegmentUpkeep.Entry(
            offset: header.lastOffset, position: byteCount, largest: knownLargestTimestamp)
        return upkeep?.add(entry) ?? entry.store(openedOffsetIndex, openedTimeIndex)
    }

    /// Whether a segment has to be rolled before `byteCount` bytes, ending at `lastOffset`, can be appended.
    func mustRoll(
        before byteCount: Int, lastOffset: Offset, timestamp: Timestamp, now: Timestamp,
        _ configuration: LogConfiguration
    ) -> Bool {
        guard self.byteCount > 0 else { return false }
        if self.byteCount + Int64(byteCount) > Int64(configuration.segmentByteCount) { return true }
        if lastOffset - baseOffset > Int64(Int32.max) { return true }
        if mayHaveFullIndex {
            if openedOffsetIndex?.isFull == true || openedTimeIndex?.isFull == true { return true }
            mayHaveFullIndex = false
        }
        return age(at: timestamp, now: now) > configuration.effectiveSegmentMilliseconds - jitterMilliseconds
    }

    /// The segment's age in milliseconds: the time from its first batch's timestamp to `timestamp`. If either
    /// timestamp is missing, the time from the segment's creation to `now`.
    private func age(at timestamp: Timestamp, now: Timestamp) -> Int64 {
        if let firstTimestamp, firstTimestamp.rawValue >= 0, timestamp.rawValue >= 0 {
            return timestamp.rawValue.subtractingSaturated(firstTimestamp.rawValue)
        }
        return now.rawValue.subtractingSaturated(createdMilliseconds)
    }

    /// The segment's largest record timestamp. Read from the time index if it is not known yet.
    func largestTimestamp() throws(LogError) -> TimestampOffset? {
        if let knownLargestTimestamp { return knownLargestTimestamp }
        guard byteCount > 0 else { return nil }
        knownLargestTimestamp = try timeIndex().lastEntry
        return knownLargestTimestamp
    }

    // MARK: Sealing and truncating

    /// Ends appends to the segment: releases preallocated space, and completes, trims and syncs the indexes.
    /// The caller must sync the log file.
    /// - Parameter syncs: if given, takes the index files, and the caller must sync them and the directory.
    func seal(deferring syncs: FileSyncs? = nil) throws(IOError) {
        guard !isSealed else { return }
        try trim()
        try sealIndexes(deferring: syncs)
        isSealed = true
    }

    /// Adds the last time index entry, trims the indexes and makes them durable. If this fails because no
    /// file descriptor is available, nothing has changed and appends can continue.
    func sealIndexes(deferring syncs: FileSyncs? = nil) throws(IOError) {
        try resume()
        finishUpkeep()
        if syncs == nil { try transactionIndex.sync() }
        try openedOffsetIndex?.holdFile()
        do {
            try openedTimeIndex?.holdFile()
        } catch {
            openedOffsetIndex?.letGoOfFile()
            throw error
        }
        if let largest = knownLargestTimestamp, openedTimeIndex?.isSealed == false {
            mayHaveFullIndex = true
            try openedTimeIndex?.appendLast(largest)
        }
        extendDigests()
        health.revision += 1
        try openedOffsetIndex?.seal(deferring: syncs)
        try openedTimeIndex?.seal(deferring: syncs)
        sealTransactionIndex(deferring: syncs ?? FileSyncs())
        dropUnreadableIndexes()
    }

    func sealTransactionIndex(deferring syncs: FileSyncs) {
        invariant(unwrittenAborts.isEmpty, "\(filePath) is sealed without its last aborted transactions")
        transactionIndex.seal(deferring: syncs)
        // From now on the entries come from the file, which may be damaged or gone.
        health.verifiedIndexes &= ~LogFileKind.transactionIndex.indexBit
    }

    /// Drops indexes that could not be memory-mapped when sealed, so that the next read opens them again.
    private func dropUnreadableIndexes() {
        if openedOffsetIndex?.isReadable == false { openedOffsetIndex = nil }
        if openedTimeIndex?.isReadable == false { openedTimeIndex = nil }
    }

    /// Truncates the file after its last batch, which releases preallocated space.
    func trim() throws(IOError) {
        endUpkeepJob()
        let file = try self.file()
        guard try file.byteCount() != byteCount else { return }
        try RecordRemoval(.neverAcknowledged, from: place).cut(file, of: baseOffset, at: byteCount)
        allocatedByteCount = byteCount
    }

    /// Truncates the segment at `position`, where the batch with `offset` (or a later one) begins, and makes
    /// it active. The caller must cut and sync the file before the next append.
    func truncate(to offset: Offset, position: Int64, configuration: LogConfiguration) throws {
        invariant(offset >= baseOffset && position <= byteCount, "\(filePath) is cut outside its batches")
        if isSealed { try openForAppend(configuration: configuration) }
        try resume()
        finishUpkeep()
        unwrittenAborts = []
        try restartDigests()
        openedOffsetIndex?.truncate(removingFrom: offset)
        openedOffsetIndex?.truncate(removingFromPosition: position)
        openedTimeIndex?.truncate(removingFrom: offset)
        try transactionIndex.truncate(to: offset)
        health.faults.removeAll { $0.positions.lowerBound >= position }
        health.mayEndEarly = false
        extendDigests()
        uncheckedBytes.truncate(to: position)
        byteCount = position
        allocatedByteCount = position
        byteCountSinceIndexEntry = 0
        knownLargestTimestamp = openedTimeIndex?.lastEntry
        if position == 0 { firstTimestamp = nil }
    }

    /// Updates the segment's timestamps from a batch that is rescanned after a truncation.
    func noteTimestamp(of header: RecordBatchHeader, isFirst: Bool) {
        if isFirst { firstTimestamp = header.maxTimestamp }
        if header.maxTimestamp > (knownLargestTimestamp?.timestamp ?? .none) {
            knownLargestTimestamp = TimestampOffset(timestamp: header.maxTimestamp, offset: header.lastOffset)
        }
    }

    /// The time from which retention counts.
    func newestMilliseconds() throws -> Int64 {
        // The newest record may be among the damaged ones.
        if !health.faults.isEmpty, health.digests == nil { return createdMilliseconds }
        if let largest = try largestTimestamp(), largest.timestamp.rawValue >= 0 {
            return largest.timestamp.rawValue
        }
        return createdMilliseconds
    }

    /// The time from which `max.compaction.lag.ms` counts. Records may have no timestamps, or future ones.
    func oldestMilliseconds() throws -> Int64 {
        if firstTimestamp == nil { try loadFirstTimestamp() }
        guard let first = firstTimestamp?.rawValue, first > 0 else { return createdMilliseconds }
        return min(first, createdMilliseconds)
    }
}
