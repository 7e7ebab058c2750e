internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

// Converts responses between Raft's messages and Kafka's wire format.
extension QuorumWire {
    /// Converts a Raft response to Kafka's format; nil if `message` is a request. Its records or snapshot
    /// bytes must already have been read from disk.
    func response(_ message: RaftMessage) -> QuorumResponse? {
        switch message.body {
        case .voteAnswer(let answer): .vote(vote(answer.header, isGranted: answer.isGranted))
        case .beginQuorumEpochAnswer(let header): .beginQuorumEpoch(beginQuorumEpoch(header))
        case .endQuorumEpochAnswer(let header): .endQuorumEpoch(endQuorumEpoch(header))
        case .fetchAnswer(let answer): .fetch(fetch(answer))
        case .fetchSnapshotAnswer(let answer): .fetchSnapshot(fetchSnapshot(answer))
        case .vote, .beginQuorumEpoch, .endQuorumEpoch, .fetch, .fetchSnapshot: nil
        }
    }

    private func vote(_ header: AnswerHeader, isGranted: Bool) -> VoteResponse {
        let partition = VoteResponse.PartitionData(
            partitionIndex: Self.partition, errorCode: Self.code(header.error),
            leaderID: header.leaderID ?? Self.nobody, leaderEpoch: LeaderEpoch(raft: header.epoch),
            voteGranted: isGranted)
        return VoteResponse(topics: [.init(topicName: MetadataLog.topic, partitions: [partition])])
    }

    private func beginQuorumEpoch(_ header: AnswerHeader) -> BeginQuorumEpochResponse {
        let partition = BeginQuorumEpochResponse.PartitionData(
            partitionIndex: Self.partition, errorCode: Self.code(header.error),
            leaderID: header.leaderID ?? Self.nobody, leaderEpoch: LeaderEpoch(raft: header.epoch))
        return BeginQuorumEpochResponse(
            topics: [.init(topicName: MetadataLog.topic, partitions: [partition])])
    }

    private func endQuorumEpoch(_ header: AnswerHeader) -> EndQuorumEpochResponse {
        let partition = EndQuorumEpochResponse.PartitionData(
            partitionIndex: Self.partition, errorCode: Self.code(header.error),
            leaderID: header.leaderID ?? Self.nobody, leaderEpoch: LeaderEpoch(raft: header.epoch))
        return EndQuorumEpochResponse(
            topics: [.init(topicName: MetadataLog.topic, partitions: [partition])])
    }

    private func fetch(_ answer: FetchAnswer) -> FetchResponse {
        var partition = FetchResponse.PartitionData(partitionIndex: Self.partition)
        partition.errorCode = Self.code(answer.header.error)
        partition.highWatermark = Offset(raft: answer.highWatermark)
        partition.currentLeader = .init(
            leaderID: answer.header.leaderID ?? Self.nobody,
            leaderEpoch: LeaderEpoch(raft: answer.header.epoch))
        if let end = answer.divergingEpoch {
            partition.divergingEpoch = .init(epoch: end.epoch.rawValue, endOffset: Offset(raft: end.offset))
        }
        if let id = answer.snapshot {
            partition.snapshotID = .init(endOffset: Offset(raft: id.offset), epoch: id.epoch.rawValue)
        }
        switch answer.records {
        case .none: break
        case .read: invariantFailed("records that nobody has read are to be sent")
        case .batches(let batches):
            var bytes: [UInt8] = []
            for batch in batches {
                guard case .records(let records) = batch.payload else {
                    invariantFailed("a batch without bytes is to be sent: \(batch)")
                }
                bytes += records
            }
            partition.records = .inline(bytes)
        }
        return FetchResponse(
            responses: [
                .init(topic: MetadataLog.topic, topicID: .clusterMetadata, partitions: [partition])
            ])
    }

    private func fetchSnapshot(_ answer: FetchSnapshotAnswer) -> FetchSnapshotResponse {
        var partition = FetchSnapshotResponse.PartitionSnapshot(index: Self.partition)
        partition.errorCode = Self.code(answer.header.error)
        partition.snapshotID = .init(
            endOffset: Offset(raft: answer.snapshot.offset), epoch: answer.snapshot.epoch.rawValue)
        partition.currentLeader = .init(
            leaderID: answer.header.leaderID ?? Self.nobody,
            leaderEpoch: LeaderEpoch(raft: answer.header.epoch))
        switch answer.chunk {
        case .none: break
        case .read: invariantFailed("a part of a snapshot that nobody has read is to be sent")
        case .bytes(let bytes, let position, let size):
            partition.position = position
            partition.size = size
            partition.unalignedRecords = .inline(bytes)
        }
        return FetchSnapshotResponse(topics: [.init(name: MetadataLog.topic, partitions: [partition])])
    }

    /// Builds a response with only a top-level error code, for a request that Raft does not answer.
    static func refusal(of request: QuorumRequest, _ code: ErrorCode) -> QuorumResponse {
        switch request {
        case .vote: .vote(VoteResponse(errorCode: code))
        case .beginQuorumEpoch: .beginQuorumEpoch(BeginQuorumEpochResponse(errorCode: code))
        case .endQuorumEpoch: .endQuorumEpoch(EndQuorumEpochResponse(errorCode: code))
        case .fetch: .fetch(FetchResponse(errorCode: code))
        case .fetchSnapshot: .fetchSnapshot(FetchSnapshotResponse(errorCode: code))
        }
    }

    // MARK: Incoming responses

    /// Converts the Kafka response to `request` into a Raft message.
    ///
    /// - Throws: if the response is malformed or has an error code that Raft does not know. The caller should
    ///   then act as if no response had arrived.
    func message(
        _ response: QuorumResponse, to request: RaftMessage
    ) throws(QuorumWireError) -> RaftMessage {
        let body: RaftMessage.Body
        switch (response, request.body) {
        case (.vote(let response), .vote(let asked)):
            try Self.check(response.errorCode)
            let partition = try Self.only(
                response.topics, { $0.topicName == MetadataLog.topic }, \.partitions, \.partitionIndex)
            let header = try Self.header(
                partition.errorCode, epoch: partition.leaderEpoch.rawValue, leaderID: partition.leaderID)
            body = .voteAnswer(
                VoteAnswer(
                    header: header, isGranted: partition.voteGranted && header.error == nil,
                    isPreVote: asked.isPreVote))
        case (.beginQuorumEpoch(let response), .beginQuorumEpoch):
            try Self.check(response.errorCode)
            let partition = try Self.only(
                response.topics, { $0.topicName == MetadataLog.topic }, \.partitions, \.partitionIndex)
            body = .beginQuorumEpochAnswer(
                try Self.header(
                    partition.errorCode, epoch: partition.leaderEpoch.rawValue,
                    leaderID: partition.leaderID))
        case (.endQuorumEpoch(let response), .endQuorumEpoch):
            try Self.check(response.errorCode)
            let partition = try Self.only(
                response.topics, { $0.topicName == MetadataLog.topic }, \.partitions, \.partitionIndex)
            body = .endQuorumEpochAnswer(
                try Self.header(
                    partition.errorCode, epoch: partition.leaderEpoch.rawValue,
                    leaderID: partition.leaderID))
        case (.fetch(let response), .fetch): body = .fetchAnswer(try Self.fetch(response))
        case (.fetchSnapshot(let response), .fetchSnapshot(let asked)):
            body = .fetchSnapshotAnswer(try Self.fetchSnapshot(response, of: asked.snapshot))
        default: throw .malformed("the response belongs to another request")
        }
        return RaftMessage(
            sender: request.receiver, receiver: request.sender, request: request.request, body: body)
    }

    private static func check(_ code: ErrorCode) throws(QuorumWireError) {
        if code != .none { throw .answered(code) }
    }

    private static func fetch(_ response: FetchResponse) throws(QuorumWireError) -> FetchAnswer {
        try check(response.errorCode)
        let partition = try only(
            response.responses, { $0.topicID == .clusterMetadata || $0.topic == MetadataLog.topic },
            \.partitions, \.partitionIndex)
        let header = try header(
            partition.errorCode, epoch: partition.currentLeader.leaderEpoch.rawValue,
            leaderID: partition.currentLeader.leaderID)
        var answer = FetchAnswer(header: header, highWatermark: RaftOffset(partition.highWatermark))
        if partition.divergingEpoch.epoch >= 0 {
            answer.divergingEpoch = try place(
                partition.divergingEpoch.endOffset.rawValue, partition.divergingEpoch.epoch)
        }
        if partition.snapshotID.epoch >= 0 {
            answer.snapshot = try place(
                partition.snapshotID.endOffset.rawValue, partition.snapshotID.epoch)
        }
        if case .inline(let bytes)? = partition.records, !bytes.isEmpty {
            answer.records = .batches(try batches(bytes))
        }
        return answer
    }

    /// Splits fetched bytes into record batches and validates each. A truncated batch is an error.
    static func batches(_ bytes: [UInt8]) throws(QuorumWireError) -> [RaftBatch] {
        var found: [RaftBatch] = []
        let all = bytes.span.bytes
        var position = 0
        while position < all.byteCount {
            do {
                let rest = all.extracting(position..<all.byteCount)
                let header = try RecordBatchHeader(parsing: rest)
                guard header.byteCount <= rest.byteCount else {
                    throw QuorumWireError.malformed(
                        "a batch of \(header.byteCount) bytes in \(rest.byteCount)")
                }
                found.append(
                    try MetadataLog.raftBatch(rest.extracting(0..<header.byteCount), header))
                position += header.byteCount
            } catch {
                throw .malformed("the leader's records cannot be read at byte \(position): \(error)")
            }
        }
        return found
    }

    private static func fetchSnapshot(
        _ response: FetchSnapshotResponse, of asked: OffsetAndEpoch
    ) throws(QuorumWireError) -> FetchSnapshotAnswer {
        try check(response.errorCode)
        let partition = try only(
            response.topics, { $0.name == MetadataLog.topic }, \.partitions, \.index)
        let header = try header(
            partition.errorCode, epoch: partition.currentLeader.leaderEpoch.rawValue,
            leaderID: partition.currentLeader.leaderID)
        // Kafka names no snapshot with an error, for example when it has deleted that one meanwhile.
        let named = partition.snapshotID
        let id = header.error == nil ? try place(named.endOffset.rawValue, named.epoch) : asked
        var answer = FetchSnapshotAnswer(header: header, snapshot: id)
        if case .inline(let bytes) = partition.unalignedRecords, !bytes.isEmpty {
            answer.chunk = .bytes(bytes, position: partition.position, size: partition.size)
        }
        return answer
    }
}
