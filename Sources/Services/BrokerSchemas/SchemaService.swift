internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import RecordFormat
internal import Schemas

/// The schema registry on one lane. Each lane validates the records of its partitions, and the first one also
/// has the node's `RegistryHost`. Neither part exists before its first use.
package final class SchemaService: LaneService {
    static let apis = RegistryHandler.served + ReadSchemasHandler.served

    private unowned let broker: BrokerLane
    private var host: RegistryHost?
    private var gate: ValidationGate?
    private var hasEnded = false
    /// Only the first lane's instance is used, by all threads.
    let shared = SharedRegistry()

    init(_ broker: BrokerLane) {
        self.broker = broker
        broker.hooks.readSchemas = { [unowned broker] in ReadSchemasHandler.read($0, on: broker, done: $1) }
    }

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? {
        node.first.service(SchemaService.self).shared.metrics.withLock { $0 }
    }

    /// Calls `work` on the first lane, and `done` with its answer on the lane of `broker`.
    /// - Parameter stopped: the answer if the node stops.
    static func askHost<Answer: Sendable>(
        from broker: BrokerLane, stopped: Answer,
        _ work: @escaping @Sendable (RegistryHost, @escaping (Answer) -> Void) -> Void,
        done: @escaping (Answer) -> Void
    ) {
        nonisolated(unsafe) let done = done
        let (home, first) = (broker.core.lane, broker.siblings.first)
        let reply: @Sendable (Answer) -> Void = { answer in home.perform { done(answer) } }
        let isSent = first.core.lane.submit {
            let service = first.service(SchemaService.self)
            if service.hasEnded { return reply(stopped) }
            let host = service.host ?? RegistryHost(first, service.shared)
            service.host = host
            work(host, reply)
        }
        if !isSent { done(stopped) }
    }

    func begin() { updateRules(of: Self.topics(among: broker.core.metadata.configurations.resources)) }

    func metadataChanged(_ delta: MetadataDelta) {
        updateRules(of: Self.topics(among: delta.configurations) + delta.deletedTopics.values.map(\.name))
    }

    private static func topics(among resources: some Sequence<ConfigurationResource>) -> [String] {
        resources.filter { $0.type == .topic }.map(\.name)
    }

    private func updateRules(of topics: [String]) {
        for topic in topics {
            let rule = TopicRule(topic, broker.core)
            if rule != nil, gate == nil {
                gate = ValidationGate(broker, broker.siblings.first.service(SchemaService.self).shared)
                broker.hooks.records = gate
            }
            gate?.setRule(rule, of: topic)
        }
    }

    func holdsRecords(of partition: TopicPartition) -> Bool { gate?.holds(partition) ?? false }

    func end() {
        hasEnded = true
        host?.end()
        gate?.end()
    }

    func close() {
        gate?.close()
        (host, gate, broker.hooks.records) = (nil, nil, nil)
    }
}
