package import KafkaProtocol
package import LogStorage
package import RecordFormat

/// Asks another broker with ListOffsets what consumers with these committed offsets have still to read.
///
/// | message | bytes | content |
/// | --- | --- | --- |
/// | request | 8 for each consumer | committed offset |
/// | response | 24 for each consumer | number of records; offset and time of the first, -1 without one |
extension UnreadRecordsField {
    /// Committed offsets that one partition may be asked about: each may have the log read from the disk.
    package static let limit = 1_000

    package static func make(_ offsets: [Offset]) -> UnknownTaggedField {
        make(numbers: offsets.map(\.rawValue))
    }

    package static func readOffsets(_ fields: [UnknownTaggedField]) -> [Offset] {
        numbers(in: fields)?.prefix(limit).map { Offset($0) } ?? []
    }

    package static func make(_ records: [UnreadRecords]) -> UnknownTaggedField {
        make(
            numbers: records.flatMap { unread -> [Int64] in
                [unread.count, unread.first?.offset.rawValue ?? -1, unread.first?.timestamp.rawValue ?? -1]
            })
    }

    /// - Returns: nil if the broker does not know the field.
    package static func readRecords(_ fields: [UnknownTaggedField]) -> [UnreadRecords]? {
        guard let numbers = numbers(in: fields) else { return nil }
        return stride(from: 0, to: numbers.count - 2, by: 3).map { place in
            let (offset, timestamp) = (numbers[place + 1], numbers[place + 2])
            return UnreadRecords(
                count: max(numbers[place], 0),
                first: offset < 0 ? nil : .init(offset: Offset(offset), timestamp: Timestamp(timestamp)))
        }
    }
}
