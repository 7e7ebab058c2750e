internal import Base
internal import KafkaProtocol
internal import RaftConsensus
internal import RecordFormat

// Converts requests between Raft's messages and Kafka's wire format.
extension QuorumWire {
    /// Converts a Raft request to Kafka's format; nil if `message` is a response.
    func request(_ message: RaftMessage) -> QuorumRequest? {
        switch message.body {
        case .vote(let body): .vote(vote(body, to: message.receiver))
        case .beginQuorumEpoch(let body): .beginQuorumEpoch(beginQuorumEpoch(body, to: message.receiver))
        case .endQuorumEpoch(let body): .endQuorumEpoch(endQuorumEpoch(body))
        case .fetch(let body): .fetch(fetch(body))
        case .fetchSnapshot(let body): .fetchSnapshot(fetchSnapshot(body))
        case .voteAnswer, .beginQuorumEpochAnswer, .endQuorumEpochAnswer, .fetchAnswer,
            .fetchSnapshotAnswer:
            nil
        }
    }

    private func vote(_ body: RaftConsensus.VoteRequest, to voter: Int32) -> KafkaProtocol.VoteRequest {
        let partition = KafkaProtocol.VoteRequest.PartitionData(
            partitionIndex: Self.partition, replicaEpoch: body.epoch.rawValue, replicaID: body.candidate.id,
            replicaDirectoryID: Self.directory(body.candidate.directoryID),
            voterDirectoryID: Self.directory(body.voter.directoryID),
            lastOffsetEpoch: body.logEnd.epoch.rawValue, lastOffset: Offset(raft: body.logEnd.offset),
            preVote: body.isPreVote)
        return KafkaProtocol.VoteRequest(
            clusterID: clusterID, voterID: voter,
            topics: [.init(topicName: MetadataLog.topic, partitions: [partition])])
    }

    private func beginQuorumEpoch(
        _ body: RaftConsensus.BeginQuorumEpochRequest, to voter: Int32
    ) -> KafkaProtocol.BeginQuorumEpochRequest {
        let partition = KafkaProtocol.BeginQuorumEpochRequest.PartitionData(
            partitionIndex: Self.partition, voterDirectoryID: Self.directory(body.voter.directoryID),
            leaderID: body.leaderID, leaderEpoch: LeaderEpoch(raft: body.epoch))
        return KafkaProtocol.BeginQuorumEpochRequest(
            clusterID: clusterID, voterID: voter,
            topics: [.init(topicName: MetadataLog.topic, partitions: [partition])],
            leaderEndpoints: endpoints.map { .init(name: $0.name, host: $0.host, port: $0.port) })
    }

    private func endQuorumEpoch(
        _ body: RaftConsensus.EndQuorumEpochRequest
    ) -> KafkaProtocol.EndQuorumEpochRequest {
        let successors = body.preferredSuccessors
        let partition = KafkaProtocol.EndQuorumEpochRequest.PartitionData(
            partitionIndex: Self.partition, leaderID: body.leaderID,
            leaderEpoch: LeaderEpoch(raft: body.epoch), preferredSuccessors: successors.map(\.id),
            preferredCandidates: successors.map {
                .init(candidateID: $0.id, candidateDirectoryID: Self.directory($0.directoryID))
            })
        return KafkaProtocol.EndQuorumEpochRequest(
            clusterID: clusterID, topics: [.init(topicName: MetadataLog.topic, partitions: [partition])],
            leaderEndpoints: endpoints.map { .init(name: $0.name, host: $0.host, port: $0.port) })
    }

    private func fetch(_ body: RaftConsensus.FetchRequest) -> KafkaProtocol.FetchRequest {
        var partition = KafkaProtocol.FetchRequest.FetchPartition(partition: Self.partition)
        partition.currentLeaderEpoch = LeaderEpoch(raft: body.epoch)
        partition.fetchOffset = Offset(raft: body.logEnd.offset)
        partition.lastFetchedEpoch = LeaderEpoch(raft: body.logEnd.epoch)
        partition.partitionMaxBytes = Self.fetchByteCount
        partition.replicaDirectoryID = Self.directory(body.replica.directoryID)
        partition.highWatermark = Offset(raft: body.highWatermark)
        var request = KafkaProtocol.FetchRequest(clusterID: clusterID)
        request.replicaState = .init(replicaID: body.replica.id)
        request.maxWaitMilliseconds = Int32(clamping: body.maximumWait.wholeMilliseconds)
        request.maxBytes = Self.fetchByteCount
        request.topics = [
            .init(topic: MetadataLog.topic, topicID: .clusterMetadata, partitions: [partition])
        ]
        return request
    }

    private func fetchSnapshot(
        _ body: RaftConsensus.FetchSnapshotRequest
    ) -> KafkaProtocol.FetchSnapshotRequest {
        let partition = KafkaProtocol.FetchSnapshotRequest.PartitionSnapshot(
            partition: Self.partition, currentLeaderEpoch: LeaderEpoch(raft: body.epoch),
            snapshotID: .init(
                endOffset: Offset(raft: body.snapshot.offset), epoch: body.snapshot.epoch.rawValue),
            position: body.position, replicaDirectoryID: Self.directory(body.replica.directoryID))
        return KafkaProtocol.FetchSnapshotRequest(
            clusterID: clusterID, replicaID: body.replica.id, maxBytes: Self.fetchByteCount,
            topics: [.init(name: MetadataLog.topic, partitions: [partition])])
    }

    // MARK: Incoming requests

    /// Validates a Kafka request and converts it into a Raft message for this node.
    ///
    /// - Parameter number: identifies the request, so that Raft's response can be matched to it.
    /// - Throws: the error with which the request must be refused.
    func message(
        _ request: QuorumRequest, number: RequestNumber
    ) throws(QuorumWireError) -> RaftMessage {
        let (sender, body): (Int32, RaftMessage.Body)
        switch request {
        case .vote(let request): (sender, body) = try vote(request)
        case .beginQuorumEpoch(let request): (sender, body) = try beginQuorumEpoch(request)
        case .endQuorumEpoch(let request): (sender, body) = try endQuorumEpoch(request)
        case .fetch(let request): (sender, body) = try fetch(request)
        case .fetchSnapshot(let request): (sender, body) = try fetchSnapshot(request)
        }
        if sender == nodeID, case .fetch(let fetch) = body, let directoryID,
            let other = fetch.replica.directoryID, DirectoryID(other) != directoryID
        {
            throw .refused(.duplicateVoter)
        }
        guard sender >= 0, sender != nodeID else { throw .refused(.invalidRequest) }
        return RaftMessage(sender: sender, receiver: nodeID, request: number, body: body)
    }

    private func vote(
        _ request: KafkaProtocol.VoteRequest
    ) throws(QuorumWireError) -> (Int32, RaftMessage.Body) {
        try checkCluster(request.clusterID)
        let partition = try Self.only(
            request.topics, { $0.topicName == MetadataLog.topic }, \.partitions, \.partitionIndex)
        let body = RaftConsensus.VoteRequest(
            epoch: try Self.epoch(partition.replicaEpoch),
            candidate: Self.key(partition.replicaID, partition.replicaDirectoryID),
            voter: try voter(request.voterID, partition.voterDirectoryID),
            logEnd: try Self.place(partition.lastOffset.rawValue, partition.lastOffsetEpoch),
            isPreVote: partition.preVote)
        return (partition.replicaID, .vote(body))
    }

    private func beginQuorumEpoch(
        _ request: KafkaProtocol.BeginQuorumEpochRequest
    ) throws(QuorumWireError) -> (Int32, RaftMessage.Body) {
        try checkCluster(request.clusterID)
        let partition = try Self.only(
            request.topics, { $0.topicName == MetadataLog.topic }, \.partitions, \.partitionIndex)
        let body = RaftConsensus.BeginQuorumEpochRequest(
            epoch: try Self.epoch(partition.leaderEpoch.rawValue), leaderID: partition.leaderID,
            voter: try voter(request.voterID, partition.voterDirectoryID))
        return (partition.leaderID, .beginQuorumEpoch(body))
    }

    private func endQuorumEpoch(
        _ request: KafkaProtocol.EndQuorumEpochRequest
    ) throws(QuorumWireError) -> (Int32, RaftMessage.Body) {
        try checkCluster(request.clusterID)
        let partition = try Self.only(
            request.topics, { $0.topicName == MetadataLog.topic }, \.partitions, \.partitionIndex)
        var successors = partition.preferredCandidates.map {
            Self.key($0.candidateID, $0.candidateDirectoryID)
        }
        if successors.isEmpty { successors = partition.preferredSuccessors.map { ReplicaKey(id: $0) } }
        let body = RaftConsensus.EndQuorumEpochRequest(
            epoch: try Self.epoch(partition.leaderEpoch.rawValue), leaderID: partition.leaderID,
            preferredSuccessors: successors)
        return (partition.leaderID, .endQuorumEpoch(body))
    }

    private func fetch(
        _ request: KafkaProtocol.FetchRequest
    ) throws(QuorumWireError) -> (Int32, RaftMessage.Body) {
        try checkCluster(request.clusterID)
        let partition = try Self.only(
            request.topics, { $0.topicID == .clusterMetadata || $0.topic == MetadataLog.topic },
            \.partitions, \.partition)
        // Fetch version 15 moved the replica ID into `replicaState`. The unused field is -1.
        let replica = max(request.replicaState.replicaID, request.replicaID)
        let body = RaftConsensus.FetchRequest(
            epoch: try Self.epoch(partition.currentLeaderEpoch.rawValue),
            replica: Self.key(replica, partition.replicaDirectoryID),
            logEnd: try Self.place(partition.fetchOffset.rawValue, partition.lastFetchedEpoch.rawValue),
            highWatermark: RaftOffset(partition.highWatermark),
            maximumWait: .milliseconds(Int64(max(0, request.maxWaitMilliseconds))))
        return (replica, .fetch(body))
    }

    private func fetchSnapshot(
        _ request: KafkaProtocol.FetchSnapshotRequest
    ) throws(QuorumWireError) -> (Int32, RaftMessage.Body) {
        try checkCluster(request.clusterID)
        let partition = try Self.only(
            request.topics, { $0.name == MetadataLog.topic }, \.partitions, \.partition)
        let id = try Self.place(partition.snapshotID.endOffset.rawValue, partition.snapshotID.epoch)
        let body = RaftConsensus.FetchSnapshotRequest(
            epoch: try Self.epoch(partition.currentLeaderEpoch.rawValue),
            replica: Self.key(request.replicaID, partition.replicaDirectoryID), snapshot: id,
            position: partition.position)
        return (request.replicaID, .fetchSnapshot(body))
    }
}
