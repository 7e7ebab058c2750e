internal import Base
internal import RecordFormat
internal import SystemIO

/// The clock and the reusable buffers for scanning a log. Used by one thread at a time. A caller must be done
/// with the buffer before it calls other code that may use it.
final class ScanContext {
    let timeSource: any TimeSource
    let buffer = IOBuffer(byteCount: ScanContext.bufferByteCount)
    /// A larger buffer, for scans that verify checksums and so read all bytes.
    lazy var checksumBuffer = IOBuffer(byteCount: 128 << 10)
    let decompressor = Decompressor()
    let compressor = Compressor()
    let refusedTimestamp = Locked<(time: Int64, lead: Int64)?>(nil)

    /// The scan buffer's size: enough for the headers between two index entries, yet cheap to fill.
    static let bufferByteCount = 8192

    init(timeSource: any TimeSource) { self.timeSource = timeSource }

    var now: Timestamp { Timestamp(timeSource.wallClockMilliseconds()) }
    var expiryTime: Timestamp { Timestamp(timeSource.clusterTime().forExpiry) }

    /// The time from which a batch's producer expires: the leader's stamp if the batch has one, or else the
    /// present. A batch that is copied or replayed is older than that, so its producer is only kept longer.
    func appendTime(of header: RecordBatchHeader) -> Timestamp {
        header.attributes.timestampType == .logAppendTime
            ? header.maxTimestamp : Timestamp(timeSource.clusterTime().latest)
    }
}
