internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat

/// A tagged field of dmq's own in the partitions of a ListOffsets request from another broker, and of the
/// response to it: what a consumer has still to read that has committed an offset. Kafka's brokers skip the
/// field.
///
/// | message | bytes | content |
/// | --- | --- | --- |
/// | request | 8 for each consumer | committed offset |
/// | response | 24 for each consumer | number of records; offset and time of the first, -1 without one |
enum UnreadRecordsField {
    private static let tag: UInt32 = 10_002
    /// Committed offsets that one partition may be asked about: each may have the log read from the disk.
    static let limit = 1_000

    static func make(_ offsets: [Offset]) -> UnknownTaggedField {
        UnknownTaggedField(tag: tag, numbers: offsets.map(\.rawValue))
    }

    static func readOffsets(_ fields: [UnknownTaggedField]) -> [Offset] {
        fields.numbers(tag: tag)?.prefix(limit).map { Offset($0) } ?? []
    }

    static func make(_ records: [UnreadRecords]) -> UnknownTaggedField {
        UnknownTaggedField(
            tag: tag,
            numbers: records.flatMap { unread -> [Int64] in
                [unread.count, unread.first?.offset.rawValue ?? -1, unread.first?.timestamp.rawValue ?? -1]
            })
    }

    /// - Returns: nil if the broker does not know the field.
    static func readRecords(_ fields: [UnknownTaggedField]) -> [UnreadRecords]? {
        guard let numbers = fields.numbers(tag: tag) else { return nil }
        return stride(from: 0, to: numbers.count - 2, by: 3).map { place in
            let (offset, timestamp) = (numbers[place + 1], numbers[place + 2])
            return UnreadRecords(
                count: max(numbers[place], 0),
                first: offset < 0 ? nil : .init(offset: Offset(offset), timestamp: Timestamp(timestamp)))
        }
    }
}
