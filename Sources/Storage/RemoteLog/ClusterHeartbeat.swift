// In the frame of BucketFormat.swift with the magic "DMQH": writtenMilliseconds (8), periodMilliseconds (8)

public import RecordFormat

/// A cluster rewrites this object while it runs, so that a restore can tell it from a lost cluster.
public struct ClusterHeartbeat: BucketFormat, Equatable {
    public static var magic: String { "DMQH" }
    /// The longest interval that a broker aims at. A restore directly after a loss waits for a few of them.
    public static let longestIntervalMilliseconds: Int64 = 10_000

    public let writtenMilliseconds: Int64
    /// The next heartbeat is due within this time.
    public let periodMilliseconds: Int64

    public init(writtenMilliseconds: Int64, periodMilliseconds: Int64) {
        self.writtenMilliseconds = writtenMilliseconds
        self.periodMilliseconds = periodMilliseconds
    }

    public init?(from reader: inout ByteReader) throws(ByteReaderError) {
        self.init(writtenMilliseconds: try reader.read(), periodMilliseconds: try reader.read())
    }

    public func write(to writer: inout ByteWriter) {
        writer.write(writtenMilliseconds)
        writer.write(periodMilliseconds)
    }
}
