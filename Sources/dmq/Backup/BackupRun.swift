import Base
import DMQClient
import RecordFormat
import SystemIO

/// One run of `dmq backup`.
///
/// Committed offsets are read before the ends of the partitions, so that a backup contains all records that a
/// group had read.
final class BackupRun {
    private let command: ParsedCommand
    private let client: Client
    private let folder: BackupFolder
    private let timeoutMilliseconds: Int64
    private let brokerCount: Int
    private var content: BackupContent
    private var isClean = true

    /// Partitions that are copied at the same time. Each has an open file.
    private static let partitionsAtOnce = 64

    init(_ command: ParsedCommand, _ client: Client) async throws {
        self.command = command
        self.client = client
        timeoutMilliseconds = command.duration("timeout").wholeMilliseconds
        let selection = command.texts("topic")
        // Before the folder is created.
        let cluster = try await Admin(client, command).describeCluster(includesFenced: true)
        brokerCount = cluster.brokers.count
        folder = try BackupFolder(command.arguments[0], creates: true)
        content = try folder.read() ?? BackupContent(clusterID: cluster.clusterID, selection: selection)
        if content.clusterID != cluster.clusterID {
            throw CommandFailure(
                "\(folder.path) has a backup of the cluster \(content.clusterID), but this is "
                    + "\(cluster.clusterID); choose another folder")
        }
        if !selection.isEmpty, selection != content.selection {
            let known = content.selection.isEmpty ? "all topics" : content.selection.joined(separator: ", ")
            throw CommandFailure(
                "the backup in \(folder.path) is of \(known); choose another folder for other topics")
        }
    }

    /// - Returns: whether everything could be copied.
    func run() async throws -> Bool {
        let start = SystemClock().wallClockMilliseconds()
        let topics = try await findTopics()
        let commits = try await readCommits(Set(topics.map(\.name)))
        try merge(topics)
        let jobs = try await findJobs(topics)
        content.completed = nil
        try folder.write(content)
        let stop = try StopRequest {}
        defer { stop.end() }
        var progress = CopyProgress(records: jobs.reduce(0) { $0 + ($1.end - $1.start) })
        var rest = jobs[...]
        while !rest.isEmpty {
            let part = Array(rest.prefix(Self.partitionsAtOnce))
            rest = rest.dropFirst(part.count)
            let copy = try PartitionCopy(part, client, folder, timeoutMilliseconds: timeoutMilliseconds)
            isClean = try await copy.run(&content, &progress, stop) && isClean
            if stop.isRequested {
                progress.end()
                throw CommandFailure("interrupted; the same command continues the backup")
            }
        }
        progress.end()
        content.commits = commits
        try await readSettings(topics)
        if isClean { content.completed = start }
        try folder.write(content)
        let recordCount = content.topics.flatMap(\.partitions).reduce(0) { $0 + $1.recordCount }
        let output = Output()
        try output.line(
            "\(folder.path): \(ByteCountText.format(progress.byteCount)) copied; "
                + "\(TopicCommand.count(content.topics.count, "topic")) with "
                + "\(TopicCommand.count(recordCount, "record"))")
        try output.flush()
        return isClean
    }

    private func complain(_ text: String) {
        Program.complain(text)
        isClean = false
    }

    // MARK: Topics

    private func findTopics() async throws -> [TopicDescription] {
        if !content.selection.isEmpty { return try await TopicChoice(content.selection).find(client) }
        return try await Admin(client, command).describeTopics().values.compactMap { result in
            guard case .success(let topic) = result, !topic.isInternal else { return nil }
            return topic
        }.sorted { $0.name < $1.name }
    }

    /// Adds new topics and partitions to the content.
    private func merge(_ topics: [TopicDescription]) throws {
        for topic in topics {
            if topic.isInternal { throw CommandFailure("\(topic.name) is internal and cannot be backed up") }
            let factor = brokerCount == 1 ? nil : topic.partitions.map(\.replicas.count).max()
            let place: Int
            if let known = content.topics.firstIndex(where: { $0.name == topic.name }) {
                place = known
                if content.topics[known].id != topic.id {
                    complain(
                        "\(topic.name) was deleted and created again since the last backup, which keeps the "
                            + "earlier topic; back up the new one to another folder")
                    continue
                }
            } else {
                place = content.topics.count
                content.topics.append(
                    BackupContent.Topic(name: topic.name, id: topic.id, replicationFactor: factor))
            }
            content.topics[place].replicationFactor = factor
            while content.topics[place].partitions.count < topic.partitions.count {
                let number = Int32(content.topics[place].partitions.count)
                content.topics[place].partitions.append(BackupContent.Partition(number: number))
            }
        }
        let names = Set(topics.map(\.name))
        for topic in content.topics where !names.contains(topic.name) {
            Program.complain("\(topic.name) does not exist any more; the backup keeps its records")
        }
    }

    /// The partitions with new records.
    private func findJobs(_ topics: [TopicDescription]) async throws -> [PartitionCopy.Job] {
        let ids = Dictionary(topics.map { ($0.name, $0.id) }, uniquingKeysWith: { first, _ in first })
        var known: [TopicPartition: (topic: Int, next: Offset?)] = [:]
        for (place, topic) in content.topics.enumerated() where ids[topic.name] == topic.id {
            for partition in topic.partitions {
                known[TopicPartition(topic: topic.name, partition: partition.number)] = (
                    place, partition.next
                )
            }
        }
        let all = known.keys.inOrder()
        var unavailable = Unavailable()
        let starts = unavailable.take(try await client.availableOffsets(all, .earliest))
        // The last stable offset: records of open transactions come with a later backup.
        let ends = unavailable.take(
            try await client.availableOffsets(all, .latest, isolation: .readCommitted))
        unavailable.complain()
        if !unavailable.isEmpty { isClean = false }
        return all.compactMap { partition in
            guard let (place, next) = known[partition], let first = starts[partition]?.offset,
                let end = ends[partition]?.offset
            else { return nil }
            if let next, next > end {
                complain("\(partition) has lost records: it ends at \(end), the backup at \(next)")
                return nil
            }
            if let next, next < first {
                Program.complain("\(partition): records \(next) to \(first) were deleted before this backup")
            }
            let start = max(next ?? first, first)
            return start < end
                ? PartitionCopy.Job(topic: place, partition: partition, start: start, end: end) : nil
        }
    }

    // MARK: Everything else

    private func readCommits(_ topics: Set<String>) async throws -> [BackupContent.Commit] {
        let admin = Admin(client, command)
        let groups = try await admin.listGroups()
        if try await !AbsentCoordinators.complain(
            admin, topic: AbsentCoordinators.ofGroups, "groups", groups.failures)
        {
            isClean = false
        }
        var commits: [BackupContent.Commit] = []
        for group in groups.found {
            let offsets = try await Admin(client, command).groupOffsets(of: group.id)
            for partition in offsets.keys.inOrder() where topics.contains(partition.topic) {
                guard let found = offsets[partition] else { continue }
                commits.append(
                    BackupContent.Commit(
                        group: group.id, partition: partition, offset: found.offset, metadata: found.metadata)
                )
            }
        }
        return commits
    }

    private func readSettings(_ topics: [TopicDescription]) async throws {
        for topic in topics {
            guard let place = content.topics.firstIndex(where: { $0.id == topic.id && $0.name == topic.name })
            else { continue }
            content.topics[place].settings = try await changedSettings(.topic(topic.name))
        }
        content.brokerSettings = try await changedSettings(.broker(nil))
        let admin = Admin(client, command)
        content.quotas = try await admin.describeQuotas().map {
            BackupContent.Quota(entity: $0.entity, values: $0.values)
        }
        do throws(ClientError) {
            content.access = try await admin.describeAccess()
        } catch {
            // Without an authorizer there are no entries.
            if error.code != .securityDisabled { throw error }
            content.access = []
        }
    }

    /// Settings that were changed for this resource itself. Passwords cannot be read.
    private func changedSettings(_ resource: ConfigResource) async throws -> [BackupContent.ChangedSetting] {
        let sources = ["DYNAMIC_TOPIC_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG"]
        return try await Admin(client, command).describeSettings(of: resource).compactMap { entry in
            guard sources.contains(entry.source), let value = entry.value, !entry.isSensitive else {
                return nil
            }
            return BackupContent.ChangedSetting(name: entry.name, value: value)
        }.sorted { $0.name < $1.name }
    }
}
