internal import RecordFormat
internal import SystemIO

/// Collects records in the memory that a ``DurableLog`` writes to its file.
///
/// ```swift
/// var batch = LogBatch(capacity: 64 << 10)
/// for line in lines { try batch.append(key: nil, value: line.span.bytes) }
/// try await log.append(batch)
/// ```
///
/// Each record is copied once, and needs no allocation. Appending consumes the batch, and later batches reuse
/// its memory.
public struct LogBatch: ~Copyable, Sendable {
    private var encoder: BatchEncoder

    /// Creates an empty batch. Records without a timestamp get the time of this call.
    /// - Parameter capacity: the expected ``byteCount``. A batch that grows beyond it moves its records.
    public init(capacity: Int = 16 << 10) {
        self.init(capacity: capacity, defaultTimestamp: LogPlatform.system.clock.wallClockMilliseconds())
    }

    init(capacity: Int, defaultTimestamp: Int64) {
        encoder = BatchEncoder(capacity: capacity, defaultTimestamp: defaultTimestamp)
    }

    /// The number of records.
    public var count: Int { encoder.recordCount }

    /// The size before compression, which ``LogOptions/maximumBatchByteCount`` limits.
    public var byteCount: Int { encoder.byteCount }

    /// Adds a record. After an error the batch is unchanged.
    /// - Parameter timestamp: milliseconds since the Unix epoch.
    /// - Throws: if the timestamp is negative, or the batch would exceed 64 MiB.
    public mutating func append(
        key: RawSpan?, value: RawSpan?, headers: [LogHeader] = [], timestamp: Int64? = nil
    ) throws(DurableLogError) {
        try encoder.append(key: key, value: value, headers: headers, timestamp: timestamp)
    }

    /// Adds a record, as ``append(key:value:headers:timestamp:)`` does.
    public mutating func append(_ record: NewRecord) throws(DurableLogError) {
        let (headers, time) = (record.headers, record.timestamp)
        switch (record.key, record.value) {
        case (let key?, let value?):
            try append(key: key.span.bytes, value: value.span.bytes, headers: headers, timestamp: time)
        case (let key?, nil): try append(key: key.span.bytes, value: nil, headers: headers, timestamp: time)
        case (nil, let value?):
            try append(key: nil, value: value.span.bytes, headers: headers, timestamp: time)
        case (nil, nil): try append(key: nil, value: nil, headers: headers, timestamp: time)
        }
    }

    /// The batch as it is stored; nil if it has no records. No record may be added afterwards.
    func finish(_ codec: LogCodec) throws(DurableLogError) -> BufferSlice? {
        count == 0 ? nil : try encoder.finish(codec.stored)
    }
}
