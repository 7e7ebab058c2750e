import LogStorage
import RecordFormat
import SystemIO

/// Reads a log file in pieces. Memory is one window, and the largest batch that was asked for whole.
final class SegmentReader {
    private static let windowByteCount = 1 << 20

    /// A local file or an object in a bucket.
    private struct Source: BatchSource {
        let fill: (BufferSlice, _ position: Int64) throws(IOError) -> Int

        func read(_ byteCount: Int, at position: Int64, into buffer: IOBuffer) throws(IOError) -> Int {
            try fill(BufferSlice(buffer, 0..<byteCount), position)
        }
    }

    let path: String
    /// Size of the file when it was opened; what is appended meanwhile is not looked at.
    let byteCount: Int64
    private var window: BatchWindow<Source>
    /// For batches larger than the window; grows.
    private var large: IOBuffer?

    convenience init(_ path: String, _ fileSystem: any FileSystem) throws(IOError) {
        let file = try fileSystem.open(path, .read)
        self.init(path, byteCount: try file.byteCount()) { target, position throws(IOError) in
            try file.read(into: target.buffer, target.range, at: position)
        }
    }

    init(_ path: String, byteCount: Int64, read: @escaping (BufferSlice, Int64) throws(IOError) -> Int) {
        self.path = path
        self.byteCount = byteCount
        let buffer = IOBuffer(byteCount: Int(min(Int64(Self.windowByteCount), max(byteCount, 1))))
        window = BatchWindow(Source(fill: read), upTo: byteCount, buffer: buffer)
    }

    /// The header at `position`, of which only the shape has been checked.
    func header(at position: Int64) throws(IOError) -> Result<RecordBatchHeader, RecordBatchError> {
        try window.header(at: position)
    }

    /// The checksum of the batch at `position`, which may be larger than the window; nil when the file ends
    /// within it.
    func checksum(of header: RecordBatchHeader, at position: Int64) throws(IOError) -> UInt32? {
        guard position + Int64(header.byteCount) <= byteCount else { return nil }
        let checksum = try window.checksum(of: header, at: position)
        return checksum.isComplete ? checksum.value : nil
    }

    /// The whole batch at `position`; nil when the file ends within it. Valid until the next call. To be
    /// asked for only when the checksum has shown that the length is meant.
    func batch(_ header: RecordBatchHeader, at position: Int64) throws(IOError) -> BufferSlice? {
        guard position + Int64(header.byteCount) <= byteCount else { return nil }
        if header.byteCount <= window.buffer.byteCount {
            let range = try window.load(header.byteCount, at: position)
            return range.count == header.byteCount ? BufferSlice(window.buffer, range) : nil
        }
        if large?.byteCount ?? 0 < header.byteCount { large = IOBuffer(byteCount: header.byteCount) }
        guard let large else { return nil }
        let batch = BufferSlice(large, 0..<header.byteCount)
        return try window.source.fill(batch, position) == header.byteCount ? batch : nil
    }

    /// The position after the last byte that is not zero, at or after `position`; `position` when there is
    /// none.
    func endOfNonZero(from position: Int64) throws(IOError) -> Int64 {
        var result = position
        var at = position
        while at < byteCount {
            let range = try window.piece(from: at, to: byteCount)
            if range.isEmpty { break }
            if let last = Self.lastNonZero(window.buffer.bytes(range)) { result = at + Int64(last) + 1 }
            at += Int64(range.count)
        }
        return result
    }

    /// Whether the bytes from `position` on are zero as far as a header reaches.
    func isZeroHeader(at position: Int64) throws(IOError) -> Bool {
        _ = try window.header(at: position)
        return window.isZeroHeader(at: position)
    }

    private static func lastNonZero(_ bytes: RawSpan) -> Int? {
        var index = bytes.byteCount
        while index >= 8,
            bytes.unsafeLoadUnaligned(fromByteOffset: index - 8, as: UInt64.self) == 0
        {
            index -= 8
        }
        while index > 0 {
            if bytes.unsafeLoad(fromByteOffset: index - 1, as: UInt8.self) != 0 { return index - 1 }
            index -= 1
        }
        return nil
    }

    /// The first position in `range` where a byte of value 2 stands in the place of a magic; nil when there
    /// is none.
    func nextMagic(in range: Range<Int64>) throws(IOError) -> Int64? {
        let magicPosition = Int64(RecordBatchHeader.magicPosition)
        var at = range.lowerBound
        while at < range.upperBound {
            let piece = try window.piece(from: at + magicPosition, to: range.upperBound + magicPosition)
            if piece.isEmpty { return nil }
            if let found = Self.firstMagic(window.buffer.bytes(piece)) { return at + Int64(found) }
            at += Int64(piece.count)
        }
        return nil
    }

    private static func firstMagic(_ bytes: RawSpan) -> Int? {
        let magic = UInt8(bitPattern: RecordBatchHeader.currentMagic)
        for index in 0..<bytes.byteCount
        where bytes.unsafeLoad(fromByteOffset: index, as: UInt8.self) == magic {
            return index
        }
        return nil
    }
}
