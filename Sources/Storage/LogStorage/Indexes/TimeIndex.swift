// `<base offset>.timeindex`: a sparse map from timestamps to offsets. Entries of 12 bytes, big endian,
// without a header:
//
//   offset size field           meaning
//        0    8 timestamp       milliseconds since the Unix epoch
//        8    4 relativeOffset  offset - base offset of the segment, 0 ... 2^31-1
//       12
//
// An entry says: the largest timestamp of the segment up to and including the batch of that offset is
// `timestamp`. So records with a larger timestamp than the entry's come after the entry's offset. Timestamps
// rise strictly from entry to entry, offsets do not fall. The last entry of a sealed segment holds the
// segment's largest timestamp.
//
// An entry is valid if it lies within the trimmed file. There is no checksum: the file is rebuilt from the
// log's batch headers if it is missing, fails validation or was not sealed.

internal import Base
public import RecordFormat
public import SystemIO

/// A timestamp with an offset. In a time index, no record up to that offset has a larger timestamp.
public struct TimestampOffset: Hashable, Sendable {
    public let timestamp: Timestamp
    public let offset: Offset

    public init(timestamp: Timestamp, offset: Offset) {
        self.timestamp = timestamp
        self.offset = offset
    }
}

/// The time index of one segment. Owned by one thread.
///
/// Appended entries are in mapped memory until `sync` or `seal` makes them durable. Calls must not overlap.
public final class TimeIndex {
    enum Field {
        static let timestamp = 0
        static let relativeOffset = timestamp + 8
        static let end = relativeOffset + 4
    }

    /// Size of an entry: 12.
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
    ) throws(IOError) -> TimeIndex {
        try create(
            at: .fixed(path), baseOffset: baseOffset, maximumByteCount: maximumByteCount, fileSystem)
    }

    static func create(
        at place: FilePlace, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> TimeIndex {
        let core = try MappedIndex.create(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount, fileSystem)
        return TimeIndex(core, baseOffset)
    }

    /// Opens a previously sealed index for appending, keeping its entries.
    public static func openForAppend(
        at path: String, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> TimeIndex {
        try openForAppend(
            at: .fixed(path), baseOffset: baseOffset, maximumByteCount: maximumByteCount, fileSystem)
    }

    static func openForAppend(
        at place: FilePlace, baseOffset: Offset, maximumByteCount: Int, _ fileSystem: any FileSystem
    ) throws(IOError) -> TimeIndex {
        let core = try MappedIndex.openForAppend(
            at: place, entryByteCount: entryByteCount, maximumByteCount: maximumByteCount, fileSystem)
        return TimeIndex(core, baseOffset)
    }

    /// A sealed index for reading: all of the file is mapped. An empty file is an empty index.
    public static func openSealed(
        at path: String, baseOffset: Offset, _ fileSystem: any FileSystem
    ) throws(IOError) -> TimeIndex {
        let core = try MappedIndex.openSealed(
            at: .fixed(path), entryByteCount: entryByteCount, fileSystem)
        return TimeIndex(core, baseOffset)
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
    /// Whether the index is full, so that the segment must be rolled. One slot is kept free for the final
    /// entry, which stores the segment's largest timestamp.
    public var isFull: Bool { core.entryCount >= core.maximumEntryCount - 1 }
    public var isSealed: Bool { core.isSealed }
    /// False if the file could not be memory-mapped again when the index was sealed. It must then be
    /// reopened.
    var isReadable: Bool { core.isReadable }
    /// The I/O error, other than a lack of space, that kept the index from growing; `sync` and `seal` throw
    /// it.
    public var failure: IOError? { core.failure }

    /// A cache of the last appended entry, because each append compares with it. Nil after open or
    /// truncation.
    private var newest: TimestampOffset?

    public var lastEntry: TimestampOffset? { newest ?? (entryCount == 0 ? nil : entry(entryCount - 1)) }

    /// Entry `index`, counted from 0. Traps when there is none.
    public func entry(_ index: Int) -> TimestampOffset {
        invariant(index >= 0 && index < entryCount, "entry \(index) of \(entryCount) in \(path)")
        let mapping = core.mapping
        return Self.entry(mapping.bytes, index * Self.entryByteCount, baseOffset)
    }

    /// Parses the entry at the position `start`.
    @inline(__always)
    static func entry(_ bytes: borrowing RawSpan, _ start: Int, _ baseOffset: Offset) -> TimestampOffset {
        TimestampOffset(
            timestamp: Timestamp(Self.timestamp(bytes, start)),
            offset: baseOffset + Int64(Self.relativeOffset(bytes, start)))
    }

    @inline(__always)
    private static func timestamp(_ bytes: borrowing RawSpan, _ start: Int) -> Int64 {
        Int64(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: start + Field.timestamp, as: Int64.self))
    }

    // Reads an entry's relative offset. It is read as unsigned, so that a damaged value cannot be negative.
    // `damage` reports values above `Int32.max`.
    @inline(__always)
    private static func relativeOffset(_ bytes: borrowing RawSpan, _ start: Int) -> UInt32 {
        UInt32(
            bigEndian: bytes.unsafeLoadUnaligned(
                fromByteOffset: start + Field.relativeOffset, as: UInt32.self))
    }

    /// The last entry with a timestamp at or below `timestamp`. If nil, scan from the start of the segment.
    public func floor(timestamp: Timestamp) -> TimestampOffset? {
        let target = timestamp.rawValue
        guard
            let index = core.floorIndex(
                stride: Self.entryByteCount, { bytes, start in Self.timestamp(bytes, start) <= target })
        else {
            return nil
        }
        return entry(index)
    }

    /// The last entry with an offset at or below `offset`; nil if there is none.
    func floor(offset: Offset) -> TimestampOffset? {
        let target = offset - baseOffset
        let index = core.floorIndex(
            stride: Self.entryByteCount,
            { bytes, start in Int64(Self.relativeOffset(bytes, start)) <= target })
        return index.map { entry($0) }
    }

    /// Adds an entry: `timestamp` is the largest so far, and belongs to the batch that ends at `offset`. On
    /// return the entry is in mapped memory. Succeeds without adding one if the timestamp is not above the
    /// last entry's, or the offset equals the last entry's.
    /// - Parameter force: uses the entry reserved for sealing. Its space is allocated with the first entry,
    ///   so that a full disk cannot lose the segment's largest timestamp.
    /// - Returns: false when an entry was due and was skipped: the index is full, the disk has no room for
    ///   the index's next block, or the offset does not fit the field or lies before the last entry's.
    @discardableResult
    public func append(_ timestamp: Timestamp, _ offset: Offset, force: Bool = false) -> Bool {
        let last = lastEntry
        guard timestamp > last?.timestamp ?? .none, offset != last?.offset else { return true }
        guard offset >= baseOffset,
            let relativeOffset = Int32(exactly: offset.rawValue - baseOffset.rawValue),
            offset > last?.offset ?? baseOffset - 1,
            let start = core.reserveEntry(keeping: force ? 0 : 1, force: force)
        else { return false }
        core.append(at: start) { bytes, start in
            bytes.storeBytes(
                of: timestamp.rawValue.bigEndian, toByteOffset: start + Field.timestamp, as: Int64.self)
            bytes.storeBytes(
                of: relativeOffset.bigEndian, toByteOffset: start + Field.relativeOffset, as: Int32.self)
        }
        newest = TimestampOffset(timestamp: timestamp, offset: offset)
        return true
    }

    /// Adds the segment's largest timestamp as the final entry. Call `seal` next. Without this entry, the
    /// sealed index would not show the segment's largest timestamp.
    ///
    /// May throw `noSpace` if the index is empty, because disk space for the final entry is only reserved
    /// together with the first entry.
    func appendLast(_ largest: TimestampOffset) throws(IOError) {
        try core.holdFile()
        guard !append(largest.timestamp, largest.offset, force: true) else { return }
        throw failure ?? core.refusal ?? IOError(.allocate, path, .noSpace)
    }

    /// Removes the entries with an offset at or above `offset`. Traps on a sealed index: open it for
    /// appending.
    public func truncate(removingFrom offset: Offset) {
        guard offset > baseOffset else { return keepFirst(0) }
        let target = UInt32(clamping: offset.rawValue - 1 - baseOffset.rawValue)
        let last = core.floorIndex(stride: Self.entryByteCount) { bytes, start in
            Self.relativeOffset(bytes, start) <= target
        }
        keepFirst(last.map { $0 + 1 } ?? 0)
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
    ///   - nextOffset: the offset after the segment's last one, where that is known; offsets lie below it.
    ///   - thorough: look at every entry, not only at the size, the first and the last one.
    public func damage(nextOffset: Offset? = nil, thorough: Bool = false) -> String? {
        guard core.openedByteCount % Int64(Self.entryByteCount) == 0 else {
            return "its size, \(core.openedByteCount) bytes, is not a multiple of \(Self.entryByteCount)"
        }
        guard entryCount > 0 else { return nil }
        let step = thorough ? 1 : max(1, entryCount - 1)
        var previous: TimestampOffset?
        for index in stride(from: 0, to: entryCount, by: step) {
            let entry = entry(index)
            guard entry.offset - baseOffset <= Int64(Int32.max) else {
                return "the offset of entry \(index) lies below the base offset \(baseOffset)"
            }
            if let nextOffset, entry.offset >= nextOffset {
                return "entry \(index) has offset \(entry.offset), but the segment ends before \(nextOffset)"
            }
            if let previous, entry.timestamp <= previous.timestamp || entry.offset < previous.offset {
                return "entry \(index), timestamp \(entry.timestamp) at \(entry.offset), does not come after"
                    + " timestamp \(previous.timestamp) at \(previous.offset)"
            }
            previous = entry
        }
        return nil
    }
}

extension TimeIndex: DigestibleIndex {
    func extending(_ digest: IndexDigest, upTo limit: Int) -> IndexDigest {
        core.extending(digest, upTo: limit)
    }
}
