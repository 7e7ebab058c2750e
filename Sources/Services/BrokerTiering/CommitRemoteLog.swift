internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import RemoteLog
internal import Security

/// Has the controller commit a change of a partition's manifest. Only the current leader can, so every leader
/// finds all commits of earlier epochs in the metadata that make it the leader.
struct CommitRemoteLog: BrokerCommand {
    private let body: CommitRemoteLogRequest

    private static let forgetOperation: Int8 = 3
    private static let renewOperation: Int8 = 4
    /// The refusal of a token that the metadata never had.
    static let supersededCode = ErrorCode.invalidUpdateVersion

    /// Not forwarded: a broker looks for the active controller itself.
    static let served = [
        ServedAPI(0...0, .cluster(.clusterAction), [.duringStart, .alwaysListed]) {
            (request: CommitRemoteLogRequest, context) in
            context.submit(CommitRemoteLog(request)) { answer in
                guard case .failure(let refusal) = answer.result else {
                    return context.respond(CommitRemoteLogResponse())
                }
                context.respond(
                    CommitRemoteLogResponse(errorCode: refusal.code, errorMessage: refusal.message))
            }
        }
    ]

    init(_ body: CommitRemoteLogRequest) { self.body = body }

    /// - Parameters:
    ///   - change: nil forgets a log whose topic is deleted or no longer tiered.
    ///   - id: with an empty folder, the controller registers the partition.
    init(_ change: RemoteLogChange?, of id: RemoteLogID, leaderEpoch: LeaderEpoch, _ core: LaneCore) {
        body = CommitRemoteLogRequest(
            brokerID: core.nodeID, brokerEpoch: core.brokerEpoch,
            operation: change?.kind.rawValue ?? Self.forgetOperation, topicID: id.topicID,
            partitionIndex: id.partition, leaderEpoch: leaderEpoch, folder: id.folder,
            generation: change?.generation ?? 0, startOffset: change?.startOffset ?? .zero,
            segments: RemoteSegment.encode(change?.segments ?? []))
    }

    /// Has the controller judge the token in the bucket, and commit the next one if it is the current one.
    init(renewing stored: OwnerToken?, _ core: LaneCore) {
        body = CommitRemoteLogRequest(
            brokerID: core.nodeID, brokerEpoch: core.brokerEpoch, operation: Self.renewOperation,
            ownerToken: stored?.description ?? "")
    }

    func request(clusterID: String) -> CommitRemoteLogRequest { body }

    func outcome(_ response: CommitRemoteLogResponse) throws(CommandRefusal) {
        try CommandRefusal.check(response.errorCode, response.errorMessage)
    }

    func decide(_ image: MetadataImage, _ context: inout DecisionContext) throws(CommandRefusal) -> Decision<
        Void
    > {
        _ = try RegisteredBroker.find(body.brokerID, epoch: body.brokerEpoch, image)
        if body.operation == Self.forgetOperation { return try forget(image) }
        if body.operation == Self.renewOperation { return try renewToken(image, &context) }
        guard let kind = RemoteLogChange.Kind(rawValue: body.operation),
            body.generation >= RemoteManifest.readOnlyGeneration,
            let segments = RemoteSegment.decode(body.segments)
        else { throw CommandRefusal(.invalidRequest, "the operation or the segments are malformed") }
        guard let topic = image.topics[body.topicID],
            let partition = image.topics[topic.id, body.partitionIndex]
        else { throw CommandRefusal(.unknownTopicOrPartition, "the partition does not exist") }
        guard partition.leader == body.brokerID, partition.leaderEpoch == body.leaderEpoch else {
            throw CommandRefusal(
                .fencedLeaderEpoch, "the partition is in leader epoch \(partition.leaderEpoch)")
        }
        let folder = try folder(of: topic, kind, image, &context)
        let id = RemoteLogID(topicID: topic.id, partition: body.partitionIndex, folder: folder)
        let old = CommittedLog(id, image)?.manifest
        let change = RemoteLogChange(
            kind, startOffset: body.startOffset, generation: body.generation, segments: segments)
        // A partition that is added to a read-only topic must not write to the owner's folder either.
        let first = CommittedLog(RemoteLogID(topicID: topic.id, partition: 0, folder: folder), image)
        let empty = RemoteManifest(isReadOnly: first?.manifest.isReadOnly == true)
        guard let new = (old ?? empty).applying(change) else {
            throw CommandRefusal(.offsetOutOfRange, "the segments do not continue the uploaded ones")
        }
        var records = Self.records(id, from: old, to: new)
        if image.remoteLogs.folders[topic.id] == nil {
            records.append(RemoteLogsImage.record(folder: folder, of: topic.id))
        }
        // After a reclaim the old archive may have greater keys than this cluster would write.
        let isReclaim = kind != .update && old?.phase == .live && id.partition == 0
        if isReclaim || image.remoteLogs.archive == nil, !new.isReadOnly {
            records.append(
                RemoteLogsImage.record(archive: String(context.generator.next() | 1 << 63, radix: 16)))
        }
        if new.phase == .restored { records += endOfRestore(of: topic, folder, own: new, image) }
        return Decision((), records: records)
    }

    /// The topic's folder, or the one that it gets now.
    private func folder(
        of topic: TopicImage, _ kind: RemoteLogChange.Kind, _ image: MetadataImage,
        _ context: inout DecisionContext
    ) throws(CommandRefusal) -> String {
        let (settings, known) = (image.configurations[.topic(topic.name)], image.remoteLogs.folders[topic.id])
        let restored = TieringRules.restoredFolder(settings)
        if kind != .update, restored == body.folder {
            if known == nil { try TieringRules.checkUnused(body.folder, image) }
            return body.folder
        }
        let isRegistration = body.folder.isEmpty && body.segments.isEmpty
        guard kind == .update, restored == nil, TieringRules.isTiered(settings),
            isRegistration || known == body.folder
        else {
            throw CommandRefusal(.invalidUpdateVersion, "the tiering of \(topic.name) has changed meanwhile")
        }
        return known ?? PartitionKeys.newFolder(of: topic.id, nonce: context.generator.next())
    }

    /// The records that put a topic into use; none while another partition is not restored.
    private func endOfRestore(
        of topic: TopicImage, _ folder: String, own: RemoteManifest, _ image: MetadataImage
    ) -> [MetadataRecord] {
        var restored: [(id: RemoteLogID, manifest: RemoteManifest)] = []
        for number in 0..<Int32(topic.partitions.count) {
            let id = RemoteLogID(topicID: topic.id, partition: number, folder: folder)
            let manifest = number == body.partitionIndex ? own : CommittedLog(id, image)?.manifest
            guard let manifest, manifest.phase == .restored else { return [] }
            restored.append((id, manifest))
        }
        var records: [MetadataRecord] = []
        for (partition, (id, manifest)) in zip(topic.partitions, restored) {
            // Clients ignore a leader whose epoch is below that of records they have read. A step of two also
            // makes the leader begin anew, and so continue its log after the restored records.
            let highest = max(partition.leaderEpoch, manifest.last?.leaderEpoch ?? .none)
            let epoch = LeaderEpoch(highest.rawValue.addingSaturated(2))
            records += Self.records(id, from: manifest, to: manifest.endingRestore())
            records.append(partition.record(raisingLeaderEpochTo: epoch, of: id, image.metadataVersion))
        }
        return records + [TieringRules.endOfRestore(of: topic.name)]
    }

    private func forget(_ image: MetadataImage) throws(CommandRefusal) -> Decision<Void> {
        guard image.remoteLogs.folders[body.topicID] != body.folder else {
            throw CommandRefusal(.invalidRequest, "the folder is in use")
        }
        let id = RemoteLogID(topicID: body.topicID, partition: body.partitionIndex, folder: body.folder)
        let names = image.remoteLogs.logs[id, default: [:]].keys.sorted()
        return Decision((), records: names.map { RemoteLogsImage.record(of: id, name: $0, value: nil) })
    }

    /// Metadata without a token accept any, because the snapshots of release 0.5.0 leave it out.
    private func renewToken(_ image: MetadataImage, _ context: inout DecisionContext) throws(CommandRefusal)
        -> Decision<Void>
    {
        let stored = OwnerToken(body.ownerToken)
        if let own = image.remoteLogs.ownerToken.flatMap(OwnerToken.init), own != stored {
            guard own.isSuperseded(by: stored) else { return Decision((), records: []) }
            throw CommandRefusal(Self.supersededCode, "the bucket has a later token than \(own)")
        }
        let next = OwnerToken(after: stored, nonce: context.generator.next())
        return Decision((), records: [RemoteLogsImage.record(ownerToken: next.description)])
    }

    private static func records(_ id: RemoteLogID, from old: RemoteManifest?, to new: RemoteManifest)
        -> [MetadataRecord]
    {
        new.entries(since: old).map { RemoteLogsImage.record(of: id, name: $0.name, value: $0.value) }
    }
}
