import Base
internal import ClusterMetadata
import DMQClient
public import KafkaProtocol
internal import Mirror
public import RecordFormat

/// Makes the former source of a promoted mirror follow: makes its topics read-only, saves the records that
/// only it has, and cuts them off. The stages of its topics tell a second run where to go on.
public struct MirrorReversal {
    /// Records that the former source gives up.
    public struct Cut: Sendable {
        public let partition: TopicPartition
        public let offsets: Range<Offset>
        /// Nil in a dry run.
        public let path: String?
    }

    private let promoted: MirrorControl
    private let former: MirrorControl
    private let status: MirrorStatus
    private let limit: Duration
    /// Gets what an operator has to know before anything changes.
    public var warn: (String) -> Void = { _ in }

    private static let advice = "run the command again to go on"
    private static let partitionsPerCut = 500
    private static let attemptCount = 5

    /// - Parameters:
    ///   - status: of the promoted mirror.
    ///   - limit: for each wait.
    public init(_ promoted: MirrorControl, _ status: MirrorStatus, former: MirrorControl, limit: Duration) {
        self.promoted = promoted
        self.status = status
        self.former = former
        self.limit = limit
    }

    /// Reports what `run` would cut, and changes nothing.
    public func preview(access: [ManageMirrorRequest.Option], report: (Cut) throws -> Void) async throws {
        let topics = try await sharedTopics()
        let known = try await adopt(topics, access, isDryRun: true)
        _ = try await planCuts(topics, known) { log, offsets, _ in
            let lost = offsets.clamped(to: log.offsets)
            if !lost.isEmpty { try report(Cut(partition: log.partition, offsets: lost, path: nil)) }
        }
    }

    /// - Parameters:
    ///   - access: the options by which the former source reaches the promoted cluster.
    ///   - folder: for the records that are cut.
    /// - Returns: the problems of the new mirror.
    public func run(access: [ManageMirrorRequest.Option], folder: String, report: (Cut) throws -> Void)
        async throws -> [String]
    {
        let topics = try await sharedTopics()
        let subfolder = "\(folder)/\(status.name)-\(generation)"
        // A folder that cannot be made must not leave the topics read-only.
        for path in [folder, subfolder] { try StoredBatches.makeFolder(path) }
        _ = try await adopt(topics, access, isDryRun: false)
        let known = try await former.wait(atMost: limit, advice: Self.advice) { status in
            let fenced = status.topics.filter { $0.stage == MirrorStage.fenced.rawValue }
            return status.state != MirrorState.promoted.rawValue
                && fenced.flatMap(\.partitions).allSatisfy { $0.endOffset >= .zero }
        }
        try await abortTransactions(in: NameSet(topics.map(\.name)))
        let groups = try await CommittedOffsets(former.client)
        let orders = try await planCuts(topics, known) { log, offsets, cut in
            try await groups.forgetEpochs(in: cut..<offsets.lowerBound, of: log.partition)
            try await groups.forget(offsets, of: log.partition)
            let lost = offsets.clamped(to: log.offsets)
            if lost.isEmpty { return }
            let path = try await log.save(lost, in: subfolder)
            try report(Cut(partition: log.partition, offsets: lost, path: path))
        }
        try await cut(orders)
        return try await former.wait(atMost: limit, advice: Self.advice) {
            $0.state != MirrorState.reversing.rawValue && $0.blockers.isEmpty
        }.problems
    }

    private func adopt(_ topics: [TopicDescription], _ access: [ManageMirrorRequest.Option], isDryRun: Bool)
        async throws -> MirrorStatus?
    {
        try await former.perform(
            .adopt, options: try await reversedOptions() + access,
            topics: topics.map { .init(name: $0.name) }, isDryRun: isDryRun)
    }

    /// Plans for the topics that an earlier run has not cut.
    /// - Parameter giveUp: called for each partition with the offsets that only the former source has, and
    ///   the offset from which the partition is copied anew.
    private func planCuts(
        _ topics: [TopicDescription], _ known: MirrorStatus?,
        giveUp: (StoredBatches, Range<Offset>, Offset) async throws -> Void
    ) async throws -> [ManageMirrorRequest.Topic] {
        let stages = NameDictionary((known?.topics ?? []).map { ($0.name, $0.stage) }) { first, _ in first }
        let open = topics.filter { topic in
            let stage = stages[topic.name].flatMap { MirrorStage(rawValue: $0) }
            return stage != .cutting && stage?.follows != true
        }
        let (own, other) = (try await logs(open, former.client), try await logs(open, promoted.client))
        let sizes = LogSizes(former.client)
        var orders: [ManageMirrorRequest.Topic] = []
        for (index, topic) in open.enumerated() {
            orders.append(try await planCut(topic, (own[index], other[index]), sizes, giveUp))
        }
        return orders
    }

    /// In parts that the controller accepts at once.
    private func cut(_ orders: [ManageMirrorRequest.Topic]) async throws {
        var (part, count): ([ManageMirrorRequest.Topic], Int) = ([], 0)
        for order in orders {
            if count + order.cutOffsets.count > Self.partitionsPerCut, !part.isEmpty {
                try await former.perform(.cut, topics: part)
                (part, count) = ([], 0)
            }
            part.append(order)
            count += order.cutOffsets.count
        }
        if !part.isEmpty { try await former.perform(.cut, topics: part) }
    }

    /// Their records are aborted in the copy or cut off, so their producers must not be able to commit.
    private func abortTransactions(in topics: NameSet) async throws {
        let admin = Admin(former.client)
        let open = try await admin.listTransactions(states: ["Ongoing"])
        try await AbsentCoordinators.refuse(
            admin, topic: AbsentCoordinators.ofTransactions, "transactions", open.failures)
        for listed in open.found {
            let transaction = try await admin.describeTransaction(listed.id)
            if transaction.partitions.contains(where: { topics.contains($0.topic) }) {
                try await admin.fenceProducer(of: transaction)
            }
        }
    }

    /// The promoted topics as the former source has them. Those that it lacks are copied like new ones.
    private func sharedTopics() async throws -> [TopicDescription] {
        let cluster = try await Admin(former.client).describeCluster().clusterID
        guard cluster == status[.sourceClusterID] ?? cluster else {
            throw CommandFailure(
                "cluster \(cluster) is not the former source; create a new mirror there instead")
        }
        var all = try await Admin(former.client).describeTopics()
        if all[SchemaTopic.name] != nil, try await formerKeepsSchemas() { all[SchemaTopic.name] = nil }
        return try status.topics.compactMap { topic in
            guard let found = try all[topic.name]?.get() else { return nil }
            guard found.id == topic.sourceTopicID || topic.sourceTopicID == .none else {
                throw CommandFailure(
                    "topic \(topic.name) was created again at the former source; delete it there")
            }
            return found
        }
    }

    /// Topics outside the mirror may need the schemas that only the former source has. They are cut off only
    /// if the mirror's patterns choose `_schemas`.
    private func formerKeepsSchemas() async throws -> Bool {
        var mirror = MirrorImage(name: status.name)
        for option in status.options { mirror.values[option.name] = option.value }
        let (name, place) = (SchemaTopic.name, SchemaTopic.partition)
        guard mirror.schemas != .chosen, let copied = status.topics.first(where: { $0.name == name }) else {
            return false
        }
        // An earlier run may have decided already.
        let begun = try await Admin(former.client).manageMirror(ManageMirrorRequest()).first {
            $0.name == status.name
        }
        if let topic = begun?.topics.first(where: { $0.name == name }),
            topic.stage != MirrorStage.promoted.rawValue
        {
            return false
        }
        let end = try await former.client.offsets([place], .latest)[place]?.offset
        let mirrored = NameSet(status.topics.map(\.name))
        let hasOthers = try await Admin(former.client).describeTopics().contains {
            !mirrored.contains($0.key) && (try? $0.value.get())?.isInternal == false
        }
        if mirror.schemas == .takenAlong, !hasOthers, end == copied.partitions.first?.endOffset {
            warn("note: the schemas follow, and the former source's registry becomes read-only")
            return false
        }
        let reason =
            mirror.schemas == .leftOut ? "\(name) is left out" : "the former source needs its own"
        warn(MirroredSchemas.warning(reason))
        return true
    }

    /// The number of this reversal.
    private var generation: Int64 { (Int64(status[.generation] ?? "") ?? 0).addingSaturated(1) }

    private func reversedOptions() async throws -> [ManageMirrorRequest.Option] {
        var values = Dictionary(status.options.map { ($0.name, $0.value) }) { first, _ in first }
        values[MirrorImage.Key.generation.rawValue] = "\(generation)"
        values[MirrorImage.Key.sourceClusterID.rawValue] = try await Admin(promoted.client).describeCluster()
            .clusterID
        return values.map { .init(name: $0.key, value: $0.value) }
    }

    private func planCut(
        _ topic: TopicDescription, _ logs: (own: [StoredBatches], other: [StoredBatches]),
        _ sizes: LogSizes, _ giveUp: (StoredBatches, Range<Offset>, Offset) async throws -> Void
    ) async throws -> ManageMirrorRequest.Topic {
        let copied = status.topics.first { $0.name == topic.name }?.partitions ?? []
        let retention = try await TopicRetention(of: topic.name, former.client)
        var order = ManageMirrorRequest.Topic(name: topic.name)
        func plan(_ index: Int, _ log: StoredBatches, _ other: StoredBatches) async throws {
            let end = log.offsets.upperBound
            var cut = try await log.commonEnd(
                with: other, atMost: index < copied.count ? copied[index].endOffset : .zero)
            let lost = cut..<end
            // Compaction may have removed earlier values in favour of those that are cut.
            if retention.compacts, log.offsets.overlaps(cut..<end) { cut = .zero }
            // Records that only the former source has deleted would be missing after the next promotion.
            let start = min(log.offsets.lowerBound, cut)
            if start > other.offsets.lowerBound {
                let isExpired = try await retention.mayHaveDeleted(other.batch(at: start - 1)) {
                    try await sizes.byteCount(of: log.partition, at: topic.partitions[index].leader)
                }
                if !isExpired { cut = .zero }
            }
            try await giveUp(log, lost, cut)
            order.cutOffsets.append(cut.rawValue)
            order.endOffsets.append(end.rawValue)
        }
        for index in logs.own.indices {
            var (own, other) = (logs.own[index], logs.other[index])
            for attempt in 1... {
                do {
                    try await plan(index, own, other)
                    break
                } catch ClientError.positionOutOfRange where attempt < Self.attemptCount {
                    // Retention goes on in both clusters.
                    (own, other) = (try await own.withPresentStart(), try await other.withPresentStart())
                }
            }
        }
        return order
    }

    /// The partitions of each topic.
    private func logs(_ topics: [TopicDescription], _ client: Client) async throws -> [[StoredBatches]] {
        if topics.isEmpty { return [] }
        let byTopic = topics.map { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partition) }
        }
        let partitions = Array(byTopic.joined())
        let starts = try await client.offsets(partitions, .earliest)
        let ends = try await client.offsets(partitions, .latest)
        func log(_ partition: TopicPartition) throws -> StoredBatches {
            guard let start = starts[partition]?.offset, let end = ends[partition]?.offset, start <= end
            else {
                throw CommandFailure("the offsets of \(partition) are not available; \(Self.advice)")
            }
            return StoredBatches(client: client, partition: partition, offsets: start..<end, limit: limit)
        }
        return try byTopic.map { try $0.map(log) }
    }
}
