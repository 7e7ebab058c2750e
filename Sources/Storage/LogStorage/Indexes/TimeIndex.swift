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

public import RecordFormat
internal import SystemIO

/// A timestamp with an offset. In a time index, no record up to that offset has a larger timestamp.
public struct TimestampOffset: Hashable, Sendable {
    public let timestamp: Timestamp
    public let offset: Offset

    public init(timestamp: Timestamp, offset: Offset) {
        self.timestamp = timestamp
        self.offset = offset
    }
}

private enum Field {
    static let timestamp = 0
    static let relativeOffset = timestamp + 8
    static let end = relativeOffset + 4
}

extension TimestampOffset: SparseIndexEntry {
    public static var byteCount: Int { Field.end }
    public static var relativeOffsetPosition: Int { Field.relativeOffset }

    @inline(__always)
    public init(_ bytes: borrowing RawSpan, _ start: Int, _ baseOffset: Offset) {
        self.init(
            timestamp: Timestamp(Self.timestamp(bytes, start)),
            offset: baseOffset + Int64(Self.relativeOffset(bytes, start)))
    }

    @inline(__always)
    fileprivate static func timestamp(_ bytes: borrowing RawSpan, _ start: Int) -> Int64 {
        Int64(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: start + Field.timestamp, as: Int64.self))
    }
}

/// The time index of one segment.
public typealias TimeIndex = SparseIndex<TimestampOffset>

extension SparseIndex where Entry == TimestampOffset {
    /// Whether the index is full, so that the segment must be rolled. One slot is kept free for the final
    /// entry, which stores the segment's largest timestamp.
    public var isFull: Bool { core.entryCount >= core.maximumEntryCount - 1 }

    /// The last entry with a timestamp at or below `timestamp`. If nil, scan from the start of the segment.
    public func floor(timestamp: Timestamp) -> TimestampOffset? {
        let target = timestamp.rawValue
        guard
            let index = core.floorIndex(
                stride: Self.entryByteCount, { bytes, start in Entry.timestamp(bytes, start) <= target })
        else {
            return nil
        }
        return entry(index)
    }

    /// The last entry with an offset at or below `offset`; nil if there is none.
    func floor(offset: Offset) -> TimestampOffset? {
        floorIndex(offset: offset).map { entry($0) }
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

    /// Validates the file as it was opened. Returns a description of the defect, or nil if none is found.
    /// - Parameters:
    ///   - nextOffset: the offset after the segment's last one, where that is known; offsets lie below it.
    ///   - thorough: look at every entry, not only at the size, the first and the last one.
    public func damage(nextOffset: Offset? = nil, thorough: Bool = false) -> String? {
        firstDamage(thorough: thorough) { index, entry, previous in
            if let nextOffset, entry.offset >= nextOffset {
                return "entry \(index) has offset \(entry.offset), but the segment ends before \(nextOffset)"
            }
            if let previous, entry.timestamp <= previous.timestamp || entry.offset < previous.offset {
                return "entry \(index), timestamp \(entry.timestamp) at \(entry.offset), does not come after"
                    + " timestamp \(previous.timestamp) at \(previous.offset)"
            }
            return nil
        }
    }
}
