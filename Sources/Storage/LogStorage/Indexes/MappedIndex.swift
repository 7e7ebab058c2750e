// The storage shared by the offset index and the time index: a memory-mapped file of sorted, fixed-size
// entries.
//
// While entries are appended, the file is preallocated with zeros, because a store into a hole of a sparse
// file traps when the disk is full. `seal` trims the file to its entries; only then does its length give the
// entry count. Kafka does the same with one block of 10 MiB.
//
// No descriptor stays open, because a broker has two such files for each partition. The file is reopened to
// grow it and to seal it, and syncs go through the mapping.
//
// Nothing is synced before `sync` or `seal`, and a crash may keep any subset of the entries. There is no
// checksum: an index that was not sealed or fails validation is rebuilt from its log.

internal import Base
internal import SystemIO

/// A memory-mapped index file of fixed-size entries. The caller interprets the bytes of an entry.
struct MappedIndex {
    /// The initial size of a growing index: one block of most file systems. The size then doubles.
    static let firstBlockByteCount = 4096
    /// The most that an index grows at once, so that many half-full indexes do not hoard the disk.
    static let maximumGrowthByteCount = 1 << 20
    /// The size of the "warm" section at the end of the index, as in Kafka. A lookup of a recent entry
    /// searches only this section, so that it does not load older pages from disk.
    static let warmByteCount = 8192

    private var place: FilePlace
    private let fileSystem: any FileSystem
    let entryByteCount: Int
    /// The index is full at this number of entries and rejects further ones.
    let maximumEntryCount: Int
    /// The file's size when it was opened, used to validate the index.
    let openedByteCount: Int64
    private(set) var entryCount: Int
    /// The I/O error, other than a lack of space, that kept the index from growing or being trimmed. The next
    /// `sync` or `seal` throws it.
    private(set) var failure: IOError?
    /// The error of the last failed attempt to grow, which may be temporary, such as a full disk.
    private(set) var refusal: IOError?

    /// Entries that the mapping has room for.
    private var mappedEntryCount = 0
    private var region: MappedRegion?
    private(set) var isSealed: Bool
    /// The number of changes so far; `syncedChangeCount` says how many of them are durable.
    private var changeCount: Int
    private var syncedChangeCount = 0
    /// The index file, open only from `holdFile` until `seal` or `letGoOfFile`.
    private var heldFile: (any File)?

    /// The file's current path, which changes when the log's directory is renamed.
    var path: String { place.path }
    var byteCount: Int { entryCount * entryByteCount }
    var isFull: Bool { entryCount >= maximumEntryCount }

    private init(
        at place: FilePlace, entryByteCount: Int, maximumByteCount: Int, openedByteCount: Int64,
        isSealed: Bool, _ fileSystem: any FileSystem
    ) {
        self.place = place
        self.fileSystem = fileSystem
        self.entryByteCount = entryByteCount
        maximumEntryCount = maximumByteCount / entryByteCount
        self.openedByteCount = openedByteCount
        entryCount = 0
        self.isSealed = isSealed
        // Existing content counts as unsynced, because a killed process may have written it.
        changeCount = openedByteCount > 0 && !isSealed ? 1 : 0
    }

    /// Creates an empty index. Removes an old file instead of truncating it, so its mappings stay valid.
    static func create(
        at place: FilePlace, entryByteCount: Int, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> MappedIndex {
        let path = place.path
        try SegmentSwap.removeIfPresent(path, fileSystem)
        _ = try fileSystem.open(path, .createNew)
        return MappedIndex(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount,
            openedByteCount: 0, isSealed: false, fileSystem)
    }

    /// Opens a trimmed index file for appending. A partial entry at the end is ignored.
    static func openForAppend(
        at place: FilePlace, entryByteCount: Int, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> MappedIndex {
        let file = try fileSystem.open(place.path, .readWrite)
        let byteCount = try file.byteCount()
        var index = MappedIndex(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount,
            openedByteCount: byteCount, isSealed: false, fileSystem)
        try index.mapEntries(of: file, byteCount, .readWrite)
        return index
    }

    /// Opens a trimmed index file read-only and maps all of it.
    static func openSealed(
        at place: FilePlace, entryByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> MappedIndex {
        let file = try fileSystem.open(place.path, .read)
        let byteCount = try file.byteCount()
        var index = MappedIndex(
            at: place, entryByteCount: entryByteCount, maximumByteCount: 0, openedByteCount: byteCount,
            isSealed: true, fileSystem)
        try index.mapEntries(of: file, byteCount, .read)
        return index
    }

    /// Updates the stored path after the caller has renamed the file.
    mutating func wasRenamed(to place: FilePlace) { self.place = place }

    /// Opens the file and keeps it open until `seal` or `letGoOfFile`. Call this before sealing, so that
    /// sealing cannot fail halfway because file descriptors have run out. Nothing has changed if this throws.
    mutating func holdFile() throws(IOError) {
        if heldFile == nil, !isSealed { heldFile = try fileToChange() }
    }

    /// Whether `count` more entries can be stored without a call of the file system.
    func hasRoom(for count: Int) -> Bool {
        region != nil && min(entryCount + count, maximumEntryCount) <= mappedEntryCount
    }

    mutating func letGoOfFile() { heldFile = nil }

    func fileToChange() throws(IOError) -> any File {
        if let heldFile { return heldFile }
        do {
            // An open that may create the file waits for a frozen file system, even if the file exists.
            return try fileSystem.open(path, .readWrite)
        } catch  where error.errno == .noSuchFile {
            // A lost index is no reason to take the disk offline: its digest shows that it must be rebuilt.
            return try fileSystem.open(path, .createOrOpen)
        }
    }

    private mutating func mapEntries(
        of file: any File, _ fileByteCount: Int64, _ access: MapAccess
    ) throws(IOError) {
        entryCount = Int(fileByteCount) / entryByteCount
        mappedEntryCount = entryCount
        region = entryCount == 0 ? nil : try file.map(byteCount: byteCount, access)
    }

    /// Gives up the mapping of an index that takes appends. Its entries must be durable.
    mutating func unmap() { (region, syncedChangeCount) = (nil, changeCount) }

    /// Undoes `unmap`. Entries that the file has lost meanwhile read as zeros, which its digest reveals.
    mutating func mapAgain() throws(IOError) {
        guard region == nil, mappedEntryCount > 0 else { return }
        let (file, wanted) = (try fileToChange(), mappedEntryCount * entryByteCount)
        let found = try file.byteCount()
        if found < wanted { try file.allocateOrWrite(found..<Int64(wanted)) }
        region = try file.map(byteCount: wanted, .readWrite)
    }

    /// The memory mapping of the index file. Traps if nothing is mapped. Callers read the bytes from this
    /// object: reading them through the struct would copy the struct, which is slow.
    @inline(__always)
    var mapping: MappedRegion {
        guard let region else { invariantFailed("bytes of the empty index \(path)") }
        return region
    }

    /// Whether all entries are in the page cache.
    var isCached: Bool { region?.isCached(byteCount: byteCount) ?? true }

    /// Binary search for the last entry that satisfies `isAtMost`, which must hold for a prefix; nil if none.
    /// - Parameters:
    ///   - stride: the entry size, passed again so that the compiler sees a constant.
    ///   - isAtMost: gets the mapped bytes and the position of an entry in them.
    @inline(__always)
    func floorIndex(stride: Int, _ isAtMost: (borrowing RawSpan, Int) -> Bool) -> Int? {
        guard entryCount > 0 else { return nil }
        let mapping = self.mapping
        let bytes = mapping.bytes
        var low = 0
        var count = entryCount
        let warmEntryCount = Self.warmByteCount / stride
        if count > warmEntryCount {
            let firstWarm = count - warmEntryCount
            if isAtMost(bytes, firstWarm &* stride) {
                low = firstWarm
                count = warmEntryCount
            } else {
                count = firstWarm
            }
        }
        // The result, if there is one, lies in `low ..< low + count`. The unchecked arithmetic cannot
        // overflow, because all indexes stay below `entryCount`.
        while count > 1 {
            let half = count / 2
            let middle = low &+ half
            low = isAtMost(bytes, middle &* stride) ? middle : low
            count &-= half
        }
        return isAtMost(bytes, low &* stride) ? low : nil
    }

    /// Makes room for one more entry.
    /// - Parameters:
    ///   - spare: the number of further entries that must still fit after this one.
    ///   - force: allows the entry to exceed `maximumEntryCount`.
    /// - Returns: the entry's byte position; nil if the index is full or has failed, or the disk is full.
    @inline(__always)
    mutating func reserveEntry(keeping spare: Int = 0, force: Bool = false) -> Int? {
        guard entryCount + spare < maximumEntryCount || force else { return nil }
        if entryCount + spare >= mappedEntryCount && !grow() { return nil }
        return entryCount * entryByteCount
    }

    /// Adds an entry at the position that `reserveEntry` returned; `store` writes its bytes. A closure is
    /// used because returning the mutable bytes would copy this struct, which is slow.
    @inline(__always)
    mutating func append(at start: Int, _ store: (inout MutableRawSpan, Int) -> Void) {
        guard let region, !isSealed else { invariantFailed("append to the sealed or empty index \(path)") }
        var bytes = region.mutableBytes
        store(&bytes, start)
        entryCount += 1
        changeCount += 1
    }

    /// Allocates the next block and remaps the whole file. Returns false, with nothing changed, on failure.
    private mutating func grow() -> Bool {
        invariant(!isSealed, "append to the sealed index \(path)")
        guard failure == nil else { return false }
        let used = region?.byteCount ?? 0
        let step = min(max(used, Self.firstBlockByteCount), Self.maximumGrowthByteCount)
        let page = Self.firstBlockByteCount
        let blocks = (used + step + page - 1) / page * page
        // Allow one entry beyond the maximum, for `reserveEntry` with `force`.
        let wanted = min(blocks, max(maximumEntryCount, mappedEntryCount + 1) * entryByteCount)
        do throws(IOError) {
            let file = try fileToChange()
            try file.allocateOrWrite(Int64(used)..<Int64(wanted))
            region = try file.map(byteCount: wanted, .readWrite)
            mappedEntryCount = wanted / entryByteCount
            return true
        } catch {
            refusal = error
            if !error.errno.meansNoSpace, !error.meansNoHandle, !error.meansUnreadable,
                error.errno != .noSuchFile
            {
                failure = error
            }
            return false
        }
    }

    /// Entries that an index has dropped, and that its file still has.
    struct StaleEntries {
        fileprivate let region: MappedRegion
        fileprivate let positions: Range<Int>

        /// Overwrites them with zeros, which the index's next sync makes durable. Recovery could otherwise
        /// find old entries for offsets that are reused after a truncation.
        func erase() {
            var bytes = region.mutableBytes
            for position in positions { bytes.storeBytes(of: 0, toByteOffset: position, as: UInt8.self) }
        }
    }

    /// Keeps the first `count` entries, and changes no file.
    /// - Returns: the others, which must be erased before the next append or sync.
    mutating func dropEntries(after count: Int) -> StaleEntries? {
        invariant(!isSealed, "truncation of the sealed index \(path); open it for appending")
        guard count < entryCount, let region else { return nil }
        let stale = StaleEntries(region: region, positions: max(count, 0) * entryByteCount..<byteCount)
        entryCount = max(count, 0)
        changeCount += 1
        return stale
    }

    /// On return the entries are on stable storage, though the file may be longer than them.
    mutating func sync() throws(IOError) {
        if let failure { throw failure }
        guard var unsynced else { return }
        do throws(IOError) {
            try unsynced.sync()
            noteSynced(unsynced)
        } catch {
            failure = error
            throw error
        }
    }

    /// A handle to the unsynced entries of an index, with which another thread can sync them.
    struct Unsynced: Sendable {
        fileprivate var region: MappedRegion?
        fileprivate let changeCount: Int

        /// Syncs the mapped pages, and with them the file size that `grow` has set. Releases the mapping.
        mutating func sync() throws(IOError) {
            if let region { try region.sync(0..<region.byteCount) }
            region = nil
        }
    }

    /// A handle for syncing the entries on another thread; nil if all entries are synced.
    var unsynced: Unsynced? {
        guard !isSealed, syncedChangeCount < changeCount, let region else { return nil }
        return Unsynced(region: region, changeCount: changeCount)
    }

    /// Records that the entries in `synced` are durable. Later changes still count as unsynced.
    mutating func noteSynced(_ synced: Unsynced) {
        syncedChangeCount = max(syncedChangeCount, synced.changeCount)
    }

    /// Whether the entries can be read. False if `seal` could not map the file again because the process had
    /// reached its limit of memory mappings, or because the disk cannot read the file.
    var isReadable: Bool { entryCount == 0 || region != nil }

    /// Trims the file to its entries, syncs it and maps it read-only. Nothing changes if no descriptor is
    /// available. If no mapping is available, `isReadable` becomes false.
    mutating func seal(deferring syncs: FileSyncs?) throws(IOError) {
        if let failure { throw failure }
        guard !isSealed else { return }
        let file = try fileToChange()
        heldFile = nil
        do throws(IOError) {
            // No mapping may reach past the end of a file: touching it there would trap.
            region = nil
            mappedEntryCount = 0
            try file.truncate(to: Int64(byteCount))
            if let syncs { syncs.add(file) } else { try file.sync(.data) }
            isSealed = true
            do throws(IOError) {
                try mapEntries(of: file, Int64(byteCount), .read)
            } catch  where error.lacksMapping || error.meansUnreadable {}
        } catch {
            if region == nil { entryCount = 0 }
            failure = error
            throw error
        }
    }
}
