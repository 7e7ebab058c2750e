internal import ClusterTools
import RecordFormat
import SystemIO

/// Reads the batches of a partition one after the other.
final class BatchFile {
    private let file: any RecordReader
    private let path: String
    private let byteCount: Int64
    private var position: Int64
    /// Stands for the batch before `position`: its records that `skip(before:)` has left.
    private var rest: (bytes: BufferSlice, header: RecordBatchHeader)?
    private let headerBuffer = IOBuffer(byteCount: RecordBatchHeader.byteCount)

    /// A batch that is larger is damaged: brokers refuse requests of this size.
    private static let maximumBatchByteCount = 1 << 30

    /// - Parameter positions: of the batches in the file.
    init(_ file: any RecordReader, _ positions: Range<Int64>, path: String) {
        self.file = file
        self.path = path
        position = positions.lowerBound
        byteCount = positions.upperBound
    }

    /// The header of the next batch, which `skip` or `readBatch` must follow; nil at the end.
    func peek() throws -> RecordBatchHeader? {
        if let rest { return rest.header }
        if position == byteCount { return nil }
        let buffer = headerBuffer
        let count = try file.read(into: buffer, at: position)
        let bytes = buffer.bytes(0..<count)
        do throws(RecordBatchError) {
            let header = try RecordBatchHeader(parsing: bytes)
            if header.byteCount > Self.maximumBatchByteCount || Int64(header.byteCount) > byteCount - position
            {
                throw .truncated(have: Int(clamping: byteCount - position), need: header.byteCount)
            }
            return header
        } catch {
            throw damage(error)
        }
    }

    func skip(_ header: RecordBatchHeader) {
        if rest.take() == nil { position += Int64(header.byteCount) }
    }

    /// Skips the records before an offset.
    /// - Returns: their number.
    func skip(before start: Offset) throws -> Int64 {
        var count: Int64 = 0
        while let header = try peek(), header.baseOffset < start {
            count += Int64(header.recordCount)
            if header.lastOffset >= start {
                rest = try Self.records(from: start, of: readBatch(header), header)
                return count - Int64(rest?.header.recordCount ?? 0)
            }
            skip(header)
        }
        return count
    }

    /// The last batch and its position.
    /// - Parameter known: that position; nil: all headers are read.
    func last(at known: Int64?) throws -> (header: RecordBatchHeader, position: Int64)? {
        position = known ?? position
        var last: (header: RecordBatchHeader, position: Int64)?
        while let header = try peek() {
            last = (header, position)
            skip(header)
        }
        return last
    }

    /// A batch without its records before an offset; nil if it has no others.
    static func records(
        from start: Offset, of bytes: BufferSlice, _ header: RecordBatchHeader
    ) throws -> (bytes: BufferSlice, header: RecordBatchHeader)? {
        var builder = RecordBatchBuilder(rewriting: header)
        let decompressor = Decompressor()
        var cursor = try RecordCursor(bytes.bytes, header: header, decompressor: decompressor)
        while let record = try cursor.next() {
            if record.offset >= start { builder.append(record) }
        }
        if builder.isEmpty { return nil }
        let result = BufferSlice(IOBuffer(copying: try builder.finish(compressor: Compressor())))
        return (result, try RecordBatchHeader(parsing: result.bytes))
    }

    /// Reads the batch and checks its checksum.
    func readBatch(_ header: RecordBatchHeader) throws -> BufferSlice {
        if let rest = rest.take() { return rest.bytes }
        let buffer = IOBuffer(byteCount: header.byteCount)
        let count = try file.read(into: buffer, at: position)
        let bytes = buffer.bytes(0..<count)
        do throws(RecordBatchError) {
            try RecordBatch.validate(bytes, header: header)
        } catch {
            throw damage(error)
        }
        position += Int64(header.byteCount)
        return BufferSlice(buffer, 0..<header.byteCount)
    }

    private func damage(_ error: RecordBatchError) -> CommandFailure {
        CommandFailure("\(path) is damaged at byte \(position): \(error)")
    }
}
