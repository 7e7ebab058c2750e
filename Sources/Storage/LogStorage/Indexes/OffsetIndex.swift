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

public import RecordFormat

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

private enum Field {
    static let relativeOffset = 0
    static let position = relativeOffset + 4
    static let end = position + 4
}

extension OffsetPosition: SparseIndexEntry {
    public static var byteCount: Int { Field.end }
    public static var relativeOffsetPosition: Int { Field.relativeOffset }

    @inline(__always)
    public init(_ bytes: borrowing RawSpan, _ start: Int, _ baseOffset: Offset) {
        self.init(
            offset: baseOffset + Int64(Self.relativeOffset(bytes, start)),
            position: Int64(Self.position(bytes, start)))
    }

    @inline(__always)
    fileprivate static func position(_ bytes: borrowing RawSpan, _ start: Int) -> UInt32 {
        UInt32(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: start + Field.position, as: UInt32.self))
    }
}

/// The offset index of one segment.
public typealias OffsetIndex = SparseIndex<OffsetPosition>

extension SparseIndex where Entry == OffsetPosition {
    /// Whether the index has reached `maximumByteCount`, so that the segment must be rolled.
    public var isFull: Bool { core.isFull }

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

    private func floorIndex(position: Int64) -> Int? {
        guard position >= 0 else { return nil }
        let target = UInt32(clamping: position)
        return core.floorIndex(stride: Self.entryByteCount) { bytes, start in
            Entry.position(bytes, start) <= target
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

    /// Removes the entries with a position at or above `position`. Traps on a sealed index.
    public func truncate(removingFromPosition position: Int64) { keepFirst(entryCount(before: position)) }

    func entryCount(before position: Int64) -> Int {
        position <= 0 ? 0 : floorIndex(position: position - 1).map { $0 + 1 } ?? 0
    }

    /// Validates the file as it was opened. Returns a description of the defect, or nil if none is found.
    /// - Parameters:
    ///   - logByteCount: size of the segment's log; positions lie below it.
    ///   - thorough: look at every entry, not only at the size, the first and the last one.
    public func damage(logByteCount: Int64, thorough: Bool = false) -> String? {
        firstDamage(thorough: thorough) { index, entry, previous in
            guard entry.position < logByteCount else {
                return "entry \(index) has position \(entry.position), but the log has \(logByteCount) bytes"
            }
            if let previous, entry.offset <= previous.offset || entry.position <= previous.position {
                return "entry \(index), offset \(entry.offset) at \(entry.position), does not come after"
                    + " offset \(previous.offset) at \(previous.position)"
            }
            return nil
        }
    }
}
