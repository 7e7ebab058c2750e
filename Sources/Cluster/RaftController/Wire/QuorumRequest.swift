public import KafkaProtocol
internal import RecordFormat

/// A Raft request between quorum members, in Kafka's wire format.
public enum QuorumRequest: Equatable, Sendable {
    case vote(KafkaProtocol.VoteRequest)
    case beginQuorumEpoch(KafkaProtocol.BeginQuorumEpochRequest)
    case endQuorumEpoch(KafkaProtocol.EndQuorumEpochRequest)
    case fetch(KafkaProtocol.FetchRequest)
    case fetchSnapshot(KafkaProtocol.FetchSnapshotRequest)

    /// The Kafka API of the request.
    public var apiKey: APIKey {
        switch self {
        case .vote: .vote
        case .beginQuorumEpoch: .beginQuorumEpoch
        case .endQuorumEpoch: .endQuorumEpoch
        case .fetch: .fetch
        case .fetchSnapshot: .fetchSnapshot
        }
    }

    /// The API versions that can carry the request. The oldest have directory IDs (Kafka 3.9, KIP-853).
    public var versions: ClosedRange<Int16> {
        let oldest: Int16 = apiKey == .fetch ? 17 : preVote == nil ? 1 : 2
        return oldest...apiKey.versions.upperBound
    }

    /// Whether the response may wait for records, or be large.
    public var isTransfer: Bool {
        guard case .fetchSnapshot(let body) = self else { return apiKey == .fetch }
        let endOffset = body.topics.first?.partitions.first?.snapshotID.endOffset
        return endOffset != QuorumWire.keepAliveOffset
    }

    /// Whether the response to `earlier` answers this request too.
    public func repeats(_ earlier: QuorumRequest) -> Bool {
        // The tagged fields change when the leader has been silent for long.
        switch (self, earlier) {
        case (.fetch(var own), .fetch(let other)):
            own.maxWaitMilliseconds = other.maxWaitMilliseconds
            own.unknownTaggedFields = other.unknownTaggedFields
            return own == other
        case (.fetchSnapshot(var own), .fetchSnapshot(let other)):
            own.unknownTaggedFields = other.unknownTaggedFields
            return own == other
        default: return self == earlier
        }
    }

    private var preVote: KafkaProtocol.VoteRequest.PartitionData? {
        guard case .vote(let body) = self else { return nil }
        return body.topics.first?.partitions.first { $0.preVote }
    }

    /// Stands for the response of a voter that does not know pre-votes (Kafka 3.9); nil for other requests.
    /// It grants the pre-vote, which is not binding: the voter decides in the election that follows.
    /// An empty log is refused, or new disks could found a cluster beside that voter (decision 0044).
    public var assumedPreVote: QuorumResponse? {
        guard let asked = preVote else { return nil }
        let partition = VoteResponse.PartitionData(
            partitionIndex: asked.partitionIndex, leaderID: QuorumWire.nobody,
            leaderEpoch: LeaderEpoch(asked.replicaEpoch), voteGranted: asked.lastOffset > .zero)
        return .vote(VoteResponse(topics: [.init(topicName: MetadataLog.topic, partitions: [partition])]))
    }

    /// Decodes a quorum request; nil if the frame belongs to another API.
    ///
    /// - Parameter bytes: the frame, without its length prefix.
    public init?(_ frame: RequestFrame, _ bytes: RawSpan) throws(ProtocolError) {
        switch frame.apiKey {
        case .vote?: self = .vote(try frame.decode(VoteRequest.self, from: bytes))
        case .beginQuorumEpoch?:
            self = .beginQuorumEpoch(try frame.decode(BeginQuorumEpochRequest.self, from: bytes))
        case .endQuorumEpoch?:
            self = .endQuorumEpoch(try frame.decode(EndQuorumEpochRequest.self, from: bytes))
        case .fetch?: self = .fetch(try frame.decode(FetchRequest.self, from: bytes))
        case .fetchSnapshot?:
            self = .fetchSnapshot(try frame.decode(FetchSnapshotRequest.self, from: bytes))
        default: return nil
        }
    }

    /// Writes the request as a complete frame.
    public func write(
        to writer: inout MessageWriter, version: Int16, correlationID: Int32, clientID: String?
    ) throws(ProtocolError) {
        func write(_ body: some RequestMessage) throws(ProtocolError) {
            try writer.writeRequest(
                body, version: version, correlationID: correlationID, clientID: clientID)
        }
        switch self {
        case .vote(let body): try write(body)
        case .beginQuorumEpoch(let body): try write(body)
        case .endQuorumEpoch(let body): try write(body)
        case .fetch(let body): try write(body)
        case .fetchSnapshot(let body): try write(body)
        }
    }
}

/// The response to a `QuorumRequest`. Any records are copied into it, and do not refer to the frame.
public enum QuorumResponse: Equatable, Sendable {
    case vote(KafkaProtocol.VoteResponse)
    case beginQuorumEpoch(KafkaProtocol.BeginQuorumEpochResponse)
    case endQuorumEpoch(KafkaProtocol.EndQuorumEpochResponse)
    case fetch(KafkaProtocol.FetchResponse)
    case fetchSnapshot(KafkaProtocol.FetchSnapshotResponse)

    /// Decodes the response to `request`, which was sent in `version`.
    ///
    /// - Parameters:
    ///   - bytes: the frame, without its length prefix.
    ///   - position: where the response body begins in `bytes`.
    public init(
        to request: QuorumRequest, version: Int16, decoding bytes: RawSpan, from position: Int
    ) throws(ProtocolError) {
        func body<Body: ResponseMessage>(_ type: Body.Type) throws(ProtocolError) -> Body {
            try Body(decoding: bytes, version: version, from: position)
        }
        func inline(_ records: RecordBytes) -> RecordBytes {
            records.range.map { .inline([UInt8](copying: bytes.extracting($0))) } ?? records
        }
        func wholeBatches(_ records: RecordBytes) -> RecordBytes {
            guard let range = records.range else { return records }
            return .inline([UInt8](copying: bytes.extracting(WholeBatches.range(range, in: bytes))))
        }
        switch request {
        case .vote: self = .vote(try body(VoteResponse.self))
        case .beginQuorumEpoch: self = .beginQuorumEpoch(try body(BeginQuorumEpochResponse.self))
        case .endQuorumEpoch: self = .endQuorumEpoch(try body(EndQuorumEpochResponse.self))
        case .fetch:
            var response = try body(FetchResponse.self)
            for topic in response.responses.indices {
                for index in response.responses[topic].partitions.indices {
                    let records = response.responses[topic].partitions[index].records
                    response.responses[topic].partitions[index].records = records.map(wholeBatches)
                }
            }
            self = .fetch(response)
        case .fetchSnapshot:
            var response = try body(FetchSnapshotResponse.self)
            for topic in response.topics.indices {
                for index in response.topics[topic].partitions.indices {
                    let records = response.topics[topic].partitions[index].unalignedRecords
                    response.topics[topic].partitions[index].unalignedRecords = inline(records)
                }
            }
            self = .fetchSnapshot(response)
        }
    }

    /// Writes the response as a complete frame. `version` must be that of the request.
    public func write(
        to writer: inout MessageWriter, version: Int16, correlationID: Int32
    ) throws(ProtocolError) {
        func write(_ body: some ResponseMessage) throws(ProtocolError) {
            try writer.writeResponse(body, version: version, correlationID: correlationID)
        }
        switch self {
        case .vote(let body): try write(body)
        case .beginQuorumEpoch(let body): try write(body)
        case .endQuorumEpoch(let body): try write(body)
        case .fetch(let body): try write(body)
        case .fetchSnapshot(let body): try write(body)
        }
    }
}
