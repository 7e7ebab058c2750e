internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO

/// Converts the fetches of a lane's followers to bytes, and the leaders' responses back. Each message uses
/// the memory of the previous one, because a follower fetches for every few records.
final class ReplicaFetchCodec {
    private let core: LaneCore
    private var request = FollowerFetchRequest()
    private var response = FollowerFetchResponse()
    /// Memory for the partitions of the next response; always empty.
    private var spare: [FetchedPartition] = []
    // Copies of settings: looking them up costs more than the rest of a request.
    private var pollMilliseconds: Int32 = 0
    private var socketMilliseconds: Int64 = 0
    private var partitionByteCount: Int32 = 0
    /// Whether the last response needs `LeaderLogStarts`.
    private(set) var lacksLogStart = false

    init(_ core: LaneCore) {
        self.core = core
        request.replicaID = core.nodeID
    }

    /// Takes over changed settings.
    func updateSettings(_ settings: SettingValues) {
        pollMilliseconds = Int32(clamping: settings[BrokerSettings.replicaFetchWaitMilliseconds])
        socketMilliseconds = Int64(settings[BrokerSettings.replicaSocketMilliseconds])
        partitionByteCount = Int32(clamping: settings[BrokerSettings.replicaFetchMaximumBytes])
        request.minBytes = Int32(clamping: settings[BrokerSettings.replicaFetchMinimumBytes])
        request.maxBytes = Int32(clamping: settings[BrokerSettings.replicaFetchResponseBytes])
    }

    private func waitMilliseconds(of kind: ReplicaFetchRequest.Kind) -> Int32 {
        kind == .poll ? pollMilliseconds : 0
    }

    /// How long the follower waits for the response to a fetch.
    func timeoutMilliseconds(of kind: ReplicaFetchRequest.Kind) -> Int64 {
        Int64(waitMilliseconds(of: kind)) + socketMilliseconds
    }

    /// Writes a fetch as a frame.
    /// - Parameter brokerEpoch: of this broker when the fetch was made.
    func encode(
        _ fetch: ReplicaFetchRequest, brokerEpoch: Int64, into writer: inout MessageWriter, version: Int16,
        correlationID: Int32, clientID: String
    ) throws(ProtocolError) {
        request.replicaEpoch = brokerEpoch
        request.maxWaitMilliseconds = waitMilliseconds(of: fetch.kind)
        request.sessionID = fetch.sessionID
        request.sessionEpoch = fetch.sessionEpoch
        request.requestNumber = fetch.number
        request.partitions.clearForReuse()
        for partition in fetch.partitions {
            request.partitions.append(.init(partition, byteLimit: partitionByteCount))
        }
        if !fetch.forgotten.isEmpty || !request.forgottenTopics.isEmpty {
            request.forgottenTopics = fetch.forgotten.grouped(by: \.topicID).map { topicID, partitions in
                .init(topicID: topicID, partitions: partitions.map(\.partition.partition))
            }
        }
        try request.write(to: &writer, version: version, correlationID: correlationID, clientID: clientID)
    }

    /// Reads the response in `frame`, whose record batches are retained without a copy. Pass the result to
    /// `reuse` afterwards.
    func decode(_ frame: BufferSlice, version: Int16) throws(ProtocolError) -> ReplicaFetchResponse {
        let header = try ResponseHeader(parsing: frame.bytes, apiKey: .fetch, version: version)
        try response.decode(frame.bytes, version: version, from: header.bodyPosition)
        lacksLogStart = false
        if response.errorCode != .none {
            core.peers.noteRefusal(response.errorCode, of: .fetch)
            return ReplicaFetchResponse(sessionID: 0, isSessionLost: true, partitions: [])
        }
        var partitions = exchange(&spare, with: [])
        var topic: (id: TopicID, name: String?) = (.none, nil)
        var byteCount = 0
        for data in response.partitions {
            if data.topicID != topic.id { topic = (data.topicID, core.metadata.topics[data.topicID]?.name) }
            guard let name = topic.name else { continue }
            if data.errorCode == .offsetOutOfRange, data.logStartOffset < .zero { lacksLogStart = true }
            if data.errorCode == .topicAuthorizationFailed {
                core.peers.noteRefusal(data.errorCode, of: .fetch)
            }
            byteCount += data.records?.count ?? 0
            partitions.append(
                FetchedPartition(
                    partition: TopicPartition(topic: name, partition: data.index),
                    highWatermark: data.highWatermark, logStartOffset: data.logStartOffset,
                    result: FetchedPartition.Result(data, in: frame)))
        }
        core.metrics.noteReplicated(receivedByteCount: byteCount)
        return ReplicaFetchResponse(sessionID: response.sessionID, partitions: partitions)
    }

    /// Keeps the memory of a response that has been handled.
    func reuse(_ handled: inout ReplicaFetchResponse) {
        handled.partitions.clearForReuse()
        swap(&spare, &handled.partitions)
    }
}

extension FollowerFetchRequest.Partition {
    fileprivate init(_ replica: ReplicaFetchPartition, byteLimit: Int32) {
        var asked = FlatFetchRequest.Partition(index: replica.partition.partition)
        asked.leaderEpoch = replica.currentLeaderEpoch
        asked.fetchOffset = replica.fetchOffset
        asked.lastFetchedEpoch = replica.lastFetchedEpoch
        asked.logStartOffset = replica.logStartOffset
        asked.maxBytes = replica.wantsRecords ? byteLimit : 0
        asked.syncedEndOffset = replica.syncedEndOffset
        self.init(topicID: replica.topicID, asked: asked)
    }
}

extension FetchedPartition.Result {
    fileprivate init(_ data: FollowerFetchResponse.Partition, in frame: BufferSlice) {
        switch data.errorCode {
        case .none where data.divergingEpoch >= 0:
            self = .diverging(
                DivergingEpoch(epoch: LeaderEpoch(data.divergingEpoch), endOffset: data.divergingEndOffset))
        case .none:
            let range = WholeBatches.range(data.records ?? 0..<0, in: frame.bytes)
            if range.isEmpty {
                self = .records(nil)
                return
            }
            let start = frame.range.lowerBound + range.lowerBound
            self = .records(BufferSlice(frame.buffer, start..<(start + range.count)))
        case .offsetOutOfRange: self = .failed(.offsetOutOfRange)
        case .fencedLeaderEpoch: self = .failed(.fencedLeaderEpoch)
        default: self = .failed(.other)
        }
    }
}
