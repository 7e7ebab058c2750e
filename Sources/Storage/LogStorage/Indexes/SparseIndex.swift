internal import Base
public import RecordFormat
public import SystemIO

/// The format of an entry of a `SparseIndex`. Offsets never fall from one entry to the next.
public protocol SparseIndexEntry {
    static var byteCount: Int { get }
    /// The position of the relative offset within an entry.
    static var relativeOffsetPosition: Int { get }
    var offset: Offset { get }
    /// Parses the entry at the position `start`.
    init(_ bytes: borrowing RawSpan, _ start: Int, _ baseOffset: Offset)
}

extension SparseIndexEntry {
    // Reads an entry's relative offset. It is read as unsigned, so that a damaged value cannot be negative.
    // `damage` reports values above `Int32.max`.
    @inline(__always)
    static func relativeOffset(_ bytes: borrowing RawSpan, _ start: Int) -> UInt32 {
        UInt32(
            bigEndian: bytes.unsafeLoadUnaligned(
                fromByteOffset: start + relativeOffsetPosition, as: UInt32.self))
    }
}

/// The offset index or the time index of one segment. Owned by one thread.
///
/// Appended entries are in mapped memory until `sync` or `seal` makes them durable. Calls must not overlap.
public final class SparseIndex<Entry: SparseIndexEntry> {
    public static var entryByteCount: Int { Entry.byteCount }

    public let baseOffset: Offset
    var core: MappedIndex

    private init(_ core: MappedIndex, _ baseOffset: Offset) {
        self.core = core
        self.baseOffset = baseOffset
    }

    /// A second object for the same file and mapping, with which the index changes threads. One of the two
    /// may be changed while the other is only read.
    func copy(at place: FilePlace) -> SparseIndex {
        let copy = SparseIndex(core, baseOffset)
        copy.core.wasRenamed(to: place)
        copy.newest = newest
        return copy
    }

    /// Creates an empty index for appending, replacing any existing file.
    /// - Parameter maximumByteCount: how large it may grow (`segment.index.bytes`), rounded down to whole
    ///   entries.
    public static func create(
        at path: String, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> SparseIndex {
        try create(
            at: .fixed(path), baseOffset: baseOffset, maximumByteCount: maximumByteCount, fileSystem)
    }

    static func create(
        at place: FilePlace, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> SparseIndex {
        let core = try MappedIndex.create(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount, fileSystem)
        return SparseIndex(core, baseOffset)
    }

    /// Opens a previously sealed index for appending, keeping its entries.
    public static func openForAppend(
        at path: String, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> SparseIndex {
        try openForAppend(
            at: .fixed(path), baseOffset: baseOffset, maximumByteCount: maximumByteCount, fileSystem)
    }

    static func openForAppend(
        at place: FilePlace, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> SparseIndex {
        let core = try MappedIndex.openForAppend(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount, fileSystem)
        return SparseIndex(core, baseOffset)
    }

    /// A sealed index for reading: all of the file is mapped. An empty file is an empty index.
    public static func openSealed(
        at path: String, baseOffset: Offset, _ fileSystem: any FileSystem
    ) throws(IOError) -> SparseIndex {
        let core = try MappedIndex.openSealed(
            at: .fixed(path), entryByteCount: entryByteCount, fileSystem)
        return SparseIndex(core, baseOffset)
    }

    /// Updates the stored path after the caller has renamed the file.
    func wasRenamed(to place: FilePlace) { core.wasRenamed(to: place) }

    /// Whether the file had size zero when it was opened, without even preallocated space.
    var wasEmpty: Bool { core.openedByteCount == 0 }

    /// Opens the file ahead of `seal`, so that sealing cannot fail because file descriptors have run out.
    func holdFile() throws(IOError) { try core.holdFile() }

    func letGoOfFile() { core.letGoOfFile() }

    func fileToChange() throws(IOError) -> any File { try core.fileToChange() }

    /// Gives up the mapping. `lastEntry` stays known.
    func unmap() {
        newest = lastEntry
        core.unmap()
    }

    func mapAgain() throws(IOError) { try core.mapAgain() }

    /// The path of the index file.
    public var path: String { core.path }
    public var entryCount: Int { core.entryCount }
    /// Whether all entries are in the page cache.
    var isCached: Bool { core.isCached }
    /// The total size of the entries in bytes. The file is longer than this until `seal` trims it.
    public var byteCount: Int { core.byteCount }
    public var isSealed: Bool { core.isSealed }
    /// False if the file could not be memory-mapped again when the index was sealed. It must then be
    /// reopened.
    var isReadable: Bool { core.isReadable }
    /// The I/O error, other than a lack of space, that kept the index from growing; `sync` and `seal` throw
    /// it.
    public var failure: IOError? { core.failure }

    /// A cache of the last appended entry, because each append compares with it. Nil after open or
    /// truncation.
    var newest: Entry?

    public var lastEntry: Entry? { newest ?? (entryCount == 0 ? nil : entry(entryCount - 1)) }

    /// Entry `index`, counted from 0. Traps when there is none.
    public func entry(_ index: Int) -> Entry {
        invariant(index >= 0 && index < entryCount, "entry \(index) of \(entryCount) in \(path)")
        let mapping = core.mapping
        return Entry(mapping.bytes, index * Self.entryByteCount, baseOffset)
    }

    /// The index of the last entry with an offset at or below `offset`.
    func floorIndex(offset: Offset) -> Int? {
        guard offset >= baseOffset else { return nil }
        let target = UInt32(clamping: offset.rawValue - baseOffset.rawValue)
        return core.floorIndex(stride: Self.entryByteCount) { bytes, start in
            Entry.relativeOffset(bytes, start) <= target
        }
    }

    /// Removes the entries with an offset at or above `offset`. Traps on a sealed index: open it for
    /// appending.
    public func truncate(removingFrom offset: Offset) { keepFirst(entryCount(below: offset)) }

    func entryCount(below offset: Offset) -> Int {
        offset <= baseOffset ? 0 : floorIndex(offset: offset - 1).map { $0 + 1 } ?? 0
    }

    /// Keeps the first `count` entries. Traps on a sealed index.
    func keepFirst(_ count: Int) { dropEntries(after: count)?.erase() }

    /// See `MappedIndex.dropEntries`.
    func dropEntries(after count: Int) -> MappedIndex.StaleEntries? {
        newest = nil
        return core.dropEntries(after: count)
    }

    /// Makes the entries durable. After an error the index may only be read.
    public func sync() throws(IOError) { try core.sync() }

    /// A handle for syncing the entries on another thread; nil if all entries are synced.
    var unsynced: MappedIndex.Unsynced? { core.unsynced }

    func noteSynced(_ synced: MappedIndex.Unsynced) { core.noteSynced(synced) }

    /// Trims the file to its entries and syncs it. The index is then read-only, and `openSealed` can open it.
    public func seal() throws(IOError) { try seal(deferring: nil) }

    /// - Parameter syncs: if given, takes the file instead of its sync.
    func seal(deferring syncs: FileSyncs?) throws(IOError) {
        newest = nil
        try core.seal(deferring: syncs)
    }

    /// Validates the file as it was opened. Returns a description of the defect, or nil if none is found.
    /// - Parameters:
    ///   - thorough: look at every entry, not only at the size, the first and the last one.
    ///   - check: returns the defect of an entry, given the entry that was checked before it.
    func firstDamage(thorough: Bool, _ check: (_ index: Int, Entry, _ previous: Entry?) -> String?) -> String?
    {
        guard core.openedByteCount % Int64(Self.entryByteCount) == 0 else {
            return "its size, \(core.openedByteCount) bytes, is not a multiple of \(Self.entryByteCount)"
        }
        guard entryCount > 0 else { return nil }
        let step = thorough ? 1 : max(1, entryCount - 1)
        var previous: Entry?
        for index in stride(from: 0, to: entryCount, by: step) {
            let entry = entry(index)
            guard entry.offset - baseOffset <= Int64(Int32.max) else {
                return "the offset of entry \(index) lies below the base offset \(baseOffset)"
            }
            if let damage = check(index, entry, previous) { return damage }
            previous = entry
        }
        return nil
    }
}

extension SparseIndex: DigestibleIndex {
    func extending(_ digest: IndexDigest, upTo limit: Int) -> IndexDigest {
        core.extending(digest, upTo: limit)
    }
}
