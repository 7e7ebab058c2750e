import Base
internal import ClusterTools
public import DMQClient
import RecordFormat
internal import RemoteLog
public import Settings
import SystemIO

/// Writes a backup to a running cluster, and changes nothing that exists there.
public final class RestoreRun {
    /// What is restored.
    public struct Options: Sendable {
        /// Names and patterns; empty for all topics, and for the settings, quotas and permissions.
        public var topics: [String] = []
        /// Writes each topic under this name, in which `*` stands for its own. Such a copy keeps its records
        /// until it is deleted, and no group, quota or permission is restored.
        public var newName: String?
        /// Accepts a backup whose last run did not end, and leaves out damaged batches.
        public var allowsIncomplete = false
        /// Also restores records that retention or trimming had deleted in the cluster.
        public var includesDeletedRecords = false
        /// Whether `_schemas` is restored. That of dmq's own registry comes with any choice of topics.
        public var includesSchemas = true
        /// The endpoint and the credentials for a bucket.
        public var store = SettingValues()

        public init() {}

        var isWhole: Bool { topics.isEmpty && newName == nil }
    }

    private let options: Options
    private let observer: CopyObserver
    private let client: Client
    private let folder: BackupFolder
    private let content: BackupContent
    /// With the numbers of the records that are restored.
    private var topics: [BackupContent.Topic] = []
    private let selection: RestoreSelection
    /// Topics that turned out to be damaged, or to have other records in the cluster.
    private var failedTopics = NameSet()
    /// The largest timestamp that this run has written to each topic.
    private var newestTimes: NameDictionary<Int64> = [:]
    private let isWhole: Bool
    private var isClean = true
    /// Whether the cluster does not get the chosen schemas.
    private var leavesSchemas = false
    /// The new offset of each committed one.
    private var translated: [TopicPartition: [Offset: Offset]] = [:]

    /// Partitions that are written at the same time. Each has an open file.
    private static let partitionsAtOnce = 64

    /// Reads the backup's content file.
    /// - Parameter path: the folder of a backup, or a content file in it.
    public init(from path: String, _ options: Options = Options(), _ client: Client, _ observer: CopyObserver)
        throws
    {
        self.options = options
        self.client = client
        self.observer = observer
        folder = try BackupFolder(reading: path, options.store, warn: observer.warn)
        guard let content = try folder.read() else {
            throw folder.absence
        }
        self.content = content
        if content.completed == nil, !options.allowsIncomplete {
            throw CommandFailure(
                "the last run of dmq backup did not end; run it again, or restore what there is with "
                    + "--incomplete")
        }
        isWhole = options.isWhole
        selection = try RestoreSelection(content, options)
    }

    /// Creates missing topics and writes what the cluster does not have yet. Call it once.
    public func run() async throws -> CopySummary {
        if isWhole { try await content.requireAuthorizer(client) }
        topics = try selection.restorableTopics(folder, complain: complain)
        let target = try await RestoreTarget(Admin(sharingTimeoutOf: client))
        let protection = TopicSettings.isProtected.name
        let protected = NameSet(topics.filter { $0.isOn(protection) }.map(\.name))
        let notes = adaptSettings(to: target)
        let storedID = try folder.producerID(cluster: target.clusterID)
        let schemas = try await prepareSchemas(target)
        if schemas.isEmpty { try await leaveOutMisreadTopics() }
        let (others, complete) = try await prepareTopics(target)
        let restored = schemas + others
        let total = restored.flatMap(\.topic.partitions).reduce(0) { $0 + $1.recordCount }
        var progress = CopyProgress(records: total, observer)
        try await write(restored.map(\.topic), isOpen: true, storedID: storedID, &progress)
        try await write(complete, isOpen: false, storedID: storedID, &progress)
        // Before the topics get their retention.
        let written = (restored.map(\.topic) + complete).filter { !failedTopics.contains($0.name) }
        let present = try await wholeTopics(among: written)
        for topic in restored where !failedTopics.contains(topic.topic.name) {
            try await topic.finish(target)
            if let note = notes[topic.topic.name] { observer.warn(note) }
            await reportExpiry(of: topic.topic.name)
        }
        let commits = translatedCommits()
        if options.newName == nil {
            _ = await RestoreTarget.addCommits(commits, client, complain: complain)
            if isWhole { try await restoreClusterSettings(to: target, beside: written) }
            await restoreGroupSettings(of: NameSet(commits.map(\.group)))
        }
        // Last, because a protected topic would refuse the backup's default retention.
        for topic in written where protected.contains(topic.name) {
            do {
                try await Admin(sharingTimeoutOf: client).alterSettings(
                    of: .topic(topic.name), [(protection, .set("true"))])
            } catch {
                complain("\(topic.name) is not protected: \(error)")
            }
        }
        var summary = CopySummary(
            byteCount: progress.byteCount, topicCount: present.count,
            recordCount: present.flatMap(\.partitions).reduce(0) { $0 + $1.recordCount }, isClean: isClean)
        if options.newName != nil {
            summary.groupPositions = commits.map {
                .init(group: $0.group, partition: $0.partition, offset: $0.offset)
            }
        }
        return summary
    }

    private func complain(_ text: String) {
        observer.warn(text)
        isClean = false
    }

    // MARK: Topics and records

    /// Asks the cluster which topics have all their records, and reports the others.
    private func wholeTopics(among topics: [BackupContent.Topic]) async throws -> [BackupContent.Topic] {
        let present = try await PresentRecords(topics.flatMap(\.places), client)
        return topics.filter { topic in
            let wanted: [Int64] = topic.partitions.map(\.recordCount)
            let found: Int64 = zip(topic.places, wanted).reduce(0) {
                $0 + present.count(ofFirst: $1.1, in: $1.0)
            }
            let total = wanted.reduce(0, +)
            if found == total { return true }
            complain(
                "\(topic.name) is not restored: it has \(found) of the backup's \(counted(total, "record")), "
                    + "and a partition cannot take removed records back; \(RestoredTopic.conflictAdvice)")
            return false
        }
    }

    /// A restore has not succeeded if the records of an old backup vanish minutes later.
    private func reportExpiry(of topic: String) async {
        let (policy, retention) = (TopicSettings.cleanupPolicy.name, TopicSettings.retentionMilliseconds.name)
        guard let newest = newestTimes[topic], newest >= 0,
            let settings = try? await Admin(sharingTimeoutOf: client).describeSettings(
                of: .topic(topic), names: [policy, retention]),
            settings.first(where: { $0.name == policy })?.value?.lowercased() != "compact",
            let limit = settings.first(where: { $0.name == retention })?.value.flatMap({ Int64($0) }),
            limit >= 0, SystemClock().wallClockMilliseconds().subtractingSaturated(newest) > limit
        else { return }
        complain(
            "all records of \(topic) are older than its \(retention), so the cluster will remove them; "
                + "--to NEW-NAME writes a copy that keeps them")
    }

    private func fail(_ topic: String, _ text: String) {
        if failedTopics.contains(topic) { return }
        failedTopics.insert(topic)
        complain("\(topic) is not restored: \(text)")
    }

    private func fail(_ topic: String, _ damage: BackupDamage) throws {
        if let damaged = topics.first(where: { $0.name == topic }) { try folder.requireUnchanged(damaged) }
        observer.warn("\(damage)")
        fail(topic, RestoreSelection.advice(isArchived: damage.isArchived))
    }

    /// Adds the retention that the cluster's defaults lack, and leaves out settings that it would refuse
    /// after all records were written.
    /// - Returns: notes for the topics that get these settings.
    private func adaptSettings(to target: RestoreTarget) -> NameDictionary<String> {
        var notes: NameDictionary<String> = [:]
        let enable = TopicSettings.remoteStorageEnable.name
        for (place, topic) in topics.enumerated() {
            (topics[place].settings, notes[topic.name]) = selection.settings(of: topic, in: target)
            topics[place].settings.removeAll { $0.name == TopicSettings.remoteRestoreFolder.name }
            topics[place].settings.removeAll { $0.name == TopicSettings.isProtected.name }
            // Kafka does not know it, and a copy must not be deleted with the queue of its original.
            topics[place].settings.removeAll { $0.name == TopicSettings.queueOwner.name }
            if target.hasTieredStorage || !topic.settings.contains(where: { $0.name == enable }) { continue }
            topics[place].settings.removeAll { $0.name == enable }
            observer.warn("\(topic.name) does not get \(enable), because the cluster has no tiered storage")
        }
        return notes
    }

    /// Takes `_schemas` out of the topics, and creates it first: the registry is read-only from then on,
    /// until the topic gets its settings.
    /// - Returns: the topic, if it needs records.
    private func prepareSchemas(_ target: RestoreTarget) async throws -> [RestoredTopic] {
        guard let place = topics.firstIndex(where: { $0.name == SchemaTopic.name }) else { return [] }
        // No registry has a topic with several partitions.
        if options.includesSchemas, !topics[place].hasOwnSchemas, topics[place].partitions.count != 1 {
            return []
        }
        let topic = topics.remove(at: place)
        guard options.includesSchemas else { return [] }
        if let path = try folder.earlierPath(of: topics.filter { $0.missingSince != nil }, without: topic) {
            complain(
                "some topics were written with other schemas; 'dmq restore \(path)' restores both together")
        }
        var verdict = try await PresentSchemas.verdict(for: topic, target, client) {
            try schemaLog(of: topic)
        }
        if case .write(let presentCount) = verdict {
            let restored = RestoredTopic(topic, client)
            let ends: [Offset]? = presentCount.map { count in
                topic.partitions.map { $0.number == 0 ? Offset(Int64(count)) : .zero }
            }
            do {
                if try await restored.prepare(ends, target, warn: observer.warn) == .open {
                    return [restored]
                }
            } catch let error as ClientError where error.code == .topicAuthorizationFailed {
                verdict = .leave(PresentSchemas.denial)
            }
        }
        if case .leave(let reason) = verdict {
            observer.warn(PresentSchemas.warning(reason))
            leavesSchemas = true
            if isWhole || TopicChoice(options.topics).includes(topic.name) { isClean = false }
        }
        return []
    }

    /// Leaves out the topics with records that the cluster's registry would decode with another schema.
    private func leaveOutMisreadTopics() async throws {
        guard options.includesSchemas,
            let saved = content.topics.first(where: {
                $0.name == SchemaTopic.name && $0.partitions.count == 1
            })
        else { return }
        let log: SchemaLog
        // The damage is reported with the topic, if that is chosen.
        do { log = try schemaLog(of: saved) } catch is BackupDamage { return }
        let foreign = try await ForeignSchemas(log, includesMissing: leavesSchemas, client)
        for topic in topics {
            do {
                if let id = try foreign.firstID(in: topic, folder) {
                    fail(topic.name, ForeignSchemas.refusal(id))
                }
            } catch let damage as BackupDamage {
                try fail(topic.name, damage)
            }
        }
        topics.removeAll { failedTopics.contains($0.name) }
    }

    private func schemaLog(of topic: BackupContent.Topic) throws -> SchemaLog {
        var log = SchemaLog()
        guard let partition = topic.partitions.first, let file = try folder.batches(topic, partition) else {
            return log
        }
        if let start = partition.start { _ = try file.skip(before: start) }
        while let header = try file.peek() { try log.append(file.readBatch(header)) }
        return log
    }

    /// - Returns: topics that need records, and topics that have all of them.
    private func prepareTopics(_ target: RestoreTarget) async throws -> (
        [RestoredTopic], complete: [BackupContent.Topic]
    ) {
        let admin = Admin(sharingTimeoutOf: client)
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
            let restored = RestoredTopic(topic, client)
            switch try await restored.prepare(ends, target, warn: observer.warn) {
            case .open: open.append(restored)
            case .done: complete.append(topic)
            case .tiered: try await skipTiered(topic, partitionCount: ends?.count ?? 0)
            case .refused(let reason):
                complain("\(topic.name) is not restored: \(reason); \(RestoredTopic.conflictAdvice)")
            }
        }
        return (open, complete)
    }

    /// Says what a tiered topic in the cluster lacks of the backup's records.
    private func skipTiered(_ topic: BackupContent.Topic, partitionCount: Int) async throws {
        let advice = RestoredTopic.conflictAdvice
        let overlap: TieredOverlap
        do {
            overlap = try await TieredOverlap(topic, partitionCount: partitionCount, folder, client)
        } catch let damage as BackupDamage {
            try fail(topic.name, damage)
            return
        }
        do {
            if try await overlap.hasOtherRecords() {
                return fail(topic.name, "it exists with other records; \(advice)")
            }
        } catch {
            // A bucket that fails must not keep the other topics from being restored.
            observer.warn("\(topic.name) is compared only by its offsets: \(error)")
        }
        observer.warn("\(topic.name) is skipped: it has its records from tiered storage")
        for range in overlap.newer { complain("only the backup has \(range); \(advice)") }
        for range in overlap.removed {
            observer.warn("only the backup has \(range); \(advice)")
            // When a whole cluster is restored after its bucket, retention has usually gone on meanwhile.
            if !isWhole || options.includesDeletedRecords { isClean = false }
        }
    }

    /// - Parameters:
    ///   - isOpen: whether the topics may lack records. Of the others only offsets are translated.
    ///   - storedID: the producer ID with which release ac8e421 began to restore them.
    private func write(
        _ topics: [BackupContent.Topic], isOpen: Bool, storedID: ProducerID?, _ progress: inout CopyProgress
    )
        async throws
    {
        var commits: [TopicPartition: Set<Offset>] = [:]
        for commit in selection.commits { commits[commit.partition, default: []].insert(commit.offset) }
        var pace = try await UploadPace(isOpen ? topics : [], client, warn: observer.warn)
        let (decompressor, compressor) = (Decompressor(), Compressor())
        var rest = topics.flatMap { topic in topic.partitions.map { (topic, $0) } }[...]
        while !rest.isEmpty {
            let part = Array(rest.prefix(Self.partitionsAtOnce))
            rest = rest.dropFirst(part.count)
            let places = part.map { TopicPartition(topic: $0.name, partition: $1.number) }
            // Topics may be seconds old.
            for name in Set(places.map(\.topic)) { _ = try await client.topic(name) }
            let present = try await PresentRecords(places, client)
            var lastBatches: [TopicPartition: RecordBatchHeader?] = [:]
            do {
                lastBatches = try await present.lastBatches()
            } catch let error as ClientError where !isOpen && error.code == .topicAuthorizationFailed {
                observer.warn("topics that exist are compared only by their numbers of records: \(error)")
            }
            let restores = try zip(part, places).compactMap { entry, place -> PartitionRestore? in
                let (topic, partition) = entry
                let isOriginal = partition.generation == 0 && partition.start == nil && partition.gaps.isEmpty
                var producerID =
                    (isOriginal ? storedID : nil) ?? PartitionRestore.producerID(topic, partition)
                func restore(from end: Offset, _ producerID: ProducerID) throws -> PartitionRestore {
                    let file = try folder.batches(topic, partition)
                    if let start = partition.start { _ = try file?.skip(before: start) }
                    return PartitionRestore(
                        place, file, end: end, commits: commits[place] ?? [], producerID, decompressor,
                        compressor)
                }
                do {
                    if let last = lastBatches[place], last?.producerID != producerID {
                        // A repair gives the same records another ID, and the run continues with the first.
                        if isOpen, let last, try restore(from: last.baseOffset, last.producerID).sends(last) {
                            producerID = last.producerID
                        } else if try isOpen || !isLastBatch(last, of: topic, partition) {
                            fail(
                                topic.name,
                                "\(place) has records of another program, or of the backup before it "
                                    + "changed; \(RestoredTopic.conflictAdvice)")
                            return nil
                        }
                    }
                    return try restore(from: present.ends[place] ?? .zero, producerID)
                } catch let damage as BackupDamage {
                    try fail(topic.name, damage)
                    return nil
                }
            }
            try await write(restores.filter { !failedTopics.contains($0.partition.topic) }, &pace, &progress)
        }
    }

    /// Tells the original, or another copy of it, from a partition that merely has as many records.
    /// - Parameter found: nil for the marker of a transaction, whose offset is not that of a record.
    private func isLastBatch(
        _ found: RecordBatchHeader?, of topic: BackupContent.Topic, _ partition: BackupContent.Partition
    ) throws -> Bool {
        guard let found else { return false }
        let last = try folder.batches(topic, partition)?.last(at: partition.lastPosition)
        return found.maxTimestamp == last?.header.maxTimestamp
    }

    private func write(
        _ restores: [PartitionRestore], _ pace: inout UploadPace, _ progress: inout CopyProgress
    ) async throws {
        var open = restores
        let producer = try Producer(client, Self.producerConfiguration)
        let failure = Locked<String?>(nil)
        let clock = CommandHost.current.clock
        var window = RestoreWindow(now: clock.monotonicNanoseconds())
        while !open.isEmpty {
            var left: [PartitionRestore] = []
            for partition in open {
                let next: PartitionRestore.Batch?
                do {
                    next = try partition.next()
                } catch let damage as BackupDamage {
                    try fail(partition.partition.topic, damage)
                    continue
                }
                guard let batch = next else {
                    translated[partition.partition] = partition.translated
                    continue
                }
                left.append(partition)
                let place = partition.partition
                let time = batch.header.maxTimestamp.rawValue
                newestTimes[place.topic] = max(newestTimes[place.topic] ?? time, time)
                try await pace.makeRoom(for: batch.bytes.byteCount, in: place.topic)
                try await producer.enqueue(batch: batch.bytes, batch.header, to: place) { result in
                    guard let text = Self.failure(result, place, start: batch.start) else { return }
                    failure.withLock { $0 = $0 ?? text }
                }
                progress.add(records: Int64(batch.header.recordCount), bytes: batch.bytes.byteCount)
                try await pace.add(batch.bytes.byteCount)
                window.add(batch.bytes.byteCount)
                if window.isFull {
                    // The completions report failures, with the advice how to continue.
                    try? await producer.flush()
                    window.reopen(now: clock.monotonicNanoseconds())
                }
                if let text = failure.withLock({ $0 }) { throw CommandFailure(text) }
            }
            open = left
        }
        // Each batch has a completion, which gets the same failure.
        try? await producer.close()
        if let text = failure.withLock({ $0 }) { throw CommandFailure(text) }
    }

    static var producerConfiguration: ProducerConfiguration {
        var configuration = ProducerConfiguration()
        configuration.batchByteCount = 1 << 20
        configuration.requestByteCount = 8 << 20
        return configuration
    }

    /// Nil if a batch was written at `start`.
    static func failure(
        _ result: Result<RecordMetadata, ClientError>, _ place: TopicPartition, start: Offset
    ) -> String? {
        switch result {
        case .failure(let error):
            // Whether the batch was written does not matter: the next run begins at the end offset.
            return "\(error.fact); the same command continues without writing records twice"
        case .success(let written):
            // An offset is missing if the broker only knows that it has the batch.
            guard let offset = written.offset, offset != start else { return nil }
            return "\(place) got records at \(offset) instead of \(start): others write to it"
        }
    }

    // MARK: Everything else

    /// The offsets of groups in the restored partitions.
    private func translatedCommits() -> [BackupContent.Commit] {
        selection.commits.compactMap { commit in
            guard !failedTopics.contains(commit.partition.topic),
                let offset = translated[commit.partition]?[commit.offset]
            else { return nil }
            var moved = commit
            moved.offset = offset
            return moved
        }
    }

    private func restoreClusterSettings(to target: RestoreTarget, beside written: [BackupContent.Topic])
        async throws
    {
        let names = NameSet(written.map(\.name) + [SchemaTopic.name])
        let hasOtherTopics = try await Admin(sharingTimeoutOf: client).describeTopics().keys.contains {
            !names.contains($0) && InternalTopic(name: $0) == nil
        }
        try await content.restoreClusterSettings(
            to: target, hasOtherTopics: hasOtherTopics, client, complain: complain)
    }

    /// After the settings of the cluster, which may allow the name of a dead-letter topic.
    private func restoreGroupSettings(of readers: NameSet) async {
        for entry in content.groupSettings where isWhole || readers.contains(entry.group) {
            do { try await entry.restore(client) } catch { complain("group \(entry.group): \(error)") }
        }
    }
}
