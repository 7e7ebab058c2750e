import Base
import DMQClient
import RecordFormat
import SystemIO

/// One run of `dmq restore`.
final class RestoreRun {
    private let command: ParsedCommand
    private let client: Client
    private let folder: BackupFolder
    private let content: BackupContent
    private let topics: [BackupContent.Topic]
    private let isWhole: Bool
    private var isClean = true
    /// The new offset of each committed one.
    private var translated: [TopicPartition: [Offset: Offset]] = [:]

    /// Partitions that are written at the same time. Each has an open file.
    private static let partitionsAtOnce = 64

    init(_ command: ParsedCommand, _ client: Client) throws {
        self.command = command
        self.client = client
        folder = try BackupFolder(command.arguments[0], creates: false)
        guard let content = try folder.read() else {
            throw CommandFailure("there is no backup in \(folder.path)")
        }
        self.content = content
        if content.completed == nil, !command.flag("incomplete") {
            throw CommandFailure(
                "the last run of dmq backup did not end; run it again, or restore what there is with "
                    + "--incomplete")
        }
        let choice = TopicChoice(command.texts("topic"))
        isWhole = choice.isEmpty
        topics = content.topics.filter { choice.isEmpty || choice.includes($0.name) }
        if let missing = choice.names.first(where: { name in !topics.contains { $0.name == name } }) {
            throw CommandFailure("the backup has no topic \(missing)")
        }
    }

    /// - Returns: whether everything could be restored.
    func run() async throws -> Bool {
        let (restored, complete) = try await prepareTopics()
        let total = restored.flatMap(\.topic.partitions).reduce(0) { $0 + $1.recordCount }
        var progress = CopyProgress(records: total)
        try await write(restored.map(\.topic) + complete, &progress)
        progress.end()
        for topic in restored { try await topic.finish() }
        try await restoreCommits()
        if isWhole { try await restoreClusterSettings() }
        let output = Output()
        try output.line(
            "\(ByteCountText.format(progress.byteCount)) written; "
                + "\(TopicCommand.count(restored.count + complete.count, "topic")) restored with "
                + TopicCommand.count(
                    total + complete.flatMap(\.partitions).reduce(0) { $0 + $1.recordCount }, "record"))
        try output.flush()
        return isClean
    }

    private func complain(_ text: String) {
        Program.complain(text)
        isClean = false
    }

    // MARK: Topics and records

    /// - Returns: topics that need records, and topics that have all of them.
    private func prepareTopics() async throws -> ([RestoredTopic], complete: [BackupContent.Topic]) {
        let admin = Admin(client, command)
        let brokerCount = try await admin.describeCluster().brokers.count { !$0.isFenced }
        let limits = try await RestoredTopic.timestampLimits(admin)
        let existing = try await admin.describeTopics()
        var open: [RestoredTopic] = []
        var complete: [BackupContent.Topic] = []
        for topic in topics {
            var ends: [Offset]?
            if case .success(let found)? = existing[topic.name] {
                let partitions = found.partitions.map {
                    TopicPartition(topic: topic.name, partition: $0.partition)
                }
                let offsets = try await client.offsets(partitions, .latest)
                ends = partitions.compactMap { offsets[$0]?.offset }
            }
            let restored = RestoredTopic(topic, client, command)
            switch try await restored.prepare(ends, brokerCount: brokerCount, timestampLimits: limits) {
            case .open: open.append(restored)
            case .done: complete.append(topic)
            case .refused(let reason):
                complain("\(topic.name) is not restored: \(reason); delete it, or choose others with --topic")
            }
        }
        return (open, complete)
    }

    private func write(_ topics: [BackupContent.Topic], _ progress: inout CopyProgress) async throws {
        var commits: [TopicPartition: Set<Offset>] = [:]
        for commit in content.commits { commits[commit.partition, default: []].insert(commit.offset) }
        let cluster = try await Admin(client, command).describeCluster().clusterID
        let producerID: ProducerID
        if let known = try folder.producerID(cluster: cluster) {
            producerID = known
        } else {
            producerID = try await client.newProducerID()
            try folder.write(producerID, cluster: cluster)
        }
        let all = topics.flatMap { topic in topic.partitions.map { (topic, $0) } }
        var rest = all[...]
        while !rest.isEmpty {
            let part = Array(rest.prefix(Self.partitionsAtOnce))
            rest = rest.dropFirst(part.count)
            try await write(part, commits, producerID, &progress)
        }
    }

    private func write(
        _ part: [(BackupContent.Topic, BackupContent.Partition)], _ commits: [TopicPartition: Set<Offset>],
        _ producerID: ProducerID, _ progress: inout CopyProgress
    ) async throws {
        let (decompressor, compressor) = (Decompressor(), Compressor())
        let places = part.map { TopicPartition(topic: $0.name, partition: $1.number) }
        // Topics may be seconds old.
        for name in Set(places.map(\.topic)) { _ = try await client.topic(name) }
        let ends = try await client.offsets(places, .latest)
        var open = try zip(part, places).map { entry, place in
            PartitionRestore(
                place, try folder.batches(entry.0, entry.1), end: ends[place]?.offset ?? .zero,
                commits: commits[place] ?? [], producerID, decompressor, compressor)
        }
        var configuration = ProducerConfiguration()
        configuration.batchByteCount = 1 << 20
        configuration.requestByteCount = 8 << 20
        let producer = try Producer(client, configuration)
        let failure = Locked<String?>(nil)
        while !open.isEmpty {
            var left: [PartitionRestore] = []
            for partition in open {
                guard let batch = try partition.next() else {
                    translated[partition.partition] = partition.translated
                    continue
                }
                left.append(partition)
                let place = partition.partition
                try await producer.enqueue(batch: batch.bytes, batch.header, to: place) { result in
                    // An offset is missing if the broker only knows that it has the batch.
                    guard case .success(let written) = result, let offset = written.offset,
                        offset != batch.start
                    else { return }
                    failure.withLock {
                        $0 = "\(place) got records at \(offset) instead of \(batch.start): others write to it"
                    }
                }
                progress.add(records: Int64(batch.header.recordCount), bytes: batch.bytes.byteCount)
                if let text = failure.withLock({ $0 }) { throw CommandFailure(text) }
            }
            open = left
        }
        try await producer.close()
        if let text = failure.withLock({ $0 }) { throw CommandFailure(text) }
    }

    // MARK: Everything else

    /// Commits the translated offsets of groups. Offsets that a group has already stay.
    private func restoreCommits() async throws {
        for (group, commits) in NameDictionary(grouping: content.commits, by: \.group).sorted(by: {
            $0.key < $1.key
        }) {
            let admin = Admin(client, command)
            let present = try await admin.groupOffsets(of: group)
            var offsets: [TopicPartition: GroupOffset] = [:]
            for commit in commits where present[commit.partition] == nil {
                guard let offset = translated[commit.partition]?[commit.offset] else { continue }
                offsets[commit.partition] = GroupOffset(offset: offset, metadata: commit.metadata)
            }
            if offsets.isEmpty { continue }
            do {
                for (partition, result) in try await admin.setGroupOffsets(of: group, offsets) {
                    if case .failure(let error) = result {
                        complain("group \(group), \(partition): \(error)")
                    }
                }
            } catch {
                complain("group \(group): \(error)")
            }
        }
    }

    /// Adds quotas, permissions and settings for all brokers that the cluster does not have.
    private func restoreClusterSettings() async throws {
        let admin = Admin(client, command)
        let present = try await admin.describeQuotas()
        for quota in content.quotas {
            let known = present.first { $0.entity == quota.entity }?.values ?? [:]
            let missing = quota.values.filter { known[$0.key] == nil }
            if missing.isEmpty { continue }
            try await admin.alterQuotas(of: quota.entity, missing.mapValues { .some($0) })
        }
        if !content.access.isEmpty {
            do {
                for result in try await admin.createAccess(content.access) { try result.get() }
            } catch {
                if error.code != .securityDisabled { throw error }
                complain("permissions are not restored: the brokers have no authorizer")
            }
        }
        let changed = try await admin.describeSettings(of: .broker(nil))
            .filter { $0.source == "DYNAMIC_DEFAULT_BROKER_CONFIG" }.map(\.name)
        let settings = content.brokerSettings.filter { !changed.contains($0.name) }
        if !settings.isEmpty {
            try await admin.alterSettings(of: .broker(nil), settings.map { ($0.name, .set($0.value)) })
        }
    }
}
