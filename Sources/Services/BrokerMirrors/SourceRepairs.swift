internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import NodeLinks
internal import RecordFormat
internal import Replication
internal import SystemIO
internal import Transport

/// Fetches damaged records of mirrored partitions from their source again.
///
/// Leader epochs differ between the clusters, so only the comparison of the last batch shows that the source
/// still has the same log. The leader makes that comparison, and its followers repair themselves from it.
final class SourceRepairs: MirrorHook {
    private unowned let broker: BrokerLane
    /// Each read has its own connections, because the mirror's fetches wait for new records.
    private var sources: [ObjectIdentifier: SourceCluster] = [:]

    /// Large enough to be worth the connections, and small enough for the lane to copy.
    private static let fetchByteCount: Int32 = 4 << 20

    init(_ broker: BrokerLane) { self.broker = broker }

    func end() { for source in exchange(&sources, with: [:]).values { source.close() } }

    func readSource(of partition: TopicPartition, from offset: Offset, then: @escaping (CopyReading) -> Void)
    {
        let core = broker.core
        let found = broker.service(MirrorService.self).mirrors.first { $0.value.partitions[partition] != nil }
        guard let (name, mirror) = found, let mirrored = mirror.partitions[partition],
            let definition = core.metadata.mirrors[name]
        else { return then(.unknown(reason: "only the leader reads it")) }
        guard mirrored.fetcher != nil, mirrored.copy?.isConfirmed == true, mirrored.copy?.last != nil else {
            return then(.unknown(reason: "the mirror is not copying, so the source may have other records"))
        }
        if let pause = mirror.throttle.pause(now: core.monotonicTime) {
            core.lane.schedule(afterMilliseconds: pause.wholeMilliseconds) { [self] in
                readSource(of: partition, from: offset, then: then)
            }
            return
        }
        let source = SourceCluster(definition, broker)
        sources[ObjectIdentifier(source)] = source
        fetch(mirrored, from: offset, source) { [self] result in
            sources.removeValue(forKey: ObjectIdentifier(source))?.close()
            switch result {
            case .failure(let failure): then(.unknown(reason: failure.description))
            case .success(let bytes):
                mirror.throttle.record(bytes.count, now: core.monotonicTime)
                then(Self.reading(bytes, from: offset, for: mirrored.leader.log))
            }
        }
    }

    private func fetch(
        _ mirrored: MirroredPartition, from offset: Offset, _ source: SourceCluster,
        _ done: @escaping SourceCluster.Completion<[UInt8]>
    ) {
        let (partition, epoch) = (mirrored.name, mirrored.sourceEpoch)
        source.describe([partition.topic], attempts: source.bootstrapCount) { result in
            guard case .success(let view) = result else { return done(result.map { _ in [] }) }
            guard view.topics[partition.topic]?.replaces(mirrored.sourceID) == false,
                let leader = try? view.leader(of: partition)
            else { return done(.failure(MirrorFailure("it has no leader for this partition"))) }
            // A leader other than the one whose log was compared refuses this epoch.
            let wanted = FetchRequest.FetchPartition(
                partition: partition.partition, currentLeaderEpoch: epoch, fetchOffset: offset,
                partitionMaxBytes: Self.fetchByteCount)
            let request = FetchRequest(topics: [.init(topic: partition.topic, partitions: [wanted])])
            source.ask(request, 4...12, of: leader.node) { done($0.flatMap(Self.records)) }
        }
    }

    private static func records(in answer: Answer<FetchResponse>) -> Result<[UInt8], MirrorFailure> {
        let data = answer.body.responses.first?.partitions.first
        guard let range = data?.records?.range, !range.isEmpty else {
            return .failure(
                MirrorFailure("it sends no records: \((data?.errorCode ?? answer.body.errorCode).name)"))
        }
        let frame = answer.frame
        return .success([UInt8](copying: frame.bytes.extracting(range)))
    }

    /// Gives the batches the leader epochs that they got when they were first copied.
    private static func reading(_ bytes: [UInt8], from offset: Offset, for log: PartitionLog) -> CopyReading {
        let buffer = IOBuffer(copying: bytes)
        var (position, next) = (0, offset)
        while let header = try? PartitionCopy.wholeBatch(in: buffer.bytes(0..<bytes.count), at: position) {
            // The source has lost these records too, and only an operator may accept that.
            if header.baseOffset > next, !log.configuration.cleanupPolicy.contains(.compact) {
                if position == 0 { return .lacking(resumeOffset: header.baseOffset) }
                break
            }
            var batch = buffer.mutableBytes(position..<position + header.byteCount)
            RecordBatch.assign(
                baseOffset: header.baseOffset, leaderEpoch: log.leaderEpoch(at: header.lastOffset) ?? .none,
                in: &batch)
            (position, next) = (position + header.byteCount, header.nextOffset)
        }
        return position == 0
            ? .unknown(reason: "it sends no whole batch")
            : .batches([UInt8](copying: buffer.bytes(0..<position)))
    }
}
