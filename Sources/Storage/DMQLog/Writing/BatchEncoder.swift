internal import Base
internal import RecordFormat
internal import SystemIO

/// Encodes a record batch directly into the buffer that the engine writes. RecordBatchHeader.swift and
/// RecordFields.swift have the format. `RecordBatchBuilder` makes the same bytes with two further copies.
struct BatchEncoder: ~Copyable, Sendable {
    /// Shared by all logs. Fresh memory would cost each batch its page faults. `LogOptions.bufferByteCount`
    /// limits the use.
    static let buffers = BufferPool(limitByteCount: .max)

    private var buffer: IOBuffer
    private(set) var byteCount = RecordBatchHeader.byteCount
    private(set) var recordCount = 0
    private let defaultTimestamp: Int64
    private var baseTimestamp: Int64 = 0
    private var maxTimestamp: Int64 = 0

    init(capacity: Int, defaultTimestamp: Int64) {
        let capacity = min(max(capacity, RecordBatchHeader.byteCount), LogOptions.largestBatchByteCount)
        buffer = Self.buffers.takeAlways(byteCount: capacity)
        self.defaultTimestamp = defaultTimestamp
    }

    // MARK: Sizes

    /// The size of a batch of these records.
    static func byteCount(of records: [NewRecord], defaultTimestamp: Int64) throws(DurableLogError) -> Int {
        let base = records.first?.timestamp ?? defaultTimestamp
        var total = RecordBatchHeader.byteCount
        for (index, record) in records.enumerated() {
            let length = length(
                index: index, timeDelta: try checked(record.timestamp ?? defaultTimestamp) &- base,
                key: record.key?.count, value: record.value?.count, record.headers)
            total += fieldByteCount(length)
        }
        return total
    }

    /// The size of a record without its length field.
    @inline(__always)
    private static func length(index: Int, timeDelta: Int64, key: Int?, value: Int?, _ headers: [LogHeader])
        -> Int
    {
        var length = 1 + ByteWriter.varintByteCount(timeDelta) + ByteWriter.varintByteCount(Int64(index))
        length +=
            fieldByteCount(key) + fieldByteCount(value) + ByteWriter.varintByteCount(Int64(headers.count))
        for header in headers {
            length += fieldByteCount(header.name.utf8.count) + fieldByteCount(header.value?.count)
        }
        return length
    }

    @inline(__always)
    private static func fieldByteCount(_ count: Int?) -> Int {
        guard let count else { return 1 }
        return ByteWriter.varintByteCount(Int64(count)) + count
    }

    private static func checked(_ timestamp: Int64) throws(DurableLogError) -> Int64 {
        guard timestamp >= 0 else { throw .invalidArgument("the timestamp \(timestamp) is negative") }
        return timestamp
    }

    // MARK: Records

    mutating func append(key: RawSpan?, value: RawSpan?, headers: [LogHeader], timestamp: Int64?)
        throws(DurableLogError)
    {
        let time = try Self.checked(timestamp ?? defaultTimestamp)
        if recordCount == 0 { baseTimestamp = time }
        let length = Self.length(
            index: recordCount, timeDelta: time - baseTimestamp, key: key?.byteCount, value: value?.byteCount,
            headers)
        try makeRoom(upTo: byteCount + Self.fieldByteCount(length))
        writeVarint(Int64(length))
        // The attributes, which are unused.
        writeVarint(0)
        writeVarint(time - baseTimestamp)
        writeVarint(Int64(recordCount))
        writeField(key)
        writeField(value)
        writeVarint(Int64(headers.count))
        for header in headers {
            let name = header.name.utf8
            writeField(name.span.bytes)
            if let value = header.value { writeField(value.span.bytes) } else { writeVarint(-1) }
        }
        recordCount += 1
        maxTimestamp = max(maxTimestamp, time)
    }

    private mutating func makeRoom(upTo end: Int) throws(DurableLogError) {
        let limit = LogOptions.largestBatchByteCount
        guard end <= limit else { throw .tooLarge(byteCount: end, limit: limit) }
        guard end > buffer.byteCount else { return }
        let larger = Self.buffers.takeAlways(byteCount: min(max(end, 2 * buffer.byteCount), limit))
        larger.copy(BufferSlice(buffer, 0..<byteCount), to: 0)
        buffer = larger
    }

    @inline(__always)
    private mutating func writeVarint(_ value: Int64) {
        var rest = UInt64(bitPattern: (value << 1) ^ (value >> 63))
        let target = buffer
        var bytes = target.mutableBytes(0..<target.byteCount)
        repeat {
            let byte = UInt8(truncatingIfNeeded: rest) & 0x7F | (rest >= 0x80 ? 0x80 : 0)
            bytes.storeBytes(of: byte, toByteOffset: byteCount, as: UInt8.self)
            byteCount += 1
            rest >>= 7
        } while rest > 0
    }

    @inline(__always)
    private mutating func writeField(_ bytes: RawSpan?) {
        guard let bytes else { return writeVarint(-1) }
        writeVarint(Int64(bytes.byteCount))
        buffer.copy(bytes, to: byteCount)
        byteCount += bytes.byteCount
    }

    // MARK: The batch

    /// Completes the batch. Records that the codec does not make smaller stay uncompressed, so a batch never
    /// grows beyond the size that was checked.
    func finish(_ codec: CompressionCodec) throws(DurableLogError) -> BufferSlice {
        let records = BufferSlice(buffer, RecordBatchHeader.byteCount..<byteCount)
        if codec != .none, let compressed = try SharedCompressor.batch(of: records, codec) {
            writeHeader(of: compressed, codec)
            return compressed
        }
        let batch = BufferSlice(buffer, 0..<byteCount)
        writeHeader(of: batch, .none)
        return batch
    }

    private func writeHeader(of batch: BufferSlice, _ codec: CompressionCodec) {
        let target = batch.buffer
        var bytes = target.mutableBytes(batch.range)
        var position = 0
        func write<Value: FixedWidthInteger & BitwiseCopyable>(_ value: Value, _ bytes: inout MutableRawSpan)
        {
            bytes.storeBytes(of: value.bigEndian, toByteOffset: position, as: Value.self)
            position += MemoryLayout<Value>.size
        }
        write(Offset.zero.rawValue, &bytes)
        write(Int32(batch.byteCount - RecordBatchHeader.lengthPrefixByteCount), &bytes)
        write(LeaderEpoch.none.rawValue, &bytes)
        write(RecordBatchHeader.currentMagic, &bytes)
        position = RecordBatchHeader.checksummedFrom
        write(BatchAttributes(codec: codec).rawValue, &bytes)
        write(Int32(recordCount - 1), &bytes)
        write(baseTimestamp, &bytes)
        write(maxTimestamp, &bytes)
        write(ProducerID.none.rawValue, &bytes)
        write(ProducerEpoch.none.rawValue, &bytes)
        write(SequenceNumber.none.rawValue, &bytes)
        write(Int32(recordCount), &bytes)
        RecordBatch.updateChecksum(of: &bytes)
    }
}

/// A compressor that tasks borrow, because the contexts of the codecs are expensive to make.
private final class SharedCompressor: @unchecked Sendable {
    // @unchecked: it is either in `idle`, or used by the one call that took it from there.
    private let compressor = Compressor()
    private var output = ByteWriter()

    /// At most one for each thread, because no task suspends while it has one.
    private static let idle = Locked<[SharedCompressor]>([])
    /// A compressor keeps memory of the size of its largest batch, so it is dropped after a larger one.
    private static let keptByteCount = 2 << 20

    /// Room for a batch header, followed by the compressed records; nil if they have not become smaller.
    static func batch(of records: BufferSlice, _ codec: CompressionCodec) throws(DurableLogError)
        -> BufferSlice?
    {
        let shared = idle.withLock { $0.popLast() } ?? SharedCompressor()
        defer { if records.byteCount <= keptByteCount { idle.withLock { $0.append(shared) } } }
        shared.output.removeAll()
        do {
            try shared.compressor.compress(records.bytes, codec: codec, into: &shared.output)
        } catch {
            throw .codecUnavailable("\(error)")
        }
        let compressed = shared.output.bytes
        guard compressed.count < records.byteCount else { return nil }
        let byteCount = RecordBatchHeader.byteCount + compressed.count
        let buffer = BatchEncoder.buffers.takeAlways(byteCount: byteCount)
        buffer.copy(compressed.span.bytes, to: RecordBatchHeader.byteCount)
        return BufferSlice(buffer, 0..<byteCount)
    }
}
