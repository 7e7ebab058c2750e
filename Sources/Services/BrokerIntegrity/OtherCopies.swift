internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import NodeLinks
internal import RecordFormat
internal import SystemIO

/// Reads the other copies of a partition: its replicas on other brokers, the bucket, and a mirror's source.
struct OtherCopies {
    enum Source: Hashable, CustomStringConvertible {
        case replica(Int32)
        case bucket
        case mirrorSource

        var description: String {
            switch self {
            case .replica(let id): "broker \(id)"
            case .bucket: "the bucket"
            case .mirrorSource: "the mirror's source"
            }
        }
    }

    enum Reply {
        case batches(BufferSlice, purgeMark: Int64, compactedEndOffset: Offset)
        /// The copy does not have the offset. It has records again from `resumeOffset` on, if that is known.
        case lacking(resumeOffset: Offset?)
        /// The copy cannot be asked until an operator acts, and may have the records.
        case unreachable(String)
        /// Another attempt may succeed.
        case failed(String)
    }

    /// What the other replicas say about their logs.
    struct Survey {
        /// An in-sync replica that knows of no damage.
        var intact: (id: Int32, state: ReadReplicaResponse)?
        /// If there is none, the replicas that are out of sync and know of no damage.
        var lagging: [(id: Int32, state: ReadReplicaResponse)] = []
        /// Whether all replicas have answered.
        var isComplete = true
    }

    let partition: TopicPartition
    let core: LaneCore
    private let bucket: (any BucketHook)?
    private let mirrors: (any MirrorHook)?

    private static let timeoutMilliseconds: Int64 = 15_000
    /// New records may use up the whole throttle. A repair still has to read before its source purges again.
    private static let longestPauseMilliseconds: Int64 = 30_000
    /// The last version of Fetch that names topics, and one in which followers serve consumers.
    private static let fetchVersion: Int16 = 12

    init(of partition: TopicPartition, _ broker: BrokerLane) {
        self.partition = partition
        core = broker.core
        bucket = broker.hooks.bucket
        mirrors = broker.hooks.mirrors
    }

    /// The in-sync replicas come first.
    private var replicas: [Int32] {
        guard let image = core.image(of: partition) else { return [] }
        let inSync = image.inSyncReplicas
        return (inSync + image.replicas.filter { !inSync.contains($0) }).filter { $0 != core.nodeID }
    }

    var sources: [Source] {
        var sources = replicas.map { Source.replica($0) }
        guard let log = core.logs[partition] else { return sources }
        if log.isTiered || CommittedLog(partition, core.metadata) != nil { sources.append(.bucket) }
        if let id = log.topicID, core.metadata.mirrors.topics[id]?.stage.follows == true {
            sources.append(.mirrorSource)
        }
        return sources
    }

    /// Asks the replicas in turn until one is intact.
    /// - Parameter offset: a damaged offset, which replicas without ReadReplica are asked for.
    func survey(at offset: Offset, then: @escaping (Survey) -> Void) {
        survey(replicas[...], offset, Survey(), then)
    }

    private func survey(
        _ ids: ArraySlice<Int32>, _ offset: Offset, _ known: Survey, _ then: @escaping (Survey) -> Void
    ) {
        guard let id = ids.first else { return then(known) }
        ask(id, offset, byteCount: 0) { response in
            var known = known
            if response.errorCode != .none {
                known.isComplete = false
            } else if !response.isDamaged, core.image(of: partition)?.inSyncReplicas.contains(id) == true {
                return then(Survey(intact: (id, response)))
            } else if !response.isDamaged {
                known.lagging.append((id, response))
            }
            survey(ids.dropFirst(), offset, known, then)
        }
    }

    /// Reads batches from the one that contains or follows `offset`.
    func read(_ source: Source, from offset: Offset, then: @escaping (Reply) -> Void) {
        let unused = Reply.unreachable("is not set up on this broker")
        switch source {
        case .replica(let id):
            let throttle = RepairThrottle(.receiving, partition, core)
            throttle.wait(atMost: Self.longestPauseMilliseconds) {
                ask(id, offset, byteCount: Int32(throttle.byteLimit)) { response in
                    throttle.record(response.batches.count)
                    then(Reply(response, at: offset))
                }
            }
        case .bucket:
            guard let bucket else { return then(unused) }
            bucket.readCopy(of: partition, from: offset) {
                then(Reply($0, at: offset, compactedEndOffset: .zero))
            }
        case .mirrorSource:
            guard let mirrors else { return then(unused) }
            // The source does not say what it has purged.
            let end =
                core.logs[partition]?.configuration.cleanupPolicy.contains(.compact) == true
                ? Offset(.max) : .zero
            mirrors.readSource(of: partition, from: offset) {
                then(Reply($0, at: offset, compactedEndOffset: end))
            }
        }
    }

    private func ask(
        _ id: Int32, _ offset: Offset, byteCount: Int32, then: @escaping (ReadReplicaResponse) -> Void
    ) {
        guard core.metadata.brokers[id]?.isActive == true, let peer = core.peer(id),
            let topicID = core.logs[partition]?.topicID
        else { return then(ReadReplicaResponse(errorCode: .replicaNotAvailable)) }
        let request = ReadReplicaRequest(
            topicID: topicID, partitionIndex: partition.partition, offset: offset, maxBytes: byteCount)
        core.peers.ask(request, of: id, at: peer.address, .repairs, milliseconds: Self.timeoutMilliseconds) {
            switch $0 {
            case .success(let answer): then(answer.body)
            case .failure(.unsupportedAPI): fetch(peer, offset, byteCount: max(byteCount, 1), then: then)
            case .failure: then(ReadReplicaResponse(errorCode: .networkException))
            }
        }
    }

    /// Reads as a consumer from a Kafka broker. Such a broker does not say what it has purged,
    /// and it passes over a lost segment without an error.
    private func fetch(
        _ peer: PeerBroker, _ offset: Offset, byteCount: Int32, then: @escaping (ReadReplicaResponse) -> Void
    ) {
        let wanted = FetchRequest.FetchPartition(
            partition: partition.partition, fetchOffset: offset, partitionMaxBytes: byteCount)
        core.peers.ask(
            FetchRequest(topics: [.init(topic: partition.topic, partitions: [wanted])]),
            versions: Self.fetchVersion...Self.fetchVersion, of: peer.id, at: peer.address, .repairs,
            milliseconds: Self.timeoutMilliseconds
        ) { result in
            guard let answer = try? result.get(), let data = answer.body.responses.first?.partitions.first
            else { return then(ReadReplicaResponse(errorCode: .networkException)) }
            var response = ReadReplicaResponse(
                errorCode: data.errorCode)
            let frame = answer.frame
            let bytes = [UInt8](copying: frame.bytes.extracting(data.records?.range ?? 0..<0))
            let first = (try? RecordBatchHeader(parsing: bytes.span.bytes))?.baseOffset ?? offset
            if first > offset, core.logs[partition]?.configuration.cleanupPolicy.contains(.compact) == false {
                (response.errorCode, response.resumeOffset) = (.corruptMessage, first)
            }
            // Consumers get nothing above the high watermark, although the broker may have the records.
            if data.errorCode == .none, bytes.isEmpty, offset >= data.highWatermark {
                response.errorCode = .replicaNotAvailable
            }
            response.batches = bytes
            then(response)
        }
    }
}

extension OtherCopies.Reply {
    fileprivate init(
        _ reading: CopyReading, at offset: Offset, purgeMark: Int64 = 0, compactedEndOffset: Offset
    ) {
        switch reading {
        case .batches(let bytes) where bytes.isEmpty: self = .lacking(resumeOffset: nil)
        case .batches(let bytes):
            self = .batches(
                BufferSlice(IOBuffer(copying: bytes)), purgeMark: purgeMark,
                compactedEndOffset: compactedEndOffset)
        case .lacking(let resumeOffset):
            self = .lacking(resumeOffset: resumeOffset.flatMap { $0 > offset ? $0 : nil })
        case .unknown(let reason): self = .unreachable("cannot be asked (\(reason))")
        }
    }

    fileprivate init(_ response: ReadReplicaResponse, at offset: Offset) {
        switch response.errorCode {
        case .none, .corruptMessage, .offsetOutOfRange:
            self.init(
                response.errorCode == .none
                    ? .batches(response.batches) : .lacking(resumeOffset: response.resumeOffset),
                at: offset, purgeMark: response.purgeMark, compactedEndOffset: response.compactedEndOffset)
        case .replicaNotAvailable: self = .unreachable("is down")
        default: self = .failed(response.errorCode.name)
        }
    }
}
