package import ClusterMetadata
package import ClusterRules
package import RecordFormat
internal import SystemIO

/// What the produce requests of one lane share. `RequestMemory` explains the spares.
package final class ProduceService: LaneService {
    package static let apis = ProduceHandler.served

    var operations = Spares<ProduceOperation>(byteCount: RequestMemory.byteCount)
    /// By the index of the lane that owns their partitions.
    var batches: ContiguousArray<Spares<ProduceLaneBatch>>
    /// For the transactional records that the partitions of this lane receive.
    package let verifier: TransactionVerifier
    let awaitingRoom: AppendsAwaitingRoom
    let codecQueue: CodecQueue
    let refused: RefusedBatches
    /// The batches that this lane's connections have had refused with UNKNOWN_TOPIC_ID, by topic ID.
    let refusedByID: RefusedBatches
    let relayed: RelayedProducers
    private let isFirst: Bool

    package init(_ broker: BrokerLane) {
        batches = RequestMemory.spares(forLanesOf: broker)
        awaitingRoom = AppendsAwaitingRoom(broker.core)
        codecQueue = CodecQueue(broker)
        refused = RefusedBatches(broker.core.lane)
        refusedByID = RefusedBatches(broker.core.lane)
        isFirst = broker.index == 0
        let shared = isFirst ? nil : broker.siblings.first.service(ProduceService.self).relayed.shared
        relayed = RelayedProducers(broker.core, shared ?? .init(broker.core.configuration.memory))
        verifier = TransactionVerifier(broker.core) { asked, _, done in
            done(asked.partitions.map { _ in .coordinatorNotAvailable })
        }
    }

    package func holdsRecords(of partition: TopicPartition) -> Bool {
        verifier.isPending(partition) || awaitingRoom.contains(partition) || codecQueue.holds(partition)
    }

    package var findings: [Finding] { isFirst ? [relayed.finding].compactMap(\.self) : [] }

    package func begin() { awaitingRoom.followMetadata() }

    package func metadataChanged(_ delta: MetadataDelta) { awaitingRoom.followMetadata() }

    package func end() { awaitingRoom.end() }

    package func close() {
        codecQueue.close()
        operations = Spares(byteCount: 0)
        for lane in batches.indices { batches[lane] = Spares(byteCount: 0) }
    }
}
