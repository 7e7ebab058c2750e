internal import Base
internal import ClusterTools
internal import CommandSupport
import DMQClient
internal import RecordForm
import RecordFormat
internal import SchemaFormat
internal import Settings
import SystemIO
internal import TextFormats

/// Prints fetched records on the standard output, up to `--count`.
final class RecordPrinter {
    private let options: ConsumeOptions
    private let client: Client
    private let isTerminal = StandardStream.output.isTerminal
    private let output = Output()
    private let decompressor = Decompressor()
    private let decoding: SchemaDecoding?
    /// Copies, because a record in place cannot wait for its schema.
    private var waiting: [(record: Record, type: TimestampType, deliveryCount: Int?)] = []
    private var text: [UInt8] = []
    /// The number of partitions of the topic that is being printed.
    private var partitionCount: Int?
    /// For each topic of an export, the settings that its next line carries: only the first line has any.
    private var topicSettings: NameDictionary<[(name: String, value: String)]> = [:]
    private var json = JSONText()
    /// How many more records `--count` allows.
    private(set) var left: Int

    init(_ options: ConsumeOptions, _ client: Client) {
        self.options = options
        self.client = client
        let parts = RecordPart.allCases.filter {
            options.writesJSON || ($0 == .key ? options.formatter.hasKey : options.formatter.hasValue)
        }
        let needsSchemas = options.decodes || options.writesJSON
        decoding = needsSchemas ? SchemaDecoding(client, decodes: options.decodes, parts: parts) : nil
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
        if options.writesJSON { partitionCount = try? await client.topic(partition.topic).partitions.count }
        if options.writesJSON, options.exits, options.shareGroup == nil, topicSettings[partition.topic] == nil
        {
            let defaults = TopicSettingValues(broker: SettingValues(), own: [:], replicationFactor: 1)
            // Reading a topic needs no permission to describe its settings.
            let retention = try? await TopicRetention(of: partition.topic, client)
            let needed = retention?.settingsNeeded(under: defaults.text) ?? []
            // Several topics may be imported into one, which must not compact the records of the others.
            let isAlone = options.topics.patterns.isEmpty && options.topics.names.count == 1
            topicSettings[partition.topic] =
                isAlone || needed.isEmpty
                ? needed : TopicRetention.unlimited.settingsNeeded(under: defaults.text)
        }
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
        if decoding == nil, !isTerminal {
            text.removeAll(keepingCapacity: true)
            options.formatter.append(record, partition, to: &text)
            return try output.write(text)
        }
        let copy = Record(record)
        guard let decoding else { return try writeText(copy, [], partition) }
        guard waiting.isEmpty, let decoded = decoding.known(copy, in: partition) else {
            return waiting.append((copy, type, deliveryCount))
        }
        try write(copy, decoded, type, partition, deliveryCount)
    }

    private func writeWaiting(of partition: TopicPartition, _ decoding: SchemaDecoding) async throws {
        for (record, type, deliveryCount) in exchange(&waiting, with: []) {
            try write(record, await decoding.describe(record, in: partition), type, partition, deliveryCount)
        }
    }

    private func write(
        _ record: Record, _ decoded: [DecodedPart], _ type: TimestampType, _ partition: TopicPartition,
        _ deliveryCount: Int?
    ) throws {
        guard options.writesJSON else { return try writeText(record, decoded, partition) }
        let settings = topicSettings[partition.topic] ?? []
        if !settings.isEmpty { topicSettings[partition.topic] = [] }
        json.removeAll()
        json.object { json in
            json.recordFields(record, decoded, type, partition, deliveryCount: deliveryCount)
            if let partitionCount { json.field("partitionCount", partitionCount) }
            if settings.isEmpty { return }
            json.object("topicSettings") { json in for (name, value) in settings { json.field(name, value) } }
        }
        try output.line(json)
    }

    private func writeText(_ record: Record, _ decoded: [DecodedPart], _ partition: TopicPartition) throws {
        var shown = record
        for one in decoded {
            guard let json = one.text else { continue }
            let escaped = Array(escapingControls(String(decoding: json, as: UTF8.self)).utf8)
            if one.part == .key { shown.key = escaped } else { shown.value = escaped }
        }
        text.removeAll(keepingCapacity: true)
        options.formatter.append(shown, partition, isForTerminal: isTerminal, to: &text)
        try output.write(text)
    }
}

extension JSONText {
    /// Writes a record as `dmq consume --json` prints it.
    mutating func recordFields(
        _ record: Record, _ decoded: [DecodedPart], _ type: TimestampType, _ partition: TopicPartition,
        deliveryCount: Int?
    ) {
        field("topic", partition.topic)
        field("partition", partition.partition)
        field("offset", record.offset.rawValue)
        field("timestamp", record.timestamp.rawValue)
        field("timestampType", type.name)
        if let deliveryCount { field("deliveryCount", deliveryCount) }
        RecordWriter.commandLine.write(record, decoded, to: &self)
    }
}
