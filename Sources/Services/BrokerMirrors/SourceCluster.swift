internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Mirror
internal import NodeLinks
internal import RecordFormat
internal import Security
internal import Settings
internal import SystemIO
internal import Transport

/// Connections of one lane to the source of a mirror, as an ordinary client. Completions are called later on
/// that lane, and not at all after `close`.
final class SourceCluster {
    typealias Completion<Value> = (Result<Value, MirrorFailure>) -> Void

    private struct Key: Hashable {
        let address: NodeAddress
        /// Fetches wait for records, so they have connections of their own.
        let isFetch: Bool
    }

    private unowned let broker: BrokerLane
    private let mirror: MirrorImage
    private let bootstrap: [NodeAddress]
    private var configuration: LinkConfiguration?
    private var links: [Key: NodeLink] = [:]
    private var addresses: [Int32: NodeAddress] = [:]
    /// Counts failures, after each of which another broker is asked for metadata.
    private var turn = 0
    private var isClosed = false

    init(_ mirror: MirrorImage, _ broker: BrokerLane) {
        self.mirror = mirror
        self.broker = broker
        bootstrap = mirror.list(.source).compactMap { HostAndPort($0) }.map {
            NodeAddress(host: $0.host, port: $0.port)
        }
    }

    var bootstrapCount: Int { bootstrap.count }
    var timeoutMilliseconds: Int64 { Int64(broker.core.settings[BrokerSettings.mirrorTimeoutMilliseconds]) }

    /// Whether these connections are right for a later definition of the mirror.
    func serves(_ other: MirrorImage) -> Bool {
        [MirrorImage.Key.source, .sourceClusterID, .generation].allSatisfy { mirror[$0] == other[$0] }
            && mirror.clientProperties == other.clientProperties
    }

    func close() {
        isClosed = true
        for link in exchange(&links, with: [:]).values { link.close() }
    }

    // MARK: Requests

    /// Asks for metadata, which must precede other requests.
    /// - Parameters:
    ///   - topics: nil for all.
    ///   - attempts: how many brokers may be asked.
    func describe(_ topics: [String]?, attempts: Int = 1, _ done: @escaping Completion<SourceView>) {
        guard configuration != nil else {
            return configure { [self] failure in
                if let failure { fail(failure, done) } else { describe(topics, attempts: attempts, done) }
            }
        }
        let request = MetadataRequest(topics: topics?.map { .init(name: $0) }, allowAutoTopicCreation: false)
        ask(request, 4...12, of: nil) { [self] result in
            let view = result.flatMap { takeView(SourceView($0.body, version: $0.version)) }
            if case .success(let found) = view { return checkSchemas(in: found, done) }
            askAnotherBroker()
            if attempts > 1 { describe(topics, attempts: attempts - 1, done) } else { done(view) }
        }
    }

    /// Schemas that are only taken along must not become a topic that the mirror can never copy.
    private func checkSchemas(in view: SourceView, _ done: @escaping Completion<SourceView>) {
        guard view.topics[SchemaTopic.name] != nil, mirror.schemas == .takenAlong else {
            return done(.success(view))
        }
        let request = MetadataRequest(
            topics: [.init(name: SchemaTopic.name)], allowAutoTopicCreation: false,
            includeTopicAuthorizedOperations: true)
        ask(request, 8...12, of: nil) { result in
            let operations: Int32 = (try? result.get())?.body.topics.first?.topicAuthorizedOperations ?? .min
            let read: Int32 = 1 << Int32(AccessOperation.read.rawValue)
            var checked = view
            checked.deniesSchemas = operations != .min && operations & read == 0
            done(.success(checked))
        }
    }

    /// The metadata of the broker that was asked may be out of date.
    func askAnotherBroker() { turn += 1 }

    private func takeView(_ view: SourceView) -> Result<SourceView, MirrorFailure> {
        if let known = mirror[.sourceClusterID], let found = view.clusterID, known != found {
            return .failure(MirrorFailure("the source's address leads to cluster \(found), not to \(known)"))
        }
        if view.brokers.isEmpty { return .failure(MirrorFailure("the source names no brokers")) }
        addresses = [:]
        for node in view.brokers {
            addresses[node.nodeID] = NodeAddress(host: node.host, port: UInt16(clamping: node.port))
        }
        let current = Set(bootstrap).union(addresses.values)
        for key in links.keys where !current.contains(key.address) { links.removeValue(forKey: key)?.close() }
        return .success(view)
    }

    /// - Parameter node: nil for the broker that is asked for metadata.
    func ask<Request: RequestMessage>(
        _ request: Request, _ versions: ClosedRange<Int16>, of node: Int32?, waitMilliseconds: Int64 = 0,
        _ done: @escaping Completion<Answer<Request.Response>>
    ) {
        guard let link = link(to: node, isFetch: Request.apiKey == .fetch) else {
            return fail(MirrorFailure("the source does not name its broker \(node ?? -1)"), done)
        }
        let milliseconds = timeoutMilliseconds + waitMilliseconds
        link.send(
            TypedExchange(request, versions: versions, pieces: [], milliseconds: milliseconds, sent: nil) {
                [self] result in
                switch result {
                case .success(let answer): done(.success(answer))
                case .failure(let error): fail(noteFailure(error), done)
                }
            })
    }

    /// Ends a fetch that waits at a broker.
    func abandonFetch(at node: Int32) {
        if let address = addresses[node] {
            links.removeValue(forKey: Key(address: address, isFetch: true))?.close()
        }
    }

    /// Whether a broker that has answered before serves one of these versions.
    func supports(_ api: APIKey, _ versions: ClosedRange<Int16>, at node: Int32) -> Bool {
        link(to: node, isFetch: false)?.version(api, versions) != nil
    }

    /// The timestamps with which ListOffsets asks for the ends of a log.
    enum LogEnd: Int64 { case earliest = -2, latest = -1 }

    /// - Parameter done: gets the partitions that have an answer; at once if none has a leader.
    func listOffsets(
        _ end: LogEnd, of partitions: [TopicPartition], _ view: SourceView,
        _ done: @escaping ([TopicPartition: Offset]) -> Void
    ) {
        var byNode: [Int32: NameDictionary<[ListOffsetsRequest.ListOffsetsPartition]>] = [:]
        for partition in partitions {
            guard let leader = try? view.leader(of: partition) else { continue }
            byNode[leader.node, default: [:]][partition.topic, default: []].append(
                .init(
                    partitionIndex: partition.partition, currentLeaderEpoch: leader.epoch,
                    timestamp: end.rawValue))
        }
        var found: [TopicPartition: Offset] = [:]
        forAll(byNode.sorted { $0.key < $1.key }) { entry, finish in
            let request = ListOffsetsRequest(
                replicaID: -1, topics: entry.value.map { .init(name: $0.key, partitions: $0.value) })
            ask(request, 1...7, of: entry.key) { result in
                for topic in (try? result.get())?.body.topics ?? [] {
                    for part in topic.partitions where part.errorCode == .none && part.offset >= .zero {
                        found[TopicPartition(topic: topic.name, partition: part.partitionIndex)] = part.offset
                    }
                }
                finish()
            }
        } then: {
            done(found)
        }
    }

    // MARK: Connections

    private func link(to node: Int32?, isFetch: Bool) -> NodeLink? {
        guard !isClosed, let configuration, let address = node.map({ addresses[$0] }) ?? anyAddress else {
            return nil
        }
        let key = Key(address: address, isFetch: isFetch)
        if let known = links[key] { return known }
        let core = broker.core
        links[key] = NodeLink(
            address, nodeID: nil, core.lane, configuration, core.peers.resolver, seed: SystemRandom.seed())
        return links[key]
    }

    private var anyAddress: NodeAddress? {
        let all =
            bootstrap + addresses.sorted { $0.key < $1.key }.map(\.value).filter { !bootstrap.contains($0) }
        return all.isEmpty ? nil : all[turn % all.count]
    }

    private func noteFailure(_ error: LinkError) -> MirrorFailure {
        if case .unsupportedAPI = error {
            return MirrorFailure("the source: \(error)", code: .unsupportedVersion)
        }
        switch error {
        case .insecure, .authenticationFailed:
            // The files may have newer certificates or passwords by now.
            configuration = nil
            for (key, link) in links where link.openCount == 0 && !link.isReady {
                links.removeValue(forKey: key)?.close()
            }
        default: break
        }
        return MirrorFailure("the source: \(error)")
    }

    /// A link can fail within `send`, where the caller does not expect its completion.
    private func fail<Value>(_ failure: MirrorFailure, _ done: @escaping Completion<Value>) {
        if isClosed { return }
        broker.core.lane.schedule(afterMilliseconds: 0) { [self] in if !isClosed { done(.failure(failure)) } }
    }

    private func configure(_ done: @escaping (MirrorFailure?) -> Void) {
        guard bootstrap.count == mirror.list(.source).count else {
            return done(MirrorFailure("write the source as HOST:PORT, with commas between several"))
        }
        var plain = LinkConfiguration(clientID: Caller.mirrorPrefix + mirror.name)
        plain.isForMirror = true
        (plain.connectMilliseconds, plain.requestMilliseconds) = (
            timeoutMilliseconds / 2, timeoutMilliseconds
        )
        broker.awaitWorker(.certificates, { [plain, mirror] in SourceCredentials.secured(plain, mirror) }) {
            [self] result in
            if isClosed { return }
            configuration = try? result.get()
            if case .failure(let failure) = result { done(failure) } else { done(nil) }
        }
    }
}
