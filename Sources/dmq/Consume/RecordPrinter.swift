import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// Prints fetched records on the standard output, up to `--count`.
final class RecordPrinter {
    private let options: ConsumeOptions
    private let output = Output()
    private let decompressor = Decompressor()
    private var text: [UInt8] = []
    private var json = JSONText()
    private var left: Int

    init(_ options: ConsumeOptions) {
        self.options = options
        left = options.count
    }

    /// Whether `--count` records were printed.
    var isDone: Bool { left == 0 }

    /// Prints records before `end`, and flushes the output.
    /// - Returns: the offset after the last printed record, or the next offset to read if all were printed.
    func print(_ records: FetchedRecords, before end: Offset) throws -> Offset {
        var position = records.nextPosition
        var failure: (any Error)?
        do throws(ClientError) {
            try records.forEach(decompressor) { record, type in
                if left == 0 || record.offset >= end {
                    position = min(position, record.offset)
                    return false
                }
                left -= 1
                do {
                    try write(record, type, records.partition)
                    return true
                } catch {
                    failure = error
                    return false
                }
            }
        } catch {
            // The records before the damaged batch were printed.
            failure = failure ?? error
        }
        do {
            try output.flush()
        } catch {
            throw failure ?? error
        }
        if let failure { throw failure }
        return position
    }

    private func write(
        _ record: borrowing RecordView, _ type: TimestampType, _ partition: TopicPartition
    ) throws {
        if options.writesJSON { return try writeJSON(record, type, partition) }
        text.removeAll(keepingCapacity: true)
        options.formatter.append(record, partition, to: &text)
        try output.write(text)
    }

    private func writeJSON(
        _ view: borrowing RecordView, _ type: TimestampType, _ partition: TopicPartition
    ) throws {
        let record = Record(view)
        json.removeAll()
        json.object { json in
            json.field("topic", partition.topic)
            json.field("partition", partition.partition)
            json.field("offset", record.offset.rawValue)
            json.field("timestamp", record.timestamp.rawValue)
            json.field("timestampType", type.name)
            json.bytesField("key", record.key)
            json.bytesField("value", record.value)
            json.array("headers") { json in
                for header in record.headers {
                    json.object { json in
                        json.field("key", header.name)
                        json.bytesField("value", header.value)
                    }
                }
            }
        }
        try output.line(json.text)
    }
}
