public import RecordFormat
public import SystemIO

/// The result of validating the records of a client's batch. An append that has it does not parse them again.
public enum RecordsVerdict: Sendable {
    /// `hasKeys` is false if keys were not required.
    case valid(earliest: Timestamp, latest: Timestamp, hasKeys: Bool)
    case invalid(RecordBatchError)
    /// With the topic's codec, the batch has at least this many bytes, which is more than the topic allows.
    case tooLarge(byteCount: Int)
}

/// The result of `CodecWork`.
public struct PreparedBatch: Sendable {
    /// For `AppendOptions.verdict`.
    public let verdict: RecordsVerdict
    /// The batch with the topic's codec, to be appended instead of the client's.
    public var recompressed: BufferSlice?
}

/// The decompression, validation and recompression of a client's batch. It does not use the log, so a broker
/// can do it before the append, and on another thread if it is long.
public struct CodecWork: Sendable {
    /// How much work one produce request may cause on a lane, in the units of `cost`: about 2 ms.
    public static let laneBudget = 4 << 20
    /// Compressed records are expected to grow by this factor. A batch is not begun on the lane if that would
    /// exceed the budget.
    private static let expectedRatio = 4

    private let batch: BufferSlice
    private let header: RecordBatchHeader
    private let requiresKeys: Bool
    /// Nil if the batch keeps its codec.
    private let target: StoredCompression?
    private let maximumBatchByteCount: Int

    /// Nil if the batch needs no codec, or if the log refuses it before it looks at the records.
    init?(_ batch: BufferSlice, _ configuration: LogConfiguration) {
        guard let header = try? RecordBatchHeader(parsing: batch.bytes), header.byteCount == batch.byteCount,
            header.byteCount <= configuration.maximumBatchByteCount, let codec = header.attributes.codec
        else { return nil }
        target = configuration.compression?.codec == codec ? nil : configuration.compression
        guard target != nil || codec != .none && configuration.parsesRecords(of: header) else { return nil }
        (self.batch, self.header) = (batch, header)
        requiresKeys = configuration.cleanupPolicy.contains(.compact)
        maximumBatchByteCount = configuration.maximumBatchByteCount
    }

    /// Whether the batch gets another codec, which takes far longer than validation.
    public var recompresses: Bool { target != nil }

    /// Does the work, however long it takes. On any thread.
    public func run(_ decompressor: Decompressor, _ compressor: Compressor) -> PreparedBatch {
        var byteCount = 0
        return run(decompressor, compressor, limit: RecordBatch.maximumRecordsByteCount, &byteCount)
    }

    /// Does the work with the codecs of the log's lane, if `budget` covers it, and subtracts the cost.
    /// - Returns: nil if the work is too long.
    public func run(onLaneOf log: PartitionLog, budget: inout Int) -> PreparedBatch? {
        let cost = cost
        let ratio = header.attributes.codec == CompressionCodec.none ? 1 : Self.expectedRatio
        guard batch.byteCount * ratio * cost <= budget else { return nil }
        let context = log.lane.scanContext
        // The cost of an invalid batch is not known, so it uses up the budget.
        var byteCount = budget / cost
        let prepared = run(context.decompressor, context.compressor, limit: budget / cost, &byteCount)
        budget = max(budget - byteCount * cost, 0)
        if case .invalid(.decompressedTooLarge) = prepared.verdict { return nil }
        return prepared
    }

    /// The time for a decompressed byte, relative to reading LZ4.
    private var cost: Int {
        let reading =
            switch header.attributes.codec ?? .none {
            case .none, .lz4: 1
            case .snappy, .zstd: 2
            case .gzip: 8
            }
        guard let target else { return reading }
        let isFast = target.level == nil || target.level == target.codec.defaultLevel
        let writing =
            switch target.codec {
            case .none: 1
            case .snappy: 6
            case .lz4: isFast ? 6 : 256
            case .zstd: isFast ? 12 : 2048
            case .gzip: isFast ? 64 : 256
            }
        return 2 * reading + writing
    }

    /// - Parameter byteCount: set to the decompressed size, if the records are valid.
    private func run(
        _ decompressor: Decompressor, _ compressor: Compressor, limit: Int, _ byteCount: inout Int
    ) -> PreparedBatch {
        do throws(RecordBatchError) {
            if target != nil {
                // The log sees only the new batch, whose checksum is computed here.
                try RecordBatch.validate(batch.bytes, header: header)
                try RecordBatch.validateFraming(batch.bytes, header: header)
            }
            let summary = try RecordBatch.validateRecords(
                batch.bytes, header: header, decompressor: decompressor, maximumByteCount: limit,
                requireKeys: requiresKeys)
            byteCount = summary.byteCount
            let valid = RecordsVerdict.valid(
                earliest: summary.minTimestamp, latest: summary.maxTimestamp, hasKeys: requiresKeys)
            guard let target else { return PreparedBatch(verdict: valid) }
            switch try RecordBatch.recompressed(
                batch.bytes, header: header, summary: summary, codec: target.codec, level: target.level,
                maximumByteCount: maximumBatchByteCount, decompressor: decompressor, compressor: compressor)
            {
            case .batch(let bytes):
                return PreparedBatch(verdict: valid, recompressed: BufferSlice(IOBuffer(copying: bytes)))
            case .tooLarge(let byteCount): return PreparedBatch(verdict: .tooLarge(byteCount: byteCount))
            // The batch is stored as it was sent.
            case .failed: return PreparedBatch(verdict: valid)
            }
        } catch {
            return PreparedBatch(verdict: .invalid(error))
        }
    }
}

extension LogConfiguration {
    /// Whether the records of a client's batch are validated.
    ///
    /// Some clients put no largest timestamp, or a wrong one, into the batch header, but retention and
    /// timestamp lookups need it. So it is taken from the records whenever they are parsed. With CreateTime
    /// they are always parsed if the header's value is missing or below the base timestamp.
    @inline(__always)
    func parsesRecords(of header: RecordBatchHeader) -> Bool {
        switch recordValidation {
        case .all: return true
        case .uncompressed where header.attributes.codec == CompressionCodec.none: return true
        case .none, .uncompressed:
            let isTimeless = header.maxTimestamp == .none || header.maxTimestamp < header.baseTimestamp
            return cleanupPolicy.contains(.compact) || isTimeless && timestampType == .createTime
        }
    }

    /// False for most batches without compression. Cheaper than making a `CodecWork`.
    @inline(__always)
    func mayNeedCodec(_ batch: BufferSlice) -> Bool {
        compression != nil || RecordBatchHeader.codec(of: batch.bytes) != CompressionCodec.none
    }
}

extension PartitionLog {
    /// Whether `codecWork(for:)` can have a result.
    public func mayNeedCodec(_ batch: BufferSlice) -> Bool { configuration.mayNeedCodec(batch) }

    /// The work with codecs that appending a client's batch takes; nil if there is none.
    public func codecWork(for batch: BufferSlice) -> CodecWork? { CodecWork(batch, configuration) }
}
