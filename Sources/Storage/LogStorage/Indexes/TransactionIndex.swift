internal import Base
public import RecordFormat
public import SystemIO

/// The transaction index of one segment. Owned by one thread. The file is opened on first use, and created
/// with the first entry. AbortedTransaction.swift has its format.
///
/// An index open for appending also keeps its entries in memory; a sealed one is memory-mapped. Appended
/// entries are in the page cache until `sync` or `seal` makes them durable. Calls must not overlap.
public final class TransactionIndex {
    enum Field {
        static let version = 0
        static let producerID = version + 2
        static let firstOffset = producerID + 8
        static let lastOffset = firstOffset + 8
        static let lastStableOffset = lastOffset + 8
        static let end = lastStableOffset + 8
    }

    /// The size of an entry in bytes: 34.
    public static let entryByteCount = Field.end
    static let currentVersion: Int16 = 0
    /// The largest index file, more than a 2 GiB segment can need: an aborted transaction takes at least 150
    /// bytes of log, for a batch and a marker.
    static let maximumByteCount = 1 << 29
    /// How much of a file is read at once.
    private static let readByteCount = entryByteCount * 1024

    private enum State {
        /// The file has not been opened yet, and may not exist.
        case unopened
        /// The index has no file, so it has no entries.
        case absent
        case appending(Appending)
        case sealed(MappedIndex)
    }

    /// The state of an index that is open for appending: its file and a copy of all entries.
    private struct Appending {
        let file: any File
        /// The file's size when it was opened, used to validate the index.
        let openedByteCount: Int64
        /// The first entry with an unknown version (not 0), for `damage` to report.
        var strangeVersion: (index: Int, version: Int16)?
        var entries: [AbortedTransaction] = []
        /// Scratch space in which an entry is encoded for its digest.
        var buffer = IOBuffer(byteCount: entryByteCount)
    }

    private var place: FilePlace
    public var path: String { place.path }
    public let baseOffset: Offset
    public private(set) var isSealed: Bool
    private let fileSystem: any FileSystem
    private var state: State
    /// Held while the file of a log's index is open or mapped.
    private(set) var claim: FileClaim?
    /// Whether the file was created and its directory has not been synced since.
    private var directoryNeedsSync = false
    /// The number of changes to the index so far. Starts at 1, so that the first `sync` is not skipped: a
    /// killed process may have left unsynced entries in the file.
    private var changeCount = 1
    private var syncedChangeCount = 0

    private init(
        _ place: FilePlace, _ baseOffset: Offset, isSealed: Bool, _ state: State,
        _ fileSystem: any FileSystem
    ) {
        self.place = place
        self.baseOffset = baseOffset
        self.isSealed = isSealed
        self.state = state
        self.fileSystem = fileSystem
    }

    /// Creates an empty index for appending. Removes any existing file; a new one comes with the first entry.
    public static func create(
        at path: String, baseOffset: Offset, _ fileSystem: any FileSystem
    ) throws(IOError) -> TransactionIndex {
        try create(at: .fixed(path), baseOffset: baseOffset, fileSystem)
    }

    static func create(
        at place: FilePlace, baseOffset: Offset, _ fileSystem: any FileSystem
    ) throws(IOError) -> TransactionIndex {
        try SegmentSwap.removeIfPresent(place.path, fileSystem)
        return empty(at: place, baseOffset: baseOffset, fileSystem)
    }

    /// An index for appending that is known to have no file.
    static func empty(
        at place: FilePlace, baseOffset: Offset, _ fileSystem: any FileSystem
    ) -> TransactionIndex {
        TransactionIndex(place, baseOffset, isSealed: false, .absent, fileSystem)
    }

    /// Opens a previously sealed index for appending. The file is opened on first use.
    public static func openForAppend(
        at path: String, baseOffset: Offset, _ fileSystem: any FileSystem
    ) -> TransactionIndex {
        openForAppend(at: .fixed(path), baseOffset: baseOffset, fileSystem)
    }

    static func openForAppend(
        at place: FilePlace, baseOffset: Offset, _ fileSystem: any FileSystem
    ) -> TransactionIndex {
        TransactionIndex(place, baseOffset, isSealed: false, .unopened, fileSystem)
    }

    /// Opens a sealed index for reading. The file is opened on first use; a missing file is an empty index.
    public static func openSealed(
        at path: String, baseOffset: Offset, _ fileSystem: any FileSystem
    ) -> TransactionIndex {
        openSealed(at: .fixed(path), baseOffset: baseOffset, fileSystem)
    }

    static func openSealed(
        at place: FilePlace, baseOffset: Offset, _ fileSystem: any FileSystem
    ) -> TransactionIndex {
        TransactionIndex(place, baseOffset, isSealed: true, .unopened, fileSystem)
    }

    /// Updates the stored path after a rename. Needed because the file is opened on first use.
    func wasRenamed(to path: String) { wasRenamed(to: .fixed(path)) }

    func wasRenamed(to place: FilePlace) { self.place = place }

    /// A second object for the same file, with which the index changes threads.
    func copy(at place: FilePlace) -> TransactionIndex {
        let copy = TransactionIndex(place, baseOffset, isSealed: isSealed, state, fileSystem)
        if case .appending(var open) = state {
            open.buffer = IOBuffer(byteCount: Self.entryByteCount)
            copy.state = .appending(open)
        }
        (copy.changeCount, copy.syncedChangeCount) = (changeCount, syncedChangeCount)
        copy.directoryNeedsSync = directoryNeedsSync
        if claim != nil { copy.noteOpened() }
        return copy
    }

    /// Whether the file was opened, or found to be missing.
    var isLoaded: Bool { if case .unopened = state { false } else { true } }

    /// Opens the index file on first use.
    private func load() throws(IOError) {
        guard case .unopened = state else { return }
        do throws(IOError) {
            if isSealed {
                state = .sealed(
                    try MappedIndex.openSealed(at: place, entryByteCount: Self.entryByteCount, fileSystem))
            } else {
                state = .appending(try Self.readAll(try fileSystem.open(path, .readWrite)))
            }
            if try entryCount() > 0 || !isSealed { noteOpened() }
        } catch {
            guard error.errno == .noSuchFile else { throw error }
            state = .absent
        }
    }

    private func noteOpened() {
        if case .log(let log, _, _) = place { claim = FileClaim(log, baseOffset) }
    }

    /// Closes the file of an index that takes appends, until its next use. Its entries must be durable.
    func close() {
        if case .appending = state { (state, claim) = (.unopened, nil) }
    }

    /// Reads all entries of an index file. A partial entry at the end is ignored.
    private static func readAll(_ file: any File) throws(IOError) -> Appending {
        let byteCount = try file.byteCount()
        guard byteCount <= Int64(maximumByteCount) else { throw IOError(.read, file.path, .fileTooLarge) }
        var result = Appending(file: file, openedByteCount: byteCount)
        result.entries.reserveCapacity(Int(byteCount) / entryByteCount)
        let buffer = IOBuffer(byteCount: min(readByteCount, max(Int(byteCount), 1)))
        var position: Int64 = 0
        while position + Int64(entryByteCount) <= byteCount {
            let count = try file.read(into: buffer, 0..<buffer.byteCount, at: position)
            let bytes = buffer.bytes(0..<count)
            var start = 0
            while start + entryByteCount <= count {
                let version = version(bytes, start)
                if version != currentVersion, result.strangeVersion == nil {
                    result.strangeVersion = (result.entries.count, version)
                }
                result.entries.append(entry(bytes, start))
                start += entryByteCount
            }
            if start == 0 { break }
            position += Int64(start)
        }
        return result
    }

    /// Whether the file was opened, and all its entries are in memory.
    var isCached: Bool {
        switch state {
        case .unopened: false
        case .absent, .appending: true
        case .sealed(let core): core.isCached
        }
    }

    /// Number of entries.
    public func entryCount() throws(IOError) -> Int {
        try load()
        switch state {
        case .unopened, .absent: return 0
        case .appending(let open): return open.entries.count
        case .sealed(let core): return core.entryCount
        }
    }

    /// The entry with the largest last offset; nil when there is none.
    public func lastEntry() throws(IOError) -> AbortedTransaction? {
        let count = try entryCount()
        return count == 0 ? nil : entry(count - 1)
    }

    /// The entry at `index`. The caller must have loaded the file by calling `entryCount`.
    private func entry(_ index: Int) -> AbortedTransaction {
        switch state {
        case .unopened, .absent: invariantFailed("entry \(index) of the empty index \(path)")
        case .appending(let open): return open.entries[index]
        case .sealed(let core): return Self.entry(core.mapping.bytes, index * Self.entryByteCount)
        }
    }

    static func entry(_ bytes: borrowing RawSpan, _ start: Int) -> AbortedTransaction {
        AbortedTransaction(
            producerID: ProducerID(number(bytes, start + Field.producerID)),
            firstOffset: Offset(number(bytes, start + Field.firstOffset)),
            lastOffset: Offset(number(bytes, start + Field.lastOffset)),
            lastStableOffset: Offset(number(bytes, start + Field.lastStableOffset)))
    }

    private static func version(_ bytes: borrowing RawSpan, _ start: Int) -> Int16 {
        Int16(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: start + Field.version, as: Int16.self))
    }

    @inline(__always)
    private static func number(_ bytes: borrowing RawSpan, _ position: Int) -> Int64 {
        Int64(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: position, as: Int64.self))
    }

    /// The number of entries whose last offset is below `offset`. The caller must have loaded the file by
    /// calling `entryCount`.
    private func countBelow(_ offset: Offset, of entryCount: Int) -> Int {
        var low = 0
        var high = entryCount
        while low < high {
            let middle = (low + high) / 2
            if entry(middle).lastOffset < offset { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Appends an entry, creating the file if needed. On return the entry is in the page cache.
    ///
    /// After an error, such as `noSpace`, nothing has changed. The caller must not skip the entry, or
    /// consumers would see aborted records. Throws `invalidArgument` if its last offset is not above the
    /// previous entry's.
    public func append(_ transaction: AbortedTransaction) throws(IOError) {
        let write = try prepareWrite(of: [transaction])
        defer { adopt(write) }
        try write.perform()
    }

    /// Prepares an append for another thread. The index may only be read until `adopt`.
    func prepareWrite(of transactions: [AbortedTransaction]) throws(IOError) -> TransactionIndexWrite {
        invariant(!isSealed, "append to the sealed index \(path)")
        let count = try entryCount()
        if count > 0, let first = transactions.first, first.lastOffset <= entry(count - 1).lastOffset {
            throw IOError(.write, path, .invalidArgument)
        }
        guard (count + transactions.count) * Self.entryByteCount <= Self.maximumByteCount else {
            throw IOError(.write, path, .fileTooLarge)
        }
        let file: (any File)? = if case .appending(let open) = state { open.file } else { nil }
        return TransactionIndexWrite(
            transactions, at: Int64(count * Self.entryByteCount), of: file, path: path, fileSystem)
    }

    /// Takes over the file that `write` has created, and its entries if it has succeeded.
    func adopt(_ write: TransactionIndexWrite) {
        if case .absent = state, let file = write.file {
            state = .appending(Appending(file: file, openedByteCount: 0))
            directoryNeedsSync = true
            noteOpened()
        }
        guard write.hasSucceeded else { return }
        guard case .appending(var open) = state else { invariantFailed("\(path) is not open for appending") }
        // Clear `state` first, so that `open` holds the only reference to the array and appending does not
        // copy it.
        state = .absent
        open.entries += write.entries
        state = .appending(open)
        changeCount += 1
    }

    static func store(_ transaction: AbortedTransaction, _ buffer: IOBuffer, at start: Int = 0) {
        var bytes = buffer.mutableBytes(start..<start + entryByteCount)
        bytes.storeBytes(of: currentVersion.bigEndian, toByteOffset: Field.version, as: Int16.self)
        store(transaction.producerID.rawValue, &bytes, Field.producerID)
        store(transaction.firstOffset.rawValue, &bytes, Field.firstOffset)
        store(transaction.lastOffset.rawValue, &bytes, Field.lastOffset)
        store(transaction.lastStableOffset.rawValue, &bytes, Field.lastStableOffset)
    }

    private static func store(_ value: Int64, _ bytes: inout MutableRawSpan, _ position: Int) {
        bytes.storeBytes(of: value.bigEndian, toByteOffset: position, as: Int64.self)
    }

    /// Adds to `found` the aborted transactions that have records or their marker in `fetchOffset ..<
    /// upperBound`.
    /// - Returns: true when no later segment can have more of them: the search is complete.
    public func collect(
        from fetchOffset: Offset, upTo upperBound: Offset, into found: inout [AbortedTransaction]
    ) throws(IOError) -> Bool {
        let count = try entryCount()
        for index in countBelow(fetchOffset, of: count)..<count {
            let entry = entry(index)
            if entry.lastOffset >= fetchOffset && entry.firstOffset < upperBound { found.append(entry) }
            if entry.lastStableOffset >= upperBound { return true }
        }
        return false
    }

    /// All entries, oldest first, copied.
    public func entries() throws(IOError) -> [AbortedTransaction] {
        (0..<(try entryCount())).map { entry($0) }
    }

    /// Calls `body` with every entry, oldest first.
    public func forEach(_ body: (AbortedTransaction) -> Void) throws(IOError) {
        for index in 0..<(try entryCount()) { body(entry(index)) }
    }

    /// Removes the entries with a last offset at or above `offset`. Traps when a sealed index has such
    /// entries.
    public func truncate(to offset: Offset) throws(IOError) { try dropEntries(from: offset)?.erase() }

    /// Keeps the first `kept` entries. Traps when a sealed index has more.
    func keepFirst(_ kept: Int) throws(IOError) { try dropEntries(after: kept)?.erase() }

    /// Entries that the index has dropped, and that its file still has.
    struct StaleEntries {
        fileprivate let file: any File
        fileprivate let position: Int64

        func erase() throws(IOError) { try file.truncate(to: position) }
    }

    /// Like `truncate`, but changes no file.
    /// - Returns: the entries that must be erased before the next append or sync.
    func dropEntries(from offset: Offset) throws(IOError) -> StaleEntries? {
        try dropEntries(after: countBelow(offset, of: try entryCount()))
    }

    private func dropEntries(after kept: Int) throws(IOError) -> StaleEntries? {
        let count = try entryCount()
        guard kept < count else { return nil }
        guard case .appending(var open) = state else {
            invariantFailed("truncation of the sealed index \(path); open it for appending")
        }
        open.entries.removeLast(count - kept)
        state = .appending(open)
        changeCount += 1
        return StaleEntries(file: open.file, position: Int64(kept * Self.entryByteCount))
    }

    /// Makes the entries and the file's directory entry durable.
    public func sync() throws(IOError) {
        guard let unsynced else { return }
        try unsynced.sync()
        noteSynced(unsynced)
    }

    /// A handle to the unsynced entries of the index, with which another thread can sync them.
    struct Unsynced: Sendable {
        fileprivate let file: any File
        fileprivate let changeCount: Int
        /// The directory of a new file. If a crash lost the file, its absence would mean that no transaction
        /// was aborted.
        fileprivate let directory: (path: String, fileSystem: any FileSystem)?

        func sync() throws(IOError) {
            try file.sync(.data)
            if let directory { try directory.fileSystem.syncDirectory(directory.path) }
        }

        func add(to syncs: FileSyncs) throws(IOError) {
            syncs.add(file)
            if let directory { syncs.add(directory: try directory.fileSystem.openDirectory(directory.path)) }
        }
    }

    /// A handle for syncing the entries on another thread; nil if all entries are synced.
    var unsynced: Unsynced? {
        guard case .appending(let open) = state, syncedChangeCount < changeCount || directoryNeedsSync else {
            return nil
        }
        let directory = directoryNeedsSync ? (LogLayout.parent(of: path), fileSystem) : nil
        return Unsynced(file: open.file, changeCount: changeCount, directory: directory)
    }

    /// Records that the entries in `synced` are durable. Later changes still count as unsynced.
    func noteSynced(_ synced: Unsynced) {
        syncedChangeCount = max(syncedChangeCount, synced.changeCount)
        if synced.directory != nil { directoryNeedsSync = false }
    }

    /// Syncs and closes the file; the index is then read-only. An index without entries gets no file.
    public func seal() throws(IOError) {
        if !isSealed { try sync() }
        seal(deferring: FileSyncs())
    }

    /// - Parameter syncs: takes the file instead of its sync, and must include the directory.
    func seal(deferring syncs: FileSyncs) {
        guard !isSealed else { return }
        if let unsynced { syncs.add(unsynced.file) }
        isSealed = true
        close()
    }

    /// Validates every entry of the file. Returns a description of the defect; nil if valid or missing.
    /// - Parameter nextOffset: the offset after the segment's last one, where that is known.
    public func damage(nextOffset: Offset? = nil) throws(IOError) -> String? {
        let count = try entryCount()
        let openedByteCount: Int64
        switch state {
        case .unopened, .absent: return nil
        case .appending(let open):
            openedByteCount = open.openedByteCount
            if let (index, version) = open.strangeVersion {
                return "entry \(index) has version \(version), not 0"
            }
        case .sealed(let core):
            openedByteCount = core.openedByteCount
            for index in 0..<count {
                let version = Self.version(core.mapping.bytes, index * Self.entryByteCount)
                if version != Self.currentVersion { return "entry \(index) has version \(version), not 0" }
            }
        }
        guard openedByteCount % Int64(Self.entryByteCount) == 0 else {
            return "its size, \(openedByteCount) bytes, is not a multiple of \(Self.entryByteCount)"
        }
        var previous: AbortedTransaction?
        for index in 0..<count {
            let entry = entry(index)
            guard entry.firstOffset <= entry.lastOffset, entry.firstOffset >= .zero else {
                return "entry \(index) goes from offset \(entry.firstOffset) to \(entry.lastOffset)"
            }
            guard entry.lastOffset >= baseOffset else {
                return "entry \(index) ends at \(entry.lastOffset), below the base offset \(baseOffset)"
            }
            if let nextOffset, entry.lastOffset >= nextOffset {
                return "entry \(index) ends at \(entry.lastOffset), but the segment ends before \(nextOffset)"
            }
            if let previous, entry.lastOffset <= previous.lastOffset {
                return "entry \(index) ends at \(entry.lastOffset), not after \(previous.lastOffset)"
            }
            previous = entry
        }
        return nil
    }
}

extension TransactionIndex: DigestibleIndex {
    /// An index that was not opened yet has nothing to add.
    func extending(_ digest: IndexDigest, upTo limit: Int) -> IndexDigest {
        switch state {
        case .unopened, .absent: return digest
        case .sealed(let core): return core.extending(digest, upTo: limit)
        case .appending(let open):
            var extended = digest
            let entries = open.entries.prefix(limit / Self.entryByteCount)
            for entry in entries.dropFirst(digest.byteCount / Self.entryByteCount) {
                Self.store(entry, open.buffer)
                extended.append(open.buffer.bytes)
            }
            return extended
        }
    }
}
