internal import RecordFormat
internal import SystemIO

/// Uncompressed records, written directly into the memory from which their batch is sent. The bytes are those
/// of `RecordBatchBuilder`, with which each record would be copied three times.
struct InPlaceRecords {
    /// Pooled memory comes in pages, most of which smaller batches would waste.
    static let smallestBatchByteCount = 4096

    private let pool: BufferPool
    private var buffer: IOBuffer
    private var count: Int32 = 0
    private var baseTimestamp = Timestamp.none
    private var maxTimestamp = Timestamp.none
    private(set) var byteCount = RecordBatchHeader.byteCount

    /// - Parameter capacity: the expected size of the batch.
    init(_ pool: BufferPool, capacity: Int) {
        let capacity = max(capacity, Self.smallestBatchByteCount)
        self.pool = pool
        buffer = pool.takeAlways(byteCount: capacity)
    }

    mutating func append(timestamp: Timestamp, key: RawSpan?, value: RawSpan?, headers: [RecordHeader]) {
        if count == 0 { (baseTimestamp, maxTimestamp) = (timestamp, timestamp) }
        if timestamp.rawValue > maxTimestamp.rawValue { maxTimestamp = timestamp }
        let delta = Int(timestamp.rawValue &- baseTimestamp.rawValue)
        var length = 1 + Self.size(delta) + Self.size(Int(count)) + Self.size(headers.count)
        length += Self.fieldSize(key?.byteCount) + Self.fieldSize(value?.byteCount)
        for header in headers {
            length += Self.fieldSize(header.key.count) + Self.fieldSize(header.value?.count)
        }
        let end = byteCount + Self.size(length) + length
        if end > buffer.byteCount { grow(to: end) }
        write(length)
        // The attributes, which are unused.
        write(0)
        write(delta)
        write(Int(count))
        if let key { write(field: key) } else { write(-1) }
        if let value { write(field: value) } else { write(-1) }
        write(headers.count)
        for header in headers {
            write(field: header.key.span.bytes)
            if let value = header.value { write(field: value.span.bytes) } else { write(-1) }
        }
        count += 1
    }

    /// Writes the header with the checksum, and returns the batch.
    func finish(
        _ identity: ProducerIdentity?, _ sequence: SequenceNumber, isTransactional: Bool,
        scratch: inout ByteWriter
    ) -> BufferSlice {
        let (id, epoch) = (identity?.id ?? ProducerID.none, identity?.epoch ?? ProducerEpoch.none)
        scratch.removeAll()
        // RecordBatchHeader.swift has the byte table.
        let (magic, checksum): (Int8, UInt32) = (2, 0)
        scratch.write(Offset.zero.rawValue)
        scratch.write(Int32(byteCount - RecordBatchHeader.lengthPrefixByteCount))
        scratch.write(LeaderEpoch.none.rawValue)
        scratch.write(magic)
        scratch.write(checksum)
        scratch.write(BatchAttributes(isTransactional: isTransactional).rawValue)
        scratch.write(count - 1)
        scratch.write(baseTimestamp.rawValue)
        scratch.write(maxTimestamp.rawValue)
        scratch.write(id.rawValue)
        scratch.write(epoch.rawValue)
        scratch.write(sequence.rawValue)
        scratch.write(count)
        let buffer = buffer
        buffer.copy(scratch.bytes.span.bytes, to: 0)
        var bytes = buffer.mutableBytes(0..<byteCount)
        RecordBatch.assign(producerID: id, producerEpoch: epoch, baseSequence: sequence, in: &bytes)
        return BufferSlice(buffer, 0..<byteCount)
    }

    private mutating func grow(to end: Int) {
        let (old, capacity) = (buffer, max(end, 2 * buffer.byteCount))
        buffer = pool.takeAlways(byteCount: capacity)
        buffer.copy(old.bytes(0..<byteCount), to: 0)
    }

    private static func size(_ number: Int) -> Int { ByteWriter.varintByteCount(Int64(number)) }

    private static func fieldSize(_ count: Int?) -> Int { count.map { size($0) + $0 } ?? 1 }

    /// Appends a zigzag varint.
    @inline(__always)
    private mutating func write(_ number: Int) {
        let buffer = buffer
        var bytes = buffer.mutableBytes(0..<buffer.byteCount)
        var rest = UInt(bitPattern: (number << 1) ^ (number >> 63))
        repeat {
            let byte = UInt8(truncatingIfNeeded: rest) | (rest >= 0x80 ? 0x80 : 0)
            bytes.storeBytes(of: byte, toByteOffset: byteCount, as: UInt8.self)
            byteCount += 1
            rest >>= 7
        } while rest != 0
    }

    @inline(__always)
    private mutating func write(field: RawSpan) {
        write(field.byteCount)
        buffer.copy(field, to: byteCount)
        byteCount += field.byteCount
    }
}
