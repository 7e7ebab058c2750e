internal import Base
internal import KafkaProtocol
internal import NodeLinks
public import RecordFormat
internal import Transport

/// A partition in the cluster's metadata.
public struct PartitionDescription: Hashable, Sendable {
    public let partition: Int32
    /// Nil if the partition has no leader.
    public let leader: Int32?
    public let leaderEpoch: LeaderEpoch
    public let replicas: [Int32]
    public let inSyncReplicas: [Int32]
    public let offlineReplicas: [Int32]
    /// The replicas that lack committed records, even if they are in sync. Only `Admin.describeTopics` asks
    /// for them, and only dmq names them.
    public let incompleteReplicas: [Int32]
}

/// A topic in the cluster's metadata.
public struct TopicDescription: Hashable, Sendable {
    public let name: String
    /// `none` if the broker is too old to send it.
    public let id: TopicID
    public let isInternal: Bool
    /// In ascending order.
    public let partitions: [PartitionDescription]
}

/// The client's copy of the cluster metadata. It is refreshed on demand, at regular intervals, and after
/// errors that show it to be outdated; one request at a time. On the client's lane.
final class MetadataCache {
    typealias TopicCompletion = (Result<TopicDescription, ClientError>) -> Void

    private struct TopicWaiter {
        /// When to give up if the broker does not know the topic.
        let topicDeadline: UInt64
        /// When to give up if no broker responds.
        let deadline: UInt64
        let completion: TopicCompletion
    }

    weak var core: ClientCore?
    private(set) var brokers: [Int32: NodeAddress] = [:]
    private(set) var racks: [Int32: String] = [:]
    private(set) var controllerID: Int32?
    private(set) var clusterID: String?
    private(set) var topics: NameDictionary<TopicDescription> = [:]
    private(set) var isKnown = false
    /// When a broker has last sent metadata, on the lane's clock.
    private(set) var refreshedAt: UInt64 = 0
    /// Called when leaders may have changed.
    private var listeners: [ObjectIdentifier: () -> Void] = [:]

    /// Topics in use, which every refresh includes.
    private var used: NameSet = []
    /// Topics that the broker may create automatically.
    private var creatable: NameSet = []
    private var topicWaiters: NameDictionary<[TopicWaiter]> = [:]
    private var waiters: [(deadline: UInt64, completion: (Result<Void, ClientError>) -> Void)] = []
    private var isAsking = false
    private var isScheduled = false
    private var isStale = false
    private var ageTimer: TimerID?
    private var backoff: Backoff?
    /// Requests that have failed since the last response.
    private var failureCount = 0
    /// The last connection that a broker has closed, if there was no answer since. Says more than a time-out
    /// of the last attempt.
    private var lastDisconnect: ClientError?
    /// Errors of single topics in the last response.
    private var refusals: NameDictionary<ClientError> = [:]

    func listen(_ owner: AnyObject, _ call: @escaping () -> Void) {
        listeners[ObjectIdentifier(owner)] = call
    }
    func stopListening(_ owner: AnyObject) { listeners[ObjectIdentifier(owner)] = nil }

    /// Describes a topic, from the cache if possible.
    /// - Parameters:
    ///   - milliseconds: how long to wait for a topic that the broker does not know. It may be new.
    ///   - mayCreate: whether a broker with `auto.create.topics.enable` may create the topic.
    func topic(_ name: String, milliseconds: Int64, mayCreate: Bool, _ completion: @escaping TopicCompletion)
    {
        guard let core, !core.isClosed else { return completion(.failure(.closed)) }
        used.insert(name)
        if mayCreate { creatable.insert(name) }
        if let known = topics[name] { return completion(.success(known)) }
        // What a broker said before this call may be outdated.
        if topicWaiters[name] == nil { refusals[name] = nil }
        let limit = core.configuration.apiMilliseconds
        topicWaiters[name, default: []].append(
            TopicWaiter(
                topicDeadline: core.lane.moment(afterMilliseconds: min(milliseconds, limit)),
                deadline: core.lane.moment(afterMilliseconds: limit), completion: completion))
        ask()
    }

    /// Refreshes the metadata now.
    /// - Parameter deadline: when the caller gives up, on the lane's clock.
    func refresh(until deadline: UInt64, _ completion: @escaping (Result<Void, ClientError>) -> Void) {
        guard let core, !core.isClosed else { return completion(.failure(.closed)) }
        waiters.append((deadline, completion))
        ask()
    }

    /// Refreshes the metadata soon, because it may be outdated.
    func markStale() {
        isStale = true
        schedule()
    }

    func brokerLost() { if isKnown { markStale() } }

    func leader(of partition: TopicPartition) -> PartitionDescription? {
        guard let topic = topics[partition.topic],
            let index = topic.partitions.firstIndex(where: { $0.partition == partition.partition })
        else { return nil }
        return topic.partitions[index]
    }

    // MARK: Changes between two refreshes

    /// Takes over the new address of a broker.
    func learn(_ endpoint: NodeAddress, of nodeID: Int32) {
        guard let known = brokers.updateValue(endpoint, forKey: nodeID), known != endpoint else { return }
        // Later, because this closes the old connection and calls its users, which may be processing a
        // response at the moment.
        core?.lane.schedule(afterMilliseconds: 0) { [weak core] in core?.brokersChanged() }
    }

    /// Replaces the description of one partition.
    func replace(_ partition: PartitionDescription, of topic: String) {
        topics[topic] = topics[topic]?.replacing(partition)
    }

    // MARK: Refreshing

    private func schedule() {
        guard let core, !isAsking, !isScheduled, !core.isClosed else { return }
        isScheduled = true
        var backoff = self.backoff ?? core.makeBackoff()
        let pause = core.pause(&backoff)
        self.backoff = backoff
        core.lane.schedule(afterMilliseconds: pause) { [weak self] in
            guard let self else { return }
            isScheduled = false
            ask()
        }
    }

    private func ask() {
        guard let core, !isAsking, !core.isClosed else { return }
        guard let connection = core.anyConnection() else { return schedule() }
        isAsking = true
        isStale = false
        let names = used.union(topicWaiters.keys).sorted()
        // The permission applies to all topics of a request, so it is given only if all unknown ones may be
        // created. Without a need for it, it would bring back a known topic that has been deleted.
        let unknown = names.filter { topics[$0] == nil }
        let mayMake = unknown.allSatisfy(creatable.contains)
        let request = MetadataRequest(
            topics: names.map { MetadataRequest.MetadataRequestTopic(name: $0) },
            allowAutoTopicCreation: mayMake && (!unknown.isEmpty || names.allSatisfy(creatable.contains)))
        // In version 0 an empty list means all topics; before version 4 every request creates topics.
        let versions = (mayMake ? 1 : 4)...MetadataRequest.versions.upperBound
        let attempt = core.attemptLimits(failureCount)
        core.send(
            request, to: connection, versions: versions,
            adapt: { request, version in if version < 4 { request.allowAutoTopicCreation = true } },
            milliseconds: min(requestMilliseconds(core), attempt?.milliseconds ?? .max),
            connectMilliseconds: attempt?.connectMilliseconds
        ) { [weak self] result in
            guard let self else { return }
            isAsking = false
            switch result {
            case .success(let answer): learn(answer.body, asked: names, answer.node)
            case .failure(let error): failed(error)
            }
        }
    }

    /// The time-out of a request: no longer than the callers wait.
    private func requestMilliseconds(_ core: ClientCore) -> Int64 {
        let limit = core.configuration.requestMilliseconds
        let deadlines = topicWaiters.values.joined().map(\.deadline) + waiters.map(\.deadline)
        guard let last = deadlines.max() else { return limit }
        let left = (last - min(core.lane.now, last)) / 1_000_000
        return max(1, min(limit, Int64(clamping: left)))
    }

    private func learn(_ response: MetadataResponse, asked: [String], _ broker: String) {
        guard let core else { return }
        isKnown = true
        failureCount = 0
        lastDisconnect = nil
        refreshedAt = core.lane.now
        brokers = [:]
        racks = [:]
        for broker in response.brokers {
            guard let port = UInt16(exactly: broker.port) else { continue }
            brokers[broker.nodeID] =
                core.configuration.directAddresses[broker.nodeID]
                ?? NodeAddress(host: broker.host, port: port)
            racks[broker.nodeID] = broker.rack
        }
        controllerID = response.controllerID >= 0 ? response.controllerID : nil
        clusterID = response.clusterID
        var hasGaps = false
        for topic in response.topics {
            guard let name = topic.name else { continue }
            if topic.errorCode == .none {
                topics[name] = TopicDescription(topic, name: name).replacing(topics[name])
                refusals[name] = nil
                hasGaps = hasGaps || topic.partitions.contains { $0.leaderID < 0 }
            } else {
                topics[name] = nil
                refusals[name] = .refusedTopic(name, topic.errorCode, broker: broker)
            }
        }
        core.brokersChanged()
        let told = waiters
        waiters = []
        for waiter in told { waiter.completion(.success(())) }
        settleTopicWaiters()
        for call in listeners.values { call() }
        if topicWaiters.isEmpty && !hasGaps && !isStale { backoff?.reset() } else { schedule() }
        rearm()
    }

    /// Calls the waiters whose topic is known now, was refused for good, or whose time is over.
    private func settleTopicWaiters() {
        guard let core else { return }
        let waiting = topicWaiters
        topicWaiters = [:]
        for (name, list) in waiting {
            for entry in list {
                if let known = topics[name] {
                    entry.completion(.success(known))
                } else if let refusal = refusals[name], !refusal.isRetriable {
                    used.remove(name)
                    entry.completion(.failure(refusal))
                } else if core.lane.now >= entry.topicDeadline {
                    used.remove(name)
                    entry.completion(
                        .failure(
                            refusals[name]
                                ?? .unknownPartition(
                                    topic: name, partition: nil, reason: "no broker knows it")))
                } else {
                    topicWaiters[name, default: []].append(entry)
                }
            }
        }
    }

    private func failed(_ latest: ClientError) {
        guard let core else { return }
        var error = latest
        if case .link(.disconnected) = latest { lastDisconnect = latest }
        if case .link(.timedOut) = latest, let lastDisconnect { error = lastDisconnect }
        failureCount += 1
        let told = waiters
        waiters = []
        for waiter in told { waiter.completion(.failure(error)) }
        let waiting = topicWaiters
        topicWaiters = [:]
        for (name, list) in waiting {
            for entry in list {
                if !error.isRetriable || core.lane.now >= entry.deadline {
                    // A broker's last word on the topic says more than the silence after it.
                    let known = error.isRetriable ? refusals[name] : nil
                    entry.completion(.failure(core.isClosed ? .closed : known ?? failure(error, core)))
                } else {
                    topicWaiters[name, default: []].append(entry)
                }
            }
        }
        if !core.isClosed && (isKnown || !topicWaiters.isEmpty) { schedule() }
    }

    /// An error that names every address that was tried.
    private func failure(_ error: ClientError, _ core: ClientCore) -> ClientError {
        guard case .link(.unreachable) = error, !core.recentFailures.isEmpty else { return error }
        return .unreachable(attempts: core.recentFailures)
    }

    private func rearm() {
        guard let core else { return }
        if let ageTimer { core.lane.cancel(ageTimer) }
        ageTimer = core.lane.schedule(afterMilliseconds: core.configuration.metadataAgeMilliseconds) {
            [weak self] in self?.ask()
        }
    }

    func close() {
        failed(.closed)
        listeners = [:]
    }
}

extension TopicDescription {
    init(_ topic: MetadataResponse.MetadataResponseTopic, name: String) {
        self.name = name
        id = topic.topicID
        isInternal = topic.isInternal
        partitions = topic.partitions.sorted { $0.partitionIndex < $1.partitionIndex }.map {
            PartitionDescription(
                partition: $0.partitionIndex, leader: $0.leaderID < 0 ? nil : $0.leaderID,
                leaderEpoch: $0.leaderEpoch, replicas: $0.replicaNodes,
                inSyncReplicas: $0.inSyncReplicasNodes, offlineReplicas: $0.offlineReplicas,
                incompleteReplicas: $0.incompleteReplicas)
        }
    }

    private init(_ newer: TopicDescription, partitions: [PartitionDescription]) {
        name = newer.name
        id = newer.id
        isInternal = newer.isInternal
        self.partitions = partitions
    }

    /// The topic with another description of one partition.
    func replacing(_ partition: PartitionDescription) -> TopicDescription {
        TopicDescription(
            self, partitions: partitions.map { $0.partition == partition.partition ? partition : $0 })
    }

    /// The description after `known`: a broker with outdated metadata may name a former leader, which has a
    /// lower epoch (KIP-320).
    func replacing(_ known: TopicDescription?) -> TopicDescription {
        guard let known, known.id == id else { return self }
        let epochs = Dictionary(
            known.partitions.map { ($0.partition, $0) }, uniquingKeysWith: { first, _ in first })
        let merged = partitions.map { told in
            guard let old = epochs[told.partition], told.leaderEpoch.rawValue >= 0,
                old.leaderEpoch.rawValue > told.leaderEpoch.rawValue
            else { return told }
            return old
        }
        return TopicDescription(self, partitions: merged)
    }
}
