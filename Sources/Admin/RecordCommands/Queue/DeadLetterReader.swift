internal import Base
internal import ClusterTools
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat
import Settings
internal import SystemIO

/// Reads the dead letters that a share group has now, and stores which are settled.
final class DeadLetterReader {
    /// A dead letter with the time at which it was written, and its place in the dead-letter topic.
    struct Entry: Sendable {
        let letter: DeadLetter
        let time: Timestamp
        let partition: TopicPartition
        let offset: Offset
    }

    /// Which letters are wanted.
    struct Choice {
        /// Also those that were sent back or discarded.
        var includesSettled = false
        /// The place of a record, as in `jobs-0:17`.
        var only: String?
        /// With `only`: just the first letter, which stands for its duplicates from a failover too.
        var isSingle = false
        var limit = Int.max
    }

    private let group: String
    private let choice: Choice
    private let client: Client
    private let consumer: Consumer
    private var range: ReadingRange
    private var left: Int
    private var progress: RedriveProgress
    /// The offsets that the last call of `next` stands for.
    private var passed: [(partition: TopicPartition, offsets: Range<Offset>)] = []
    private var positions: [TopicPartition: Offset] = [:]
    /// The letter that `Choice.isSingle` has chosen.
    private var single: Record?
    private var renewalTime = UInt64.max

    init(group: String, _ choice: Choice, _ client: Client) async throws {
        let (admin, setting) = (Admin(client), GroupSetting.deadLetterTopic.name)
        let entries = try await admin.describeSettings(of: .group(group), names: [setting])
        guard let topic = entries.first(where: { $0.name == setting })?.value, !topic.isEmpty else {
            if try await admin.describeGroup(group).state == "Dead" { throw CommandFailure.noQueue(group) }
            throw CommandFailure(
                "group \(group) has no dead-letter topic; set \(setting) with dmq config set --group")
        }
        self.group = group
        self.choice = choice
        self.client = client
        left = choice.limit
        var progress = RedriveProgress(of: group)
        // A list of all letters needs no permission on the progress.
        let isAll = choice.includesSettled && choice.only == nil
        let stored = isAll ? [:] : try await admin.shareGroupOffsets(of: progress.group)
        let partitions = try await PartitionChoice([topic]).partitions(client)
        var positions: [TopicPartition: Offset] = [:]
        for (partition, first) in try await client.offsets(partitions, .earliest) {
            let known = try stored[partition]?.get()
            progress.add(partition, logStart: first.offset, storedStart: known?.startOffset, known?.figures)
            positions[partition] =
                choice.includesSettled ? first.offset : progress.firstOpenOffset(in: partition)
        }
        (self.progress, self.positions) = (progress, positions)
        range = try await ReadingRange(
            positions.mapValues { .offset($0) }, client, isolation: .readUncommitted)
        if let error = range.unavailable.errors.values.first { throw error }
        var configuration = ConsumerConfiguration()
        configuration.isolation = .readUncommitted
        consumer = try Consumer(client, configuration)
        consumer.assign(range.starts)
    }

    /// The chosen letters in the next fetch; nil after the last one.
    func next() async throws -> [Entry]? {
        passed = []
        if range.isDone || left == 0 { return nil }
        guard let fetched = try await consumer.fetch(milliseconds: client.configuration.apiMilliseconds)
        else {
            throw CommandFailure("the dead-letter topic cannot be read; see dmq cluster health")
        }
        let partition = fetched.partition
        guard let end = range.ends[partition] else { return [] }
        var position = min(end, fetched.nextPosition)
        var entries: [Entry] = []
        for record in try fetched.records() where record.offset < position {
            guard choice.includesSettled || !progress.isSettled(record.offset, in: partition),
                let letter = DeadLetter(record.record), letter.group == group
            else { continue }
            if let only = choice.only {
                guard only == "\(letter.partition):\(letter.offset)" else { continue }
                // After a restore, the same offset can name another job.
                if let single, !Self.isDuplicate(record.record, of: single) { continue }
                passed.append((partition, record.offset..<record.nextOffset))
                if single != nil { continue }
                if choice.isSingle { single = record.record }
            }
            entries.append(
                Entry(letter: letter, time: record.timestamp, partition: partition, offset: record.offset))
            left -= 1
            if left == 0 { position = record.nextOffset }
        }
        range.advance(partition, to: position)
        let start = positions.updateValue(position, forKey: partition) ?? position
        if choice.only == nil, start < position { passed = [(partition, start..<position)] }
        return entries
    }

    private static func isDuplicate(_ letter: Record, of other: Record) -> Bool {
        letter.key == other.key && letter.value == other.value
            && letter.headerText(QueueHeader.original) == other.headerText(QueueHeader.original)
    }

    // MARK: Settling

    /// False if the brokers can store only that all letters before an offset are settled.
    var storesSingleLetters: Bool { progress.storesSingleLetters }

    /// Runs `body` while no other run settles letters. A missing permission shows before it begins.
    func withTurn(_ body: () async throws -> Void) async throws {
        do {
            try await save(wantsTurn: true)
            try await body()
        } catch {
            // After a time-out, giving the turn back is not worth a second wait.
            if progress.hasUnsaved || (error as? ClientError)?.recovery != .retry {
                try? await save(wantsTurn: false)
            }
            throw error
        }
        try await save(wantsTurn: false)
    }

    /// To be called often within `withTurn`.
    func keepTurn() async throws {
        if SystemClock().monotonicNanoseconds() >= renewalTime { try await save(wantsTurn: true) }
    }

    /// Later readers leave out the letters that `next` has returned last.
    func settleReturned() async throws {
        if passed.isEmpty { return }
        for (partition, offsets) in passed { progress.settle(offsets, in: partition) }
        try await save(wantsTurn: true)
    }

    /// Later readers leave out these letters. The end of `withTurn` stores that, also after an error.
    func settle(_ entries: [Entry]) {
        for entry in entries { progress.settle(entry.offset..<entry.offset + 1, in: entry.partition) }
    }

    private func save(wantsTurn: Bool) async throws {
        renewalTime = SystemClock().monotonicNanoseconds().adding(milliseconds: RedriveTurn.milliseconds / 5)
        do { try await Admin(client).save(&progress, wantsTurn: wantsTurn) } catch {
            guard error.code == RedriveTurn.refusal else { throw error }
            throw CommandFailure("\(RedriveProgress.busyText) of \(group); \(RedriveProgress.busyRemedy)")
        }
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
        configuration.isolation = .readUncommitted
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
