package import ClusterMetadata
internal import KafkaProtocol
internal import SystemIO

/// What the fetches of one lane share. `RequestMemory` explains the spares.
package final class FetchService: LaneService {
    package static let apis = FetchHandler.served

    let responder = FetchResponder()
    package let sessions: FetchSessions
    package let remembered: RememberedFetches
    let coldFetches: ColdFetches
    /// Fetches of followers that wait although time is up.
    var idleFetches: [FetchOperation] = []
    /// The node stops, so no fetch may become idle.
    private(set) var hasEnded = false

    /// The request that is being handled. Its operation copies what it needs.
    var request = FlatFetchRequest()
    /// The partitions that this request has named so far, if it may name one twice.
    var fetchedKeys: Set<FetchSessionKey> = []
    var operations = Spares<FetchOperation>(byteCount: RequestMemory.byteCount)
    var items = Spares<FetchItem>(byteCount: RequestMemory.byteCount)
    /// By the index of the lane that owns their partitions.
    var batches: ContiguousArray<Spares<FetchLaneBatch>>

    package init(_ broker: BrokerLane) {
        let configuration = broker.core.configuration
        sessions = FetchSessions(
            slotCount: configuration.fetchSessionSlots, laneCount: configuration.laneCount,
            sharingWith: broker.siblings.first.serviceIfRunning(FetchService.self)?.sessions,
            seed: SystemRandom.seed())
        remembered = RememberedFetches(
            broker.core.lane,
            sharingWith: broker.siblings.first.serviceIfRunning(FetchService.self)?.remembered)
        coldFetches = ColdFetches(broker.core)
        batches = RequestMemory.spares(forLanesOf: broker)
    }

    /// Empties `fetchedKeys`. It keeps its memory unless that is large.
    func forgetFetchedKeys() { fetchedKeys.removeAll(keepingCapacity: fetchedKeys.count <= 1024) }

    /// Has the fetches of a follower that wait although time is up be answered, on all lanes.
    static func endIdleFetches(of nodeID: Int32, from broker: BrokerLane) {
        for lane in broker.siblings.all {
            lane.perform(from: broker) {
                for fetch in $0.service(FetchService.self).idleFetches { fetch.endIdling(of: nodeID) }
            }
        }
    }

    package func metadataChanged(_ delta: MetadataDelta) {
        if delta.changesAccessControl { sessions.forgetReaders() }
        // Settings and brokers decide which replica a consumer is sent to, and wake no partition.
        if !delta.configurations.isEmpty || !delta.changedBrokers.isEmpty { remembered.markStale() }
    }

    /// An idle fetch would keep its connection open, and the node would wait for that.
    package func end() {
        hasEnded = true
        for fetch in idleFetches { fetch.endIdleTime() }
    }

    package func close() {
        sessions.removeAll()
        remembered.removeAll()
        coldFetches.removeAll()
        operations = Spares(byteCount: 0)
        for lane in batches.indices { batches[lane] = Spares(byteCount: 0) }
    }
}
