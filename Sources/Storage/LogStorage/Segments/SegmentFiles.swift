internal import Base
internal import RecordFormat
internal import SystemIO

/// The descriptors and mappings of one segment. They are opened on demand and closed by the `FileCache`, so
/// that a log with thousands of segments opens quickly. A `LogSlice` keeps the file open for itself.
///
/// The object belongs to the thread that owns `place`. Another thread gets a `copy`.
final class SegmentFiles {
    let baseOffset: Offset
    let place: LogPlace
    private(set) var state: SegmentState
    var openedFile: (any File)? { didSet { if openedFile != nil { noteOpened() } } }
    /// A suspended segment keeps these objects, because the sizes of their files do not show the numbers of
    /// entries.
    var indexes: SegmentIndexes? { didSet { if indexes != nil { noteOpened() } } }
    var openedTransactions: TransactionIndex?
    /// Whether the offset index is being rebuilt and still has its temporary name.
    private(set) var hasProvisionalIndex = false
    /// A bit for each index that has matched its digest since it was last read from the disk.
    var verifiedIndexes: UInt8 = 0
    /// Held while the file or the sparse indexes are open.
    private(set) var claim: FileClaim?
    /// Whether the segment was read since the `FileCache` last passed it.
    var wasUsed = false
    /// Whether the segment was read since the last call of `LogFiles.releaseUnused`.
    var wasRead = false
    /// Whether a reader still held the file when it was closed here, and so may still be reading.
    private(set) var mayBeHeld = false

    init(_ place: LogPlace, _ baseOffset: Offset, _ state: SegmentState) {
        (self.place, self.baseOffset, self.state) = (place, baseOffset, state)
    }

    /// Creates the empty files of a new active segment, and syncs nothing.
    static func create(_ place: LogPlace, _ baseOffset: Offset, _ configuration: LogConfiguration)
        throws(IOError) -> SegmentFiles
    {
        let file = try place.fileSystem.open(place.filePath(.log, baseOffset), .createOrOpen)
        try RecordRemoval(.leftover, from: place).cutUnused(file, of: baseOffset)
        return try create(around: file, place, baseOffset, configuration)
    }

    /// Like `create`, but reuses the zeroed file of a deleted segment if a suitable one is available.
    /// - Returns: also the size of that file, which the log must know to trim it.
    static func recycleOrCreate(_ place: LogPlace, _ baseOffset: Offset, _ configuration: LogConfiguration)
        throws(IOError) -> (files: SegmentFiles, allocatedByteCount: Int64)
    {
        let path = place.filePath(.log, baseOffset)
        guard place.directory.recycledFiles.give(to: path, segmentByteCount: configuration.segmentByteCount)
        else { return (try create(place, baseOffset, configuration), 0) }
        let file = try place.fileSystem.open(path, .readWrite)
        let byteCount = try file.byteCount()
        return (try create(around: file, place, baseOffset, configuration), byteCount)
    }

    private static func create(
        around file: any File, _ place: LogPlace, _ baseOffset: Offset, _ configuration: LogConfiguration
    ) throws(IOError) -> SegmentFiles {
        let files = SegmentFiles(place, baseOffset, .active)
        files.openedFile = file
        try files.createIndexes(configuration)
        try files.createTransactionIndex()
        return files
    }

    /// A second object for the same files, for the thread that owns `place`.
    func copy(in place: LogPlace) -> SegmentFiles {
        invariant(!hasProvisionalIndex, "\(path) changes threads while its indexes are rebuilt")
        let copy = SegmentFiles(place, baseOffset, state)
        copy.openedFile = openedFile
        copy.indexes = indexes?.copy(in: place)
        if claim == nil { copy.claim = nil }
        copy.openedTransactions = openedTransactions?.copy(at: .log(place, .transactionIndex, baseOffset))
        (copy.wasUsed, copy.mayBeHeld) = (wasUsed, mayBeHeld)
        return copy
    }

    /// Takes the place of `replaced`, whose readers may still hold the same file.
    func succeed(_ replaced: SegmentFiles) {
        replaced.release()
        mayBeHeld = mayBeHeld || replaced.mayBeHeld
    }

    func handle(_ event: SegmentState.Event) {
        guard let next = state.next(after: event) else { invariantFailed("\(path) is \(state) at \(event)") }
        state = next
    }

    // MARK: Opening

    var path: String { place.filePath(.log, baseOffset) }

    private var offsetIndexPlace: FilePlace {
        hasProvisionalIndex ? .provisional(place, baseOffset) : .log(place, .offsetIndex, baseOffset)
    }

    private func noteOpened() { if claim == nil { claim = FileClaim(place, baseOffset) } }

    func file() throws(IOError) -> any File {
        if let openedFile { return openedFile }
        invariant(state != .planned, "\(path) is opened before it is created")
        let file = try place.fileSystem.open(path, state.isSealed ? .read : .readWrite)
        openedFile = file
        return file
    }

    var transactions: TransactionIndex {
        if let openedTransactions { return openedTransactions }
        let file = FilePlace.log(place, .transactionIndex, baseOffset)
        let index: TransactionIndex =
            switch state {
            case .planned: .empty(at: file, baseOffset: baseOffset, place.fileSystem)
            case .active, .suspended: .openForAppend(at: file, baseOffset: baseOffset, place.fileSystem)
            case .sealed, .renaming: .openSealed(at: file, baseOffset: baseOffset, place.fileSystem)
            }
        openedTransactions = index
        return index
    }

    /// Opens the sparse indexes of a sealed segment, if they pass a quick validation.
    /// - Returns: why they have to be rebuilt instead.
    func openSealedIndexes(logByteCount: Int64) throws(IOError) -> String? {
        do throws(IOError) {
            let found = SegmentIndexes(
                offsets: try .openSealed(at: offsetIndexPlace.path, baseOffset: baseOffset, place.fileSystem),
                times: try .openSealed(
                    at: place.filePath(.timeIndex, baseOffset), baseOffset: baseOffset, place.fileSystem))
            let defect = found.offsets.damage(logByteCount: logByteCount) ?? found.times.damage()
            if defect == nil { indexes = found }
            return defect
        } catch  where error.errno == .noSuchFile {
            return "it is missing"
        }
    }

    /// Maps the indexes again after `suspend`.
    @inline(__always)
    func resume() throws(IOError) { if state == .suspended { try mapIndexes() } }

    private func mapIndexes() throws(IOError) {
        noteOpened()
        try indexes?.offsets.mapAgain()
        try indexes?.times.mapAgain()
        handle(.resumed)
    }

    // MARK: New indexes

    /// Creates an empty offset index and time index.
    ///
    /// - Parameter isProvisional: gives the offset index a temporary name until `publishIndexes` is called. A
    ///   crash in between then leaves no offset index, and the indexes are rebuilt again. Under its final
    ///   name, a partly filled index would be mistaken for a complete one.
    func createIndexes(_ configuration: LogConfiguration, isProvisional: Bool = false) throws(IOError) {
        indexes = nil
        if isProvisional {
            let names = try place.openDirectory()
            try SegmentSwap.removeIfPresent(place.filePath(.offsetIndex, baseOffset), place.fileSystem)
            try names.sync()
        }
        hasProvisionalIndex = isProvisional
        let limit = configuration.segmentIndexByteCount
        indexes = SegmentIndexes(
            offsets: try .create(
                at: offsetIndexPlace, baseOffset: baseOffset, maximumByteCount: limit, place.fileSystem),
            times: try .create(
                at: .log(place, .timeIndex, baseOffset), baseOffset: baseOffset, maximumByteCount: limit,
                place.fileSystem))
    }

    func createTransactionIndex() throws(IOError) {
        openedTransactions = try .create(
            at: .log(place, .transactionIndex, baseOffset), baseOffset: baseOffset, place.fileSystem)
    }

    /// Drops partly built indexes, because they would be mistaken for complete ones.
    func discardIndexes() { (hasProvisionalIndex, indexes) = (false, nil) }

    /// Syncs the contents of the index files, but not their directory entries.
    func syncIndexes() throws(IOError) {
        guard !state.isSealed else { return }
        try transactions.sync()
        try indexes?.times.sync()
        try indexes?.offsets.sync()
    }

    /// Syncs the indexes. If the offset index was rebuilt under a temporary name, gives it its final name.
    /// The caller must sync the directory.
    func publishIndexes() throws(IOError) {
        try syncIndexes()
        guard hasProvisionalIndex else { return }
        try place.fileSystem.rename(
            FilePlace.provisional(place, baseOffset).path, to: place.filePath(.offsetIndex, baseOffset))
        indexes?.offsets.wasRenamed(to: .log(place, .offsetIndex, baseOffset))
        hasProvisionalIndex = false
    }

    /// Ends appends, after the sparse indexes were sealed.
    /// - Parameter syncs: takes the file of the transaction index.
    func noteSealed(deferring syncs: FileSyncs) {
        transactions.seal(deferring: syncs)
        // From now on the entries come from the file, which may be damaged or gone.
        verifiedIndexes &= ~LogFileKind.transactionIndex.indexBit
        // The next read opens them again.
        if indexes?.isReadable == false { indexes = nil }
        handle(.sealed)
    }

    // MARK: Closing

    /// The units of the `FileBudget` that the segment holds.
    var claimCount: Int { (claim == nil ? 0 : 1) + (openedTransactions?.claim == nil ? 0 : 1) }

    /// Whether a `LogSlice` or a sync holds the file too, so that closing it would free no descriptor.
    func isShared() -> Bool {
        guard openedFile != nil else { return false }
        // Move the reference into one optional variable. `guard var` would add a second reference, and the
        // uniqueness check would always fail.
        var file: AnyObject? = openedFile
        openedFile = nil
        defer { openedFile = file as? any File }
        return !isKnownUniquelyReferenced(&file)
    }

    /// Closes the files of a segment that takes no appends.
    func release() {
        closeFile()
        (indexes, openedTransactions) = (nil, nil)
        handle(.released)
    }

    /// Closes the files of the active segment, which must be durable.
    func suspend() {
        indexes?.offsets.unmap()
        indexes?.times.unmap()
        openedTransactions?.close()
        closeFile()
        handle(.suspended)
    }

    private func closeFile() {
        if isShared() { mayBeHeld = true }
        (openedFile, claim, verifiedIndexes) = (nil, nil, 0)
    }
}
