// `<base offset>.txnindex`: the transactions that were aborted by a marker in the segment. Entries of 34
// bytes, big endian, without a header:
//
//   offset size field             meaning
//        0    2 version           0
//        2    8 producerID        whose transaction it was
//       10    8 firstOffset       of its first record, often in an earlier segment
//       18    8 lastOffset        of its abort marker; within the segment
//       26    8 lastStableOffset  of the partition once the marker was written
//       34
//
// Last offsets rise strictly from entry to entry, and last stable offsets never fall. A segment without
// aborted transactions has no such file. Entries are written without preallocation; a partial
// entry left by a crash is ignored. There is no checksum. Recovery rebuilds the entries of the part of the
// log that it scans, from the batch headers, the markers and the transactions open before them.

public import RecordFormat

/// A transaction that ended with an abort marker.
public struct AbortedTransaction: Hashable, Sendable {
    public let producerID: ProducerID
    public let firstOffset: Offset
    /// The offset of the abort marker.
    public let lastOffset: Offset
    /// The partition's last stable offset after the marker was written.
    public let lastStableOffset: Offset

    public init(producerID: ProducerID, firstOffset: Offset, lastOffset: Offset, lastStableOffset: Offset) {
        self.producerID = producerID
        self.firstOffset = firstOffset
        self.lastOffset = lastOffset
        self.lastStableOffset = lastStableOffset
    }
}
