import Base
internal import ClusterTools
public import DMQClient
import RecordFormat
public import Settings
import SystemIO

/// Copies topics, settings, permissions and group offsets of a running cluster into a folder.
///
/// Committed offsets are read before the ends of the partitions, so that a backup contains all records that a
/// group had read.
public final class BackupRun {
    private let client: Client
    private let folder: BackupFolder
    private let observer: CopyObserver
    private let brokerCount: Int
    /// By topic, when the moves have ended. A partition has its old and its new replicas meanwhile.
    private var replicationFactors: NameDictionary<Int> = [:]
    private var content: BackupContent
    /// The selected topics that exist, and the committed offsets in them.
    private var topics: [TopicDescription] = []
    private var commits: [BackupContent.Commit] = []
    /// Whether the backup will be what the cluster has.
    private var isComplete = true
    /// If a coordinator is absent, the groups that were found. The others keep their earlier offsets.
    private var partialGroups: NameSet?
    /// Whether the cluster has deleted, lost or hidden something that an operator has to know of.
    private var hasLosses = false
    private let start = CommandHost.current.clock.wallClockMilliseconds()
    /// Topics as they were before this run replaced records that the cluster does not have any more.
    private var earlier: BackupContent
    /// The `delete.retention.ms` of each topic that is copied.
    private var tombstoneMilliseconds: [String: Int64] = [:]
    /// The first offset that each damaged copy may have lost, until the partition's new copy begins.
    private var damagedOffsets: [TopicPartition: Offset] = [:]
    private var compactedTopics = NameSet()
    /// Topics that exist, and that this user may not describe.
    private var hidden = NameSet()
    /// False if `_schemas` is left out, or may not be read.
    private var includesSchemas: Bool

    /// Partitions that are copied at the same time. Each has an open file.
    private static let partitionsAtOnce = 64
    /// A partition is read again when retention, compaction or truncation overtakes the copy.
    private static let maximumRounds = 5
    private static var interruption: CommandFailure {
        .init("interrupted; the same command continues the backup")
    }

    /// Locks the folder, and reads topics and committed offsets from the cluster. Copies no records yet.
    /// - Parameters:
    ///   - path: an empty folder, or an earlier backup of the same cluster, which is continued.
    ///   - selection: names and patterns of topics; empty for all, or for those of the earlier backup.
    ///   - includesSchemas: false leaves `_schemas` out. That of dmq's own registry joins any selection.
    ///   - store: the endpoint and the credentials, if `path` is the URL of a bucket.
    ///   - willLock: called before the lock is taken, which in a bucket outlasts a killed process. It gets a
    ///     function with which any thread can end the waits for a store that fails.
    public init(
        to path: String, topics selection: [String] = [], includesSchemas: Bool = true,
        store: SettingValues = SettingValues(), _ client: Client, _ observer: CopyObserver,
        willLock: (@escaping @Sendable () -> Void) throws -> Void = { _ in }
    ) async throws {
        self.client = client
        self.observer = observer
        self.includesSchemas = includesSchemas
        // Before the folder is created.
        let cluster = try await Admin(sharingTimeoutOf: client).describeCluster(includesFenced: true)
        brokerCount = cluster.brokers.count
        folder = try BackupFolder(writing: path, store, warn: observer.warn, willLock: willLock)
        content = try folder.read() ?? BackupContent(clusterID: cluster.clusterID, selection: selection)
        earlier = BackupContent(clusterID: content.clusterID, selection: content.selection)
        earlier.completed = content.completed ?? start
        earlier.groupSettings = content.groupSettings
        // Earlier records need the schemas of their time.
        earlier.topics = content.topics.filter(\.hasOwnSchemas)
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
        topics = try await findTopics()
        if await !listsSchemas() {
            topics.removeAll { $0.name == SchemaTopic.name }
        }
        try await readReplicationFactors()
        commits = try await readCommits(Set(topics.map(\.name)))
        try await merge(topics)
    }

    /// Copies the records and everything else. On return the backup is on stable storage. Call it once.
    /// - Parameter isStopRequested: asked between fetches. If it returns true, the copied records are synced
    ///   and the call throws.
    /// - Parameter pruningAge: a complete run removes what the cluster has deleted this long ago.
    /// - Parameter repairs: reads all records of the backup first. Otherwise only missing bytes are noticed.
    public func run(
        pruningAge: Duration? = nil, repairs: Bool = false, isStopRequested: () -> Bool = { false }
    ) async throws -> CopySummary {
        // The pieces of a run are named after this revision or a later one.
        content.completed = nil
        try folder.write(content)
        for topic in content.topics {
            for partition in topic.partitions where !partition.isDoubtful && !isStopRequested() {
                guard try repairs || folder.batches(topic, partition)?.lacksBytes == true else { continue }
                let place = TopicPartition(topic: topic.name, partition: partition.number)
                try setAsideIfDamaged(place, isStopRequested: isStopRequested)
            }
        }
        var progress = CopyProgress(records: 0, observer)
        // The first copy serves an interrupted backup. The second has the schemas of all copied records.
        try await copySchemas(&progress, isStopRequested)
        try await copy(topics.filter { $0.name != SchemaTopic.name }, &progress, isStopRequested)
        try await copySchemas(&progress, isStopRequested)
        if isStopRequested() { throw Self.interruption }
        try await checkIDs(topics)
        // A topic that the backup keeps without the cluster also keeps its offsets.
        let copied = NameSet(topics.map(\.name))
        content.commits =
            commits
            + content.commits.filter {
                partialGroups?.contains($0.group) == false || !copied.contains($0.partition.topic)
            }
        // Clients bring `_schemas` back by themselves.
        let hasOtherTopics = topics.contains { $0.name != SchemaTopic.name }
        if !hasOtherTopics, content.topics.count > topics.count {
            // The cluster may have lost its disks, and wait for this backup.
            observer.warn("the cluster has none of the topics; the backup keeps its settings and permissions")
        } else {
            try await content.readClusterSettings(client)
            content.groupSettings = try await GroupSettingsCopy.readAll(client, warn: reportLoss)
        }
        if isComplete { content.completed = start }
        try folder.write(content)
        var prunedCount: Int64 = 0
        if isComplete, let pruningAge {
            let pruning = BackupPruning(folder: folder, now: start, age: pruningAge.wholeMilliseconds)
            let (count, damaged) = try pruning.run(&content)
            prunedCount = count
            for (partition, damage) in damaged { try setAsideIfDamaged(partition, seen: damage) }
            try folder.write(content)
            let names = NameSet(damaged.map(\.partition.topic))
            try await copy(topics.filter { names.contains($0.name) }, &progress, isStopRequested)
        }
        try folder.tidy(content)
        return CopySummary(
            byteCount: progress.byteCount, topicCount: content.topics.count, recordCount: content.recordCount,
            isClean: isComplete && !hasLosses, prunedRecordCount: prunedCount)
    }

    private func reportIncomplete(_ text: String) {
        observer.warn(text)
        isComplete = false
    }

    private func reportLoss(_ text: String) {
        observer.warn(text)
        hasLosses = true
    }

    /// Reports that the cluster has lost records of a topic, and keeps the backup's copy of them.
    private func keepEarlier(_ topic: BackupContent.Topic, because reason: String) throws {
        let path = try writeEarlier(topic)
        reportLoss("\(reason); it is copied again, and 'dmq restore \(path)' restores the earlier records")
    }

    /// Reads the copy of a partition. If it is damaged, it is marked to be made again. An earlier state keeps
    /// its intact batches, because the cluster may not have them any more.
    /// - Parameter seen: damage that was found already.
    private func setAsideIfDamaged(
        _ partition: TopicPartition, seen: BackupDamage? = nil, isStopRequested: () -> Bool = { false }
    ) throws {
        guard let place = content.topics.firstIndex(where: { $0.name == partition.topic }) else { return }
        let (topic, number) = (content.topics[place], Int(partition.partition))
        let gaps = try PartitionCheck(folder, topic, topic.partitions[number]) { _, _ in
            if isStopRequested() { throw Self.interruption }
        }.gaps
        let faults: [String] = gaps.isEmpty ? seen.map { ["\($0)"] } ?? [] : gaps.map(\.description)
        if faults.isEmpty { return }
        for fault in faults { observer.warn("\(partition): \(fault)") }
        let path = try writeEarlier(topic)
        content.topics[place].partitions[number].isDoubtful = true
        let lost = gaps.first { !$0.isArchived }
        damagedOffsets[partition] = lost?.offsets.lowerBound
        let cause = lost == nil && !gaps.isEmpty ? "archived" : "damaged"
        // `_schemas` joins the topics later.
        let exists = topic.hasOwnSchemas && includesSchemas || topics.contains { $0.name == topic.name }
        reportLoss(
            "the backup of \(partition) is \(cause), and \(exists ? "is" : "cannot be") copied again; "
                + "'dmq restore \(path) --incomplete' restores its intact records")
    }

    /// Adds a topic to this run's earlier state.
    /// - Returns: the path of its file.
    private func writeEarlier(_ topic: BackupContent.Topic) throws -> String {
        // The records of all topics need the schemas of their time.
        let known = NameSet(earlier.topics.map(\.name))
        let others = topic.hasOwnSchemas ? content.topics.filter { $0.name != topic.name } : []
        let added = ([topic] + others).filter { !known.contains($0.name) }
        let names = NameSet(added.map(\.name))
        earlier.topics += added
        earlier.commits += content.commits.filter { names.contains($0.partition.topic) }
        return try folder.writeEarlier(earlier, time: start)
    }

    // MARK: Topics

    private func readReplicationFactors() async throws {
        let placement = try await SettledPlacement(
            of: topics, Admin(sharingTimeoutOf: client), needsMoves: false)
        for partition in placement.partitions {
            let topic = partition.place.topic
            replicationFactors[topic] = max(replicationFactors[topic] ?? 0, partition.target.count)
        }
    }

    /// The selected topics that exist.
    /// - Throws: if a selection finds nothing that is or was in the cluster.
    private func findTopics() async throws -> [TopicDescription] {
        let choice = TopicChoice(content.selection)
        hidden = try await HiddenTopics.find(client)
        for name in hidden.sorted()
        where name != SchemaTopic.name && (choice.isEmpty || choice.includes(name)) {
            if content.topics.contains(where: { $0.name == name }) { continue }
            reportLoss("\(name) is not copied: this user may not describe it")
        }
        if content.topics.isEmpty && !choice.isEmpty { return try await choice.find(client) }
        let admin = Admin(sharingTimeoutOf: client)
        var results = choice.names.isEmpty ? [:] : try await admin.describeTopics(choice.names)
        if choice.isEmpty || !choice.patterns.isEmpty {
            for (name, result) in try await admin.describeTopics()
            where choice.isEmpty || choice.matches(name) {
                if (try? result.get())?.isInternal != true { results[name] = result }
            }
        }
        // The list also lacks topics that this user may not describe. Pruning must not take them for deleted.
        let absent: [String] = content.topics.filter { results[$0.name] == nil }.map(\.name)
        if !absent.isEmpty {
            for (name, result) in try await admin.describeTopics(absent) {
                if case .failure(let error) = result, error.code == .topicAuthorizationFailed {
                    if name == SchemaTopic.name, !includesSchemas { continue }
                    reportLoss("\(name) may not be described any more; the backup keeps its records")
                } else {
                    results[name] = result
                }
            }
        }
        return results.sorted { $0.key < $1.key }.compactMap { name, result in
            switch result {
            case .success(let topic): return topic
            case .failure(let error) where error.code == .unknownTopicOrPartition: noteDeleted(name)
            case .failure(let error): reportIncomplete("\(name) is not copied: \(error)")
            }
            return nil
        }
    }

    private func noteDeleted(_ name: String) {
        guard let place = content.topics.firstIndex(where: { $0.name == name }) else {
            return observer.warn("\(name) does not exist")
        }
        content.topics[place].missingSince = content.topics[place].missingSince ?? start
        observer.warn("\(name) does not exist any more; the backup keeps its records")
    }

    /// Adds new topics and partitions to the content, and reads the settings of topics.
    private func merge(_ topics: [TopicDescription]) async throws {
        // Later runs are to have all records of new partitions, the first one those that are left.
        let firstOffset: Offset? = content.topics.isEmpty && content.completed == nil ? nil : .zero
        for topic in topics {
            if topic.isInternal { throw CommandFailure("\(topic.name) is internal and cannot be backed up") }
            let new = BackupContent.Topic(name: topic.name, id: topic.id)
            let place = content.topics.firstIndex { $0.name == topic.name } ?? content.topics.count
            if place == content.topics.count {
                content.topics.append(new)
            } else if content.topics[place].id != topic.id {
                try keepEarlier(
                    content.topics[place],
                    because: "\(topic.name) was deleted and created again since the last backup")
                content.topics[place] = new
                content.commits.removeAll { $0.partition.topic == topic.name }
            }
            content.topics[place].missingSince = nil
            let factor = replicationFactors[topic.name]
            content.topics[place].replicationFactor = brokerCount == 1 && factor == 1 ? nil : factor
            let knownCount = content.topics[place].partitions.count
            if knownCount < topic.partitions.count {
                // A topic's ID returns with a snapshot of the volumes, and earlier states use its files.
                let unused = try folder.unusedGenerations(of: new)
                for number in knownCount..<topic.partitions.count {
                    let generation: Int64 = unused[Int64(number)] ?? 0
                    content.topics[place].partitions.append(
                        .init(number: Int32(number), next: firstOffset, generation: generation))
                }
            }
            let settings = try await Admin(sharingTimeoutOf: client).describeSettings(of: .topic(topic.name))
            // Compaction may have been switched off since the previous run.
            let before = content.topics[place].settings.first { $0.name == "cleanup.policy" }?.value ?? ""
            let policy = settings.first { $0.name == "cleanup.policy" }?.value ?? ""
            if "\(before),\(policy)".lowercased().split(whereSeparator: { !$0.isLetter }).contains("compact")
            {
                compactedTopics.insert(topic.name)
            }
            content.topics[place].settings = BackupContent.changed(settings)
            content.topics[place].inherited = BackupContent.inherited(settings)
            tombstoneMilliseconds[topic.name] =
                settings.first { $0.name == "delete.retention.ms" }?.value.flatMap { Int64($0) } ?? .max
        }
    }

    /// Consumers find topics by name, so records of a topic that was created again may be in the wrong files.
    private func checkIDs(_ topics: [TopicDescription]) async throws {
        if topics.isEmpty { return }
        let current = try await Admin(sharingTimeoutOf: client).describeTopics(topics.map(\.name))
        for topic in topics {
            guard case .success(let found)? = current[topic.name], found.id != topic.id else { continue }
            reportIncomplete("\(topic.name) was deleted and created again during the backup; run it again")
        }
    }

    // MARK: Schemas

    /// Whether `_schemas` is a chosen topic like any other. Otherwise `findOwnSchemas` decides.
    private func listsSchemas() async -> Bool {
        let choice = TopicChoice(content.selection)
        guard includesSchemas, choice.isEmpty || choice.includes(SchemaTopic.name) else { return false }
        if choice.names.contains(SchemaTopic.name) { return true }
        do {
            return try await PresentSchemas.find(client)?.isOwned != true
        } catch {
            return (error as? ClientError)?.code != .topicAuthorizationFailed
        }
    }

    private func copySchemas(_ progress: inout CopyProgress, _ isStopRequested: () -> Bool) async throws {
        guard includesSchemas, !isStopRequested() else { return }
        if !topics.contains(where: { $0.name == SchemaTopic.name }), let topic = await findOwnSchemas() {
            topics.append(topic)
            try await readReplicationFactors()
            try await merge([topic])
        }
        try await copy(topics.filter { $0.name == SchemaTopic.name }, &progress, isStopRequested)
    }

    /// A failure does not keep the chosen topics from being copied.
    private func findOwnSchemas() async -> TopicDescription? {
        do {
            guard let found = try await PresentSchemas.find(client), found.isOwned else { return nil }
            // Only a fetch shows whether this user may read it.
            _ = try await found.read(limit: 1)
            return found.topic
        } catch let error as ClientError where error.code == .topicAuthorizationFailed {
            let listed = try? await Admin(sharingTimeoutOf: client).describeTopics()[SchemaTopic.name]
            if listed != nil || hidden.contains(SchemaTopic.name) {
                reportLoss(
                    "schemas are not copied: that needs Read and DescribeConfigs on \(SchemaTopic.name); "
                        + "--skip-schemas leaves them out")
            }
        } catch {
            reportIncomplete("\(SchemaTopic.name) is not copied: \(error)")
        }
        includesSchemas = false
        return nil
    }

    // MARK: Records

    /// A partition to copy.
    private struct Job {
        let topicIndex: Int
        /// Whether its earlier copy cannot be continued.
        var startsAgain = false
    }

    private func copy(
        _ topics: [TopicDescription], _ progress: inout CopyProgress, _ isStopRequested: () -> Bool
    )
        async throws
    {
        let names = Set(topics.map(\.name))
        var jobs: [TopicPartition: Job] = [:]
        for (place, topic) in content.topics.enumerated() where names.contains(topic.name) {
            for partition in topic.partitions {
                jobs[TopicPartition(topic: topic.name, partition: partition.number)] = Job(
                    topicIndex: place, startsAgain: partition.isDoubtful)
            }
        }
        let round = CopyRound(
            client: client, folder: folder, timeoutMilliseconds: client.configuration.apiMilliseconds)
        for _ in 0..<Self.maximumRounds where !jobs.isEmpty {
            var rest = try await plan(jobs)[...]
            progress.expect(records: rest.reduce(0) { $0 + $1.remainingCount })
            jobs = [:]
            while !rest.isEmpty {
                let part = Array(rest.prefix(Self.partitionsAtOnce))
                rest = rest.dropFirst(part.count)
                report(try await round.run(part, &content, &progress, isStopRequested: isStopRequested))
                if isStopRequested() { return }
                for copy in part { jobs[copy.partition] = try nextJob(after: copy) }
            }
        }
        for partition in jobs.keys.inOrder() {
            reportIncomplete("\(partition) changes faster than it can be copied")
        }
    }

    private func report(_ unavailable: Unavailable) {
        for line in unavailable.lines { reportIncomplete(line) }
    }

    /// Compares the bounds of partitions with their earlier copies.
    private func plan(_ jobs: [TopicPartition: Job]) async throws -> [PartitionCopy] {
        let all = jobs.keys.inOrder()
        var unavailable = Unavailable()
        let starts = unavailable.separateErrors(try await client.availableOffsets(all, .earliest))
        // The last stable offset: records of open transactions come with a later backup.
        let ends = unavailable.separateErrors(
            try await client.availableOffsets(all, .latest, isolation: .readCommitted))
        report(unavailable)
        return try all.compactMap { partition -> PartitionCopy? in
            guard let job = jobs[partition], let first = starts[partition]?.offset,
                let end = ends[partition]?.offset
            else { return nil }
            let topic = content.topics[job.topicIndex]
            let stored = topic.partitions[Int(partition.partition)]
            var startsAgain = job.startsAgain || first < stored.start ?? .zero
            if let next = stored.next, next < first {
                reportLoss(
                    "\(partition): records \(next) to \(first) were deleted before the backup had them")
            } else if let next = stored.next, next > max(first, end) {
                try keepEarlier(
                    topic, because: "\(partition) has lost records: it ends at \(end), the backup at \(next)")
                startsAgain = true
            } else if let start = stored.start, first < start {
                try keepEarlier(
                    topic, because: "\(partition) is older than before: it begins at \(first), not \(start)")
            }
            func copy(_ state: BackupContent.Partition, isReplacement: Bool) throws -> PartitionCopy {
                try PartitionCopy(
                    topic, at: job.topicIndex, state, isReplacement: isReplacement, bounds: (first, end),
                    tombstoneMilliseconds: tombstoneMilliseconds[topic.name] ?? .max, folder)
            }
            do {
                if !startsAgain { return try copy(stored, isReplacement: false) }
            } catch let damage as BackupDamage {
                try setAsideIfDamaged(partition, seen: damage)
            }
            if let offset = damagedOffsets.removeValue(forKey: partition), offset < first {
                reportLoss(
                    "\(partition): damaged records before offset \(first) are lost, because the cluster has "
                        + "deleted them")
            }
            return try copy(
                .init(number: stored.number, generation: stored.generation + 1), isReplacement: true)
        }
    }

    /// Nil if this run has nothing more to do for the partition.
    private func nextJob(after copy: PartitionCopy) throws -> Job? {
        switch copy.outcome {
        case .done where copy.state.isDoubtful:
            reportIncomplete(
                "\(copy.partition) may have keys that were deleted: copying it took longer than its "
                    + "delete.retention.ms; raise that, and run the backup again")
            return nil
        case .done, .unavailable, nil: return nil
        case .moved:
            return Job(topicIndex: copy.topicIndex, startsAgain: copy.isReplacement || copy.state.isDoubtful)
        case .compacted where compactedTopics.contains(copy.partition.topic):
            return Job(topicIndex: copy.topicIndex, startsAgain: true)
        // Without compaction, a gap is a loss.
        case .truncated, .compacted:
            try keepEarlier(
                content.topics[copy.topicIndex],
                because: "\(copy.partition) has lost records: it has others than the backup")
            return Job(topicIndex: copy.topicIndex, startsAgain: true)
        }
    }

    // MARK: Everything else

    private func readCommits(_ topics: Set<String>) async throws -> [BackupContent.Commit] {
        let admin = Admin(sharingTimeoutOf: client)
        let groups = try await admin.listGroups()
        if try await !AbsentCoordinators.report(
            admin, topic: AbsentCoordinators.ofGroups, "groups", groups.failures, to: observer.warn)
        {
            isComplete = false
            partialGroups = NameSet(groups.found.map(\.id))
        }
        return try await BackupContent.Commit.read(of: groups.found, in: topics, client)
    }
}
