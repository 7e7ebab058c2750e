internal import Base
internal import LogStorage
internal import RecordFormat

/// The settings of a ``DurableLog``. They are not stored, so each opening may have others.
public struct LogOptions: Sendable, Hashable {
    /// The size of the log's files, from 1 KiB to 1 GiB. Space is freed by whole segments.
    public var segmentByteCount: Int
    /// The limit for one append before compression, from 128 bytes to 64 MiB. A smaller
    /// ``segmentByteCount`` takes its place.
    public var maximumBatchByteCount: Int
    /// The most bytes that appends may have under way. Further appends wait, in the order of their calls.
    public var bufferByteCount: Int
    /// Which old records are deleted.
    public var retention: RetentionPolicy

    /// Creates options.
    public init(
        segmentByteCount: Int = 256 << 20, maximumBatchByteCount: Int = 1 << 20,
        bufferByteCount: Int = 32 << 20, retention: RetentionPolicy = RetentionPolicy()
    ) {
        self.segmentByteCount = segmentByteCount
        self.maximumBatchByteCount = maximumBatchByteCount
        self.bufferByteCount = bufferByteCount
        self.retention = retention
    }

    /// A reader holds a whole batch in memory, and its records beside it.
    static let largestBatchByteCount = 64 << 20

    var batchLimit: Int { min(maximumBatchByteCount, segmentByteCount) }

    func validate() throws(DurableLogError) {
        let limits = [
            ("segmentByteCount", segmentByteCount, 1 << 10...1 << 30),
            ("maximumBatchByteCount", maximumBatchByteCount, 128...Self.largestBatchByteCount),
            ("bufferByteCount", bufferByteCount, 1...Int.max),
        ]
        for (name, value, allowed) in limits where !allowed.contains(value) {
            throw .invalidArgument(
                "\(name) is \(value), and must be from \(allowed.lowerBound) to \(allowed.upperBound)")
        }
        try retention.validate()
    }

    var configuration: LogConfiguration {
        var configuration = LogConfiguration()
        configuration.segmentByteCount = segmentByteCount
        configuration.maximumBatchByteCount = batchLimit
        configuration.fileDeleteDelayMilliseconds = 0
        // `isOnlyCopy` stays off: with it, a log that has lost its end would silently reuse those offsets.
        retention.apply(to: &configuration)
        return configuration
    }
}

/// The age and the size beyond which a log deletes its oldest segments. The default keeps all records.
public struct RetentionPolicy: Sendable, Hashable {
    /// A segment is deleted when the timestamps of all its records are older than this.
    public var age: Duration?
    /// A segment is deleted when the later ones have at least this many bytes.
    public var byteCount: Int64?

    /// Creates a policy. Nil stands for no limit.
    public init(age: Duration? = nil, byteCount: Int64? = nil) {
        self.age = age
        self.byteCount = byteCount
    }

    func validate() throws(DurableLogError) {
        guard age ?? .zero >= .zero, byteCount ?? 0 >= 0 else {
            throw .invalidArgument("a limit of retention is negative; nil stands for no limit")
        }
    }

    func apply(to configuration: inout LogConfiguration) {
        configuration.retentionMilliseconds = age?.wholeMilliseconds ?? -1
        configuration.retentionByteCount = byteCount ?? -1
        // Without rolls by age, a slow log would keep its first records until their segment is full.
        configuration.segmentMilliseconds = age.map { max($0.wholeMilliseconds, 1000) } ?? .max
    }
}

/// Which failures the records of an append survive once it has returned.
public enum AppendDurability: Sendable, Hashable, CaseIterable {
    /// The records are on stable storage, with all earlier ones. They survive a power failure.
    case synced
    /// The records are in the page cache. They survive the end of the process, and are synced within a
    /// minute.
    case written
}

/// The compression of a batch. Each codec needs the package trait of its name.
public enum LogCodec: Sendable, Hashable, CaseIterable {
    case none, gzip, snappy, lz4, zstd

    var stored: CompressionCodec {
        switch self {
        case .none: .none
        case .gzip: .gzip
        case .snappy: .snappy
        case .lz4: .lz4
        case .zstd: .zstd
        }
    }
}
