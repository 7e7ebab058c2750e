internal import ClusterTools
internal import CommandSupport
@_spi(Commands) import DMQClient
import RecordFormat
import Settings

/// Reads the dead letters that a share group has now, and remembers which were sent back.
final class DeadLetterReader {
    /// A dead letter with the time at which it was written.
    typealias Entry = (letter: DeadLetter, time: Timestamp)

    private let group: String
    private let progressGroup: String
    private let client: Client
    private let consumer: Consumer
    private var range: ReadingRange
    private var left: Int
    /// The offsets after the letters that were returned since the progress was saved.
    private var positions: [TopicPartition: Offset] = [:]

    /// - Parameter includesSent: also reads letters that were sent back before.
    init(group: String, includesSent: Bool, limit: Int, _ client: Client) async throws {
        let (admin, setting) = (Admin(client), GroupSetting.deadLetterTopic.name)
        let entries = try await admin.describeSettings(of: .group(group), names: [setting])
        guard let topic = entries.first(where: { $0.name == setting })?.value, !topic.isEmpty else {
            if try await admin.describeGroup(group).state == "Dead" { throw CommandFailure.noQueue(group) }
            throw CommandFailure(
                "group \(group) has no dead-letter topic; set \(setting) with dmq config set --group")
        }
        self.group = group
        self.client = client
        progressGroup = Redrive.progressGroup(of: group)
        left = limit
        let sent = includesSent ? [:] : try await admin.offsets(of: progressGroup, isShareGroup: true)
        let partitions = try await PartitionChoice([topic]).partitions(client)
        var starts: [TopicPartition: StartPosition] = [:]
        for (partition, first) in try await client.offsets(partitions, .earliest) {
            starts[partition] = .offset(max(first.offset, sent[partition]?.offset ?? .zero))
            positions[partition] = max(first.offset, sent[partition]?.offset ?? .zero)
        }
        range = try await ReadingRange(starts, client, isolation: .readUncommitted)
        if let error = range.unavailable.errors.values.first { throw error }
        consumer = try Consumer(client)
        consumer.assign(range.starts)
    }

    /// The group's letters in the next fetch; nil after the last one.
    func next() async throws -> [Entry]? {
        if range.isDone || left == 0 { return nil }
        guard let fetched = try await consumer.fetch(milliseconds: client.configuration.apiMilliseconds)
        else {
            throw CommandFailure("the dead-letter topic cannot be read; see dmq cluster health")
        }
        guard let end = range.ends[fetched.partition] else { return [] }
        var position = min(end, fetched.nextPosition)
        var entries: [Entry] = []
        for record in try fetched.records() where record.offset < position {
            guard let letter = DeadLetter(record.record), letter.group == group else { continue }
            entries.append((letter, record.timestamp))
            left -= 1
            if left == 0 { position = record.nextOffset }
        }
        range.advance(fetched.partition, to: position)
        positions[fetched.partition] = position
        return entries
    }

    /// Later readers begin after the letters that `next` has returned.
    func saveProgress() async throws {
        if positions.isEmpty { return }
        for result in try await Admin(client).setShareGroupOffsets(of: progressGroup, positions).values {
            try result.get()
        }
        positions = [:]
    }
}

/// Reads the records that dead letters without a copy refer to.
struct OriginalRecords {
    private let client: Client
    /// The latest fetch. Neighbouring dead letters often come from the same batches.
    private var recent: (partition: TopicPartition, records: [Offset: Record], batches: [RecordBatchHeader])?

    init(_ client: Client) { self.client = client }

    /// The key, value and headers of a letter; nil if it has no copy and the original is deleted or replaced.
    mutating func content(of letter: DeadLetter) async throws -> Record? {
        if let content = letter.content { return content }
        guard let record = try await record(at: letter.offset, of: letter.partition),
            let batch = recent?.batches.first(where: { $0.lastOffset >= record.offset })
        else { return nil }
        return letter.isAbout(record, producer: batch.producerID) ? record : nil
    }

    private mutating func record(at offset: Offset, of partition: TopicPartition) async throws -> Record? {
        if recent?.partition == partition, let record = recent?.records[offset] { return record }
        guard try await ExistingPartitions([partition], Admin(client)).deleted.isEmpty else { return nil }
        // A fetch at the end of a shorter log would wait in vain.
        if let end = try await client.offsets([partition], .latest)[partition], offset >= end.offset {
            return nil
        }
        var configuration = ConsumerConfiguration()
        (configuration.partitionByteCount, configuration.prefetchByteCount) = (64 << 10, 1)
        let consumer = try Consumer(client, configuration)
        defer { consumer.close() }
        consumer.assign([partition: .offset(offset)])
        do {
            guard let fetched = try await consumer.fetch(milliseconds: client.configuration.apiMilliseconds)
            else {
                throw CommandFailure(
                    "offset \(offset) of \(partition) cannot be read; see dmq cluster health")
            }
            let records = try fetched.records().map { ($0.offset, $0.record) }
            recent = (
                partition, Dictionary(records, uniquingKeysWith: { first, _ in first }),
                try fetched.batches().map(\.header)
            )
            return recent?.records[offset]
        } catch ClientError.positionOutOfRange {
            return nil
        }
    }
}
