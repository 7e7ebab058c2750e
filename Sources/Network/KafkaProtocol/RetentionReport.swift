public import RecordFormat

/// The size of a partition's log, and what retention deletes next. dmq's leaders add it to the response to a
/// ListOffsets request with the replica ID -2, in a tagged field of dmq's own.
///
/// | bytes | content |
/// | --- | --- |
/// | 8 | size of the log in bytes |
/// | 8 | base offset of the oldest segment; -1: retention deletes nothing |
/// | 8 | offset behind its last record |
/// | 8 | its size in bytes |
/// | 8 | its largest record timestamp |
/// | 8 | when its time is over, in milliseconds since 1970; -1: never |
/// | 8 | bytes that can be appended until it goes because of `retention.bytes`; -1: any number |
public struct RetentionReport: Sendable, Hashable {
    /// The oldest segment of a log.
    public struct Deletion: Sendable, Hashable {
        public let baseOffset: Offset
        /// Behind its last record.
        public let endOffset: Offset
        public let byteCount: Int64
        public let largestTimestamp: Timestamp
        /// Nil if `retention.ms` does not delete it.
        public let time: Timestamp?
        /// Nil if `retention.bytes` does not delete it.
        public let remainingByteCount: Int64?

        public init(
            baseOffset: Offset, endOffset: Offset, byteCount: Int64, largestTimestamp: Timestamp,
            time: Timestamp?, remainingByteCount: Int64?
        ) {
            self.baseOffset = baseOffset
            self.endOffset = endOffset
            self.byteCount = byteCount
            self.largestTimestamp = largestTimestamp
            self.time = time
            self.remainingByteCount = remainingByteCount
        }
    }

    public let byteCount: Int64
    public let next: Deletion?

    private static let numberCount = 7

    public init(byteCount: Int64, next: Deletion?) {
        self.byteCount = byteCount
        self.next = next
    }

    /// Nil if the response has no such field, as with other brokers than dmq's.
    public init?(_ fields: [UnknownTaggedField]) {
        guard let numbers = RetentionReportField.numbers(in: fields), numbers.count == Self.numberCount else {
            return nil
        }
        byteCount = numbers[0]
        next =
            numbers[1] < 0
            ? nil
            : Deletion(
                baseOffset: Offset(numbers[1]), endOffset: Offset(numbers[2]), byteCount: numbers[3],
                largestTimestamp: Timestamp(numbers[4]),
                time: numbers[5] < 0 ? nil : Timestamp(numbers[5]),
                remainingByteCount: numbers[6] < 0 ? nil : numbers[6])
    }

    public var field: UnknownTaggedField {
        let numbers = [
            byteCount, next?.baseOffset.rawValue ?? -1, next?.endOffset.rawValue ?? -1,
            next?.byteCount ?? -1, next?.largestTimestamp.rawValue ?? -1, next?.time?.rawValue ?? -1,
            next?.remainingByteCount ?? -1,
        ]
        return RetentionReportField.make(numbers: numbers)
    }
}
