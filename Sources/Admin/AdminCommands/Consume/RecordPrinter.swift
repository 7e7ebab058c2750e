import DMQClient
import RecordFormat
internal import SchemaFormat
import SystemIO
internal import TextFormats

/// Prints fetched records on the standard output, up to `--count`.
final class RecordPrinter {
    private let options: ConsumeOptions
    private let output = Output()
    private let decompressor = Decompressor()
    private let decoding: SchemaDecoding?
    /// Copies of the records to decode, because a record in place cannot wait for its schema.
    private var waiting: [(record: Record, type: TimestampType, deliveryCount: Int?)] = []
    private var text: [UInt8] = []
    private var json = JSONText()
    /// How many more records `--count` allows.
    private(set) var left: Int

    init(_ options: ConsumeOptions, _ client: Client) {
        self.options = options
        decoding = options.decodes ? SchemaDecoding(client) : nil
        left = options.count
    }

    /// Whether `--count` records were printed.
    var isDone: Bool { left == 0 }
    /// Whether `--decode` has failed for a key or value.
    var hasUndecoded: Bool { decoding?.hasFailed ?? false }

    /// Prints records before `end`, and flushes the output.
    /// - Returns: the offset after the last printed record, or the next offset to read if all were printed.
    func show(_ records: FetchedRecords, before end: Offset) async throws -> Offset {
        let stop = try await printEach(of: records.partition, before: end) { visit in
            try records.forEach(decompressor) { record, type in visit(record, type, nil) }
        }
        return min(stop, records.nextPosition)
    }

    /// Prints acquired records, and flushes the output.
    /// - Returns: an offset before which all were printed.
    func show(_ batch: ShareBatch) async throws -> Offset {
        try await printEach(of: batch.partition, before: Offset(.max)) { visit in
            try batch.forEach(decompressor) { record, type, count in visit(record, type, count) }
        }
    }

    /// Gets a record with its delivery count, and returns false to stop.
    private typealias Visitor = (borrowing RecordView, TimestampType, Int?) -> Bool

    /// - Returns: the offset of the first record that was not printed, or the greatest offset.
    private func printEach(
        of partition: TopicPartition, before end: Offset, _ forEach: (Visitor) throws -> Void
    ) async throws -> Offset {
        var position = Offset(.max)
        var failure: (any Error)?
        do {
            try forEach { record, type, deliveryCount in
                if left == 0 || record.offset >= end {
                    position = record.offset
                    return false
                }
                left -= 1
                do {
                    try write(record, type, partition, deliveryCount)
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
            if let decoding { try await writeWaiting(of: partition, decoding) }
            try output.flush()
        } catch {
            throw failure ?? error
        }
        if let failure { throw failure }
        return position
    }

    private func write(
        _ record: borrowing RecordView, _ type: TimestampType, _ partition: TopicPartition,
        _ deliveryCount: Int?
    ) throws {
        if decoding != nil { return waiting.append((Record(record), type, deliveryCount)) }
        if options.writesJSON { return try writeJSON(Record(record), type, partition, deliveryCount) }
        text.removeAll(keepingCapacity: true)
        options.formatter.append(record, partition, to: &text)
        try output.write(text)
    }

    private func writeWaiting(of partition: TopicPartition, _ decoding: SchemaDecoding) async throws {
        let showsKey = options.writesJSON || options.formatter.hasKey
        let showsValue = options.writesJSON || options.formatter.hasValue
        for (record, type, deliveryCount) in exchange(&waiting, with: []) {
            let key = showsKey ? await decoding.decode(.key, of: record, in: partition) : nil
            let value = showsValue ? await decoding.decode(.value, of: record, in: partition) : nil
            if options.writesJSON {
                try writeJSON(record, type, partition, deliveryCount, key: key, value: value)
                continue
            }
            var shown = record
            shown.key = key?.shown ?? record.key
            shown.value = value?.shown ?? record.value
            text.removeAll(keepingCapacity: true)
            options.formatter.append(shown, partition, to: &text)
            try output.write(text)
        }
    }

    private func writeJSON(
        _ record: Record, _ type: TimestampType, _ partition: TopicPartition, _ deliveryCount: Int?,
        key: SchemaDecoding.Outcome? = nil, value: SchemaDecoding.Outcome? = nil
    ) throws {
        json.removeAll()
        json.object { json in
            json.field("topic", partition.topic)
            json.field("partition", partition.partition)
            json.field("offset", record.offset.rawValue)
            json.field("timestamp", record.timestamp.rawValue)
            json.field("timestampType", type.name)
            if let deliveryCount { json.field("deliveryCount", deliveryCount) }
            json.contentFields(of: record, key: key, value: value)
        }
        try output.line(json.text)
    }
}

extension JSONText {
    /// Writes the key, value and headers of a record.
    mutating func contentFields(
        of record: Record, key: SchemaDecoding.Outcome? = nil, value: SchemaDecoding.Outcome? = nil
    ) {
        partFields("key", record.key, key)
        partFields("value", record.value, value)
        array("headers") { json in
            for header in record.headers {
                json.object { json in
                    json.field("key", header.name)
                    if !header.name.utf8.elementsEqual(header.key) {
                        json.field("keyHex", Self.hexadecimal(header.key))
                    }
                    json.bytesField("value", header.value)
                }
            }
        }
    }
}
