// `<base offset>.index`: a sparse map from offsets to positions in the segment's log. Entries of 8 bytes, big
// endian, without a header:
//
//   offset size field           meaning
//        0    4 relativeOffset  offset - base offset of the segment, 0 ... 2^31-1
//        4    4 position        of a batch in the log file, in bytes, 0 ... 2^31-1
//        8
//
// Offsets and positions both rise strictly from entry to entry. The batch at `position` begins at or before
// the entry's offset, and every batch after the entry's offset lies behind `position` (Kafka writes the last
// offset of what it appended at `position`). About one entry for every `index.interval.bytes` of log.
//
// An entry is valid if it lies within the trimmed file. There is no checksum: the file is rebuilt from the
// log's batch headers if it is missing, fails validation or was not sealed.

internal import Base
public import RecordFormat
public import SystemIO

/// An offset index entry: an offset, and the file position of a batch that begins at or before it.
public struct OffsetPosition: Hashable, Sendable {
    public let offset: Offset
    /// In bytes from the beginning of the segment's log file.
    public let position: Int64

    public init(offset: Offset, position: Int64) {
        self.offset = offset
        self.position = position
    }
}

/// The offset index of one segment. Owned by one thread.
///
/// Appended entries are in mapped memory until `sync` or `seal` makes them durable. Calls must not overlap.
public final class OffsetIndex {
    enum Field {
        static let relativeOffset = 0
        static let position = relativeOffset + 4
        static let end = position + 4
    }

    /// Size of an entry: 8.
    public static let entryByteCount = Field.end

    public let baseOffset: Offset
    private var core: MappedIndex

    private init(_ core: MappedIndex, _ baseOffset: Offset) {
        self.core = core
        self.baseOffset = baseOffset
    }

    /// Creates an empty index for appending, replacing any existing file.
    /// - Parameter maximumByteCount: how large it may grow (`segment.index.bytes`), rounded down to whole
    ///   entries.
    public static func create(
        at path: String, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> OffsetIndex {
        try create(
            at: .fixed(path), baseOffset: baseOffset, maximumByteCount: maximumByteCount, fileSystem)
    }

    static func create(
        at place: FilePlace, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> OffsetIndex {
        let core = try MappedIndex.create(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount, fileSystem)
        return OffsetIndex(core, baseOffset)
    }

    /// Opens a previously sealed index for appending, keeping its entries.
    public static func openForAppend(
        at path: String, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> OffsetIndex {
        try openForAppend(
            at: .fixed(path), baseOffset: baseOffset, maximumByteCount: maximumByteCount, fileSystem)
    }

    static func openForAppend(
        at place: FilePlace, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> OffsetIndex {
        let core = try MappedIndex.openForAppend(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount, fileSystem)
        return OffsetIndex(core, baseOffset)
    }

    /// A sealed index for reading: all of the file is mapped. An empty file is an empty index.
    public static func openSealed(
        at path: String, baseOffset: Offset, _ fileSystem: any FileSystem
    ) throws(IOError) -> OffsetIndex {
        let core = try MappedIndex.openSealed(
            at: .fixed(path), entryByteCount: entryByteCount, fileSystem)
        return OffsetIndex(core, baseOffset)
    }

    /// Updates the stored path after the caller has renamed the file.
    func wasRenamed(to place: FilePlace) { core.wasRenamed(to: place) }

    /// Whether the file had size zero when it was opened, without even preallocated space.
    var wasEmpty: Bool { core.openedByteCount == 0 }

    /// Opens the file ahead of `seal`, so that sealing cannot fail because file descriptors have run out.
    func holdFile() throws(IOError) { try core.holdFile() }

    func letGoOfFile() { core.letGoOfFile() }

    func fileToChange() throws(IOError) -> any File { try core.fileToChange() }
    func unmap() { core.unmap() }
    func mapAgain() throws(IOError) { try core.mapAgain() }

    /// The path of the index file.
    public var path: String { core.path }
    public var entryCount: Int { core.entryCount }
    /// Whether all entries are in the page cache.
    var isCached: Bool { core.isCached }
    /// The total size of the entries in bytes. The file is longer than this until `seal` trims it.
    public var byteCount: Int { core.byteCount }
    /// Whether the index has reached `maximumByteCount`, so that the segment must be rolled.
    public var isFull: Bool { core.isFull }
    public var isSealed: Bool { core.isSealed }
    /// False if the file could not be memory-mapped again when the index was sealed. It must then be
    /// reopened.
    var isReadable: Bool { core.isReadable }
    /// The I/O error, other than a lack of space, that kept the index from growing; `sync` and `seal` throw
    /// it.
    public var failure: IOError? { core.failure }

    /// A cache of the last appended entry, because each append compares with it. Nil after open or
    /// truncation.
    private var newest: OffsetPosition?

    public var lastEntry: OffsetPosition? { newest ?? (entryCount == 0 ? nil : entry(entryCount - 1)) }

    /// Entry `index`, counted from 0. Traps when there is none.
    public func entry(_ index: Int) -> OffsetPosition {
        invariant(index >= 0 && index < entryCount, "entry \(index) of \(entryCount) in \(path)")
        let mapping = core.mapping
        return Self.entry(mapping.bytes, index * Self.entryByteCount, baseOffset)
    }

    /// Parses the entry at the position `start`.
    @inline(__always)
    static func entry(_ bytes: borrowing RawSpan, _ start: Int, _ baseOffset: Offset) -> OffsetPosition {
        OffsetPosition(
            offset: baseOffset + Int64(Self.relativeOffset(bytes, start)),
            position: Int64(Self.position(bytes, start)))
    }

    // Reads an entry's relative offset. It is read as unsigned, so that a damaged value cannot be negative.
    // `damage` reports values above `Int32.max`.
    @inline(__always)
    private static func relativeOffset(_ bytes: borrowing RawSpan, _ start: Int) -> UInt32 {
        UInt32(
            bigEndian: bytes.unsafeLoadUnaligned(
                fromByteOffset: start + Field.relativeOffset, as: UInt32.self))
    }

    @inline(__always)
    private static func position(_ bytes: borrowing RawSpan, _ start: Int) -> UInt32 {
        UInt32(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: start + Field.position, as: UInt32.self))
    }

    /// The last entry with an offset at or below `offset`. If nil, scan from the start of the segment.
    public func floor(offset: Offset) -> OffsetPosition? {
        guard let index = floorIndex(offset: offset) else { return nil }
        return entry(index)
    }

    /// The last entry with a position at or below `position`.
    public func floor(position: Int64) -> OffsetPosition? {
        guard let index = floorIndex(position: position) else { return nil }
        return entry(index)
    }

    private func floorIndex(offset: Offset) -> Int? {
        guard offset >= baseOffset else { return nil }
        let target = UInt32(clamping: offset.rawValue - baseOffset.rawValue)
        return core.floorIndex(stride: Self.entryByteCount) { bytes, start in
            Self.relativeOffset(bytes, start) <= target
        }
    }

    private func floorIndex(position: Int64) -> Int? {
        guard position >= 0 else { return nil }
        let target = UInt32(clamping: position)
        return core.floorIndex(stride: Self.entryByteCount) { bytes, start in
            Self.position(bytes, start) <= target
        }
    }

    /// Adds an entry after the last one, without syncing it.
    /// - Returns: false if the entry was skipped: the index or the disk is full, a value does not fit in 32
    ///   bits, or the entry does not come after the last one. Skipping is safe, because the index is sparse:
    ///   a lookup then only has to scan more of the log.
    @discardableResult
    public func append(_ offset: Offset, at position: Int64) -> Bool {
        guard offset >= baseOffset,
            let relativeOffset = Int32(exactly: offset.rawValue - baseOffset.rawValue),
            let position = Int32(exactly: position), position >= 0
        else { return false }
        if let last = lastEntry, offset <= last.offset || Int64(position) <= last.position { return false }
        guard let start = core.reserveEntry() else { return false }
        core.append(at: start) { bytes, start in
            bytes.storeBytes(
                of: relativeOffset.bigEndian, toByteOffset: start + Field.relativeOffset, as: Int32.self)
            bytes.storeBytes(of: position.bigEndian, toByteOffset: start + Field.position, as: Int32.self)
        }
        newest = OffsetPosition(offset: offset, position: Int64(position))
        return true
    }

    /// Removes the entries with an offset at or above `offset`. Traps on a sealed index: open it for
    /// appending.
    public func truncate(removingFrom offset: Offset) {
        keepFirst(offset <= baseOffset ? 0 : floorIndex(offset: offset - 1).map { $0 + 1 } ?? 0)
    }

    /// Removes the entries with a position at or above `position`. Traps on a sealed index.
    public func truncate(removingFromPosition position: Int64) {
        keepFirst(position <= 0 ? 0 : floorIndex(position: position - 1).map { $0 + 1 } ?? 0)
    }

    /// Keeps the first `count` entries. Traps on a sealed index.
    func keepFirst(_ count: Int) {
        newest = nil
        core.keepFirst(count)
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
    ///   - logByteCount: size of the segment's log; positions lie below it.
    ///   - thorough: look at every entry, not only at the size, the first and the last one.
    public func damage(logByteCount: Int64, thorough: Bool = false) -> String? {
        guard core.openedByteCount % Int64(Self.entryByteCount) == 0 else {
            return "its size, \(core.openedByteCount) bytes, is not a multiple of \(Self.entryByteCount)"
        }
        guard entryCount > 0 else { return nil }
        let step = thorough ? 1 : max(1, entryCount - 1)
        var previous: OffsetPosition?
        for index in stride(from: 0, to: entryCount, by: step) {
            let entry = entry(index)
            guard entry.offset - baseOffset <= Int64(Int32.max) else {
                return "the offset of entry \(index) lies below the base offset \(baseOffset)"
            }
            guard entry.position < logByteCount else {
                return "entry \(index) has position \(entry.position), but the log has \(logByteCount) bytes"
            }
            if let previous, entry.offset <= previous.offset || entry.position <= previous.position {
                return "entry \(index), offset \(entry.offset) at \(entry.position), does not come after"
                    + " offset \(previous.offset) at \(previous.position)"
            }
            previous = entry
        }
        return nil
    }
}

extension OffsetIndex: DigestibleIndex {
    func extending(_ digest: IndexDigest, upTo limit: Int) -> IndexDigest {
        core.extending(digest, upTo: limit)
    }
}
