import LogStorage
import RecordFormat
import SystemIO

@testable import Replication

/// The records of a log, each as a number that tells it from others.
struct MirroredRecords {
    /// By offset; nil below the log start, and where compaction has removed a record.
    private(set) var all: [UInt64?]
    /// Of a compacted log: the newest record with each key. A record without a value is as good as none.
    private(set) var newest: [[UInt8]: (offset: Int, hasValue: Bool)] = [:]
    /// The keys of tombstones, by offset.
    private(set) var tombstones: [Int: [UInt8]] = [:]

    init(from start: Offset) { all = Array(repeating: nil, count: Int(start.rawValue)) }

    /// Reads what was written since the last call.
    /// - Parameter identity: of the records in a batch; nil: the log is compacted, which changes batches.
    /// - Returns: what is wrong.
    mutating func read(_ log: PartitionLog, _ identity: ((RecordBatchHeader) -> UInt64)?) throws -> String? {
        while Int64(all.count) < log.writtenEndOffset.rawValue {
            let next = all.count
            let read = try log.read(
                from: max(Offset(Int64(next)), log.logStartOffset), maximumByteCount: 1 << 20,
                limit: .logEnd)
            guard let slice = read.slice else {
                return "\(log.partition): nothing at \(next), written up to \(log.writtenEndOffset)"
            }
            let bytes = try ParkedFetch.copy(slice)
            var position = 0
            while position < bytes.byteCount {
                let header = try RecordBatchHeader(
                    parsing: bytes.bytes.extracting(position..<bytes.byteCount))
                let batch = bytes.bytes.extracting(position..<(position + header.byteCount))
                position += header.byteCount
                if let identity {
                    if header.baseOffset.rawValue > all.count {
                        return "\(log.partition): no records from \(all.count) to \(header.baseOffset)"
                    }
                    let number = identity(header)
                    while all.count < header.nextOffset.rawValue { all.append(number) }
                } else {
                    try recordBatch(batch, header)
                }
            }
            // Nothing would be read in the next round either.
            if all.count == next { return "\(log.partition): no batch after \(next)" }
        }
        return nil
    }

    private mutating func recordBatch(_ batch: RawSpan, _ header: RecordBatchHeader) throws {
        let records = try RecordBatch.records(of: batch, header: header, decompressor: Decompressor())
        for record in records where record.offset.rawValue >= all.count {
            let offset = Int(record.offset.rawValue)
            while all.count < offset { all.append(nil) }
            let (key, value) = (record.key ?? [], record.value ?? [])
            all.append(Self.hash(key) &* 31 ^ Self.hash(value))
            // An aborted record replaces none, and markers have keys of their own.
            if header.attributes.isControl || header.attributes.isTransactional { continue }
            newest[Array(key)] = (offset, record.value != nil)
            if record.value == nil { tombstones[offset] = Array(key) }
        }
        while all.count < header.nextOffset.rawValue { all.append(nil) }
    }

    private static func hash(_ bytes: some Sequence<UInt8>) -> UInt64 {
        bytes.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }
}
