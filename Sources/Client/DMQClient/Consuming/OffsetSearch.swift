internal import Base
internal import KafkaProtocol
internal import NodeLinks
public import RecordFormat
internal import Transport

/// Looks up offsets at the leaders of partitions, and repeats it after failures that may pass. On the
/// client's lane.
final class OffsetSearch {
    typealias Results = [TopicPartition: Result<FoundOffset, ClientError>]

    private let core: ClientCore
    private let query: OffsetQuery
    private let isolation: IsolationLevel
    private let leavesUnavailable: Bool
    private let replicaID: Int32
    private let start: UInt64
    private let deadline: UInt64
    private let completion: (Results) -> Void
    private var left: Set<TopicPartition>
    private var results: Results = [:]
    /// The latest error of each partition in `left`.
    private var errors: [TopicPartition: ClientError] = [:]
    private var openCount = 0
    private var backoff: Backoff

    /// - Parameter leavesUnavailable: whether to give up unavailable partitions early and return the others.
    init(
        _ core: ClientCore, _ partitions: [TopicPartition], _ query: OffsetQuery, _ isolation: IsolationLevel,
        leavesUnavailable: Bool, replicaID: Int32, _ completion: @escaping (Results) -> Void
    ) {
        self.core = core
        self.query = query
        self.isolation = isolation
        self.leavesUnavailable = leavesUnavailable
        self.replicaID = replicaID
        self.completion = completion
        left = Set(partitions)
        start = core.lane.now
        deadline = core.lane.moment(afterMilliseconds: core.configuration.apiMilliseconds)
        backoff = core.makeBackoff()
    }

    /// Starts, or goes on with the partitions in `left`.
    func run() {
        if left.isEmpty { return completion(results) }
        let topics = NameSet(left.map(\.topic))
        openCount = topics.count
        for topic in topics {
            core.metadata.topic(topic, milliseconds: 5_000, mayCreate: false) { [self] result in
                if case .failure(let error) = result {
                    for partition in left where partition.topic == topic {
                        finish(partition, .failure(error))
                    }
                }
                openCount -= 1
                if openCount == 0 { ask() }
            }
        }
    }

    private func finish(_ partition: TopicPartition, _ result: Result<FoundOffset, ClientError>) {
        left.remove(partition)
        results[partition] = result
    }

    private func ask() {
        var byNode: [Int32: [TopicPartition]] = [:]
        for partition in left {
            guard let described = core.metadata.leader(of: partition) else {
                let count = core.metadata.topics[partition.topic]?.partitions.count ?? 0
                finish(
                    partition,
                    .failure(
                        .unknownPartition(
                            topic: partition.topic, partition: partition.partition,
                            reason: "it has \(count) partitions")))
                continue
            }
            if let leader = described.leader {
                byNode[leader, default: []].append(partition)
            } else {
                errors[partition] = described.missingLeader(of: partition.topic)
            }
        }
        if byNode.isEmpty { return again() }
        openCount = byNode.count
        for (node, partitions) in byNode {
            OffsetLookup.ask(
                core, partitions, query, isolation: isolation, at: node, milliseconds: requestMilliseconds,
                connectMilliseconds: leavesUnavailable ? core.configuration.unavailableMilliseconds : nil,
                replicaID: replicaID
            ) { [self] found in
                for (partition, result) in found { note(partition, result) }
                openCount -= 1
                if openCount == 0 { again() }
            }
        }
    }

    private var requestMilliseconds: Int64 {
        let left = Int64(clamping: (deadline - min(core.lane.now, deadline)) / 1_000_000)
        return max(1, min(left, core.configuration.requestMilliseconds))
    }

    private func note(_ partition: TopicPartition, _ result: Result<FoundOffset, ClientError>) {
        if case .failure(let error) = result, error.isRetriable {
            errors[partition] = error.concerning(partition)
        } else {
            finish(partition, result)
        }
    }

    private func again() {
        let pause = core.pause(&backoff)
        let next = core.lane.moment(afterMilliseconds: pause)
        for partition in left where core.isClosed || next >= deadline || isGivenUp(partition) {
            let error = core.isClosed ? .closed : errors[partition]
            finish(partition, .failure(error ?? .unavailable(partition, reason: "it has no leader")))
        }
        if left.isEmpty { return completion(results) }
        core.metadata.markStale()
        core.retry(afterMilliseconds: pause, run, closed: again)
    }

    /// Whether waiting longer for an unavailable partition would only delay the others: the cluster can be
    /// reached, and no other replica can become the leader.
    private func isGivenUp(_ partition: TopicPartition) -> Bool {
        let timeoutNanoseconds = UInt64.nanoseconds(milliseconds: core.configuration.unavailableMilliseconds)
        guard leavesUnavailable, core.lane.now - start >= timeoutNanoseconds,
            core.metadata.refreshedAt > start
        else {
            return false
        }
        return core.metadata.leader(of: partition)?.hasSuccessor != true
    }
}

extension PartitionDescription {
    /// Whether another in-sync replica can take over from the leader.
    var hasSuccessor: Bool { leader != nil && inSyncReplicas.contains { $0 != leader } }

    /// The error of a partition without a leader.
    func missingLeader(of topic: String) -> ClientError {
        let brokers = replicas.map { "\($0)" }.joined(separator: ", ")
        let place = replicas.count == 1 ? "its replica is on broker" : "its replicas are on brokers"
        return .unavailable(
            TopicPartition(topic: topic, partition: partition),
            reason: "it has no leader" + (replicas.isEmpty ? "" : "; \(place) \(brokers)"))
    }
}

extension Client {
    /// Looks up offsets of partitions at their leaders.
    /// - Throws: if one of them is not available until `ClientConfiguration.apiMilliseconds` are over.
    public func offsets(
        _ partitions: [TopicPartition], _ query: OffsetQuery,
        isolation: IsolationLevel = .readUncommitted
    ) async throws(ClientError) -> [TopicPartition: FoundOffset] {
        try Self.all(try await search(partitions, query, isolation, leavesUnavailable: false))
    }

    /// Where the leaders' logs end, with the records that are not replicated yet.
    package func logEnds(_ partitions: [TopicPartition]) async throws(ClientError)
        -> [TopicPartition: FoundOffset]
    {
        let results = try await search(
            partitions, .latest, .readUncommitted, leavesUnavailable: false,
            replicaID: FollowerReport.replicaID)
        return try Self.all(results)
    }

    private static func all(_ results: OffsetSearch.Results) throws(ClientError)
        -> [TopicPartition: FoundOffset]
    {
        var found: [TopicPartition: FoundOffset] = [:]
        for (partition, result) in results { found[partition] = try result.get() }
        return found
    }

    /// Looks up offsets of partitions at their leaders. While a broker is down, this returns the offsets of
    /// the other partitions after a few seconds, and an error for each partition that is not available.
    public func availableOffsets(
        _ partitions: [TopicPartition], _ query: OffsetQuery,
        isolation: IsolationLevel = .readUncommitted
    ) async throws(ClientError) -> [TopicPartition: Result<FoundOffset, ClientError>] {
        try await search(partitions, query, isolation, leavesUnavailable: true)
    }

    private func search(
        _ partitions: [TopicPartition], _ query: OffsetQuery, _ isolation: IsolationLevel,
        leavesUnavailable: Bool, replicaID: Int32 = OffsetLookup.consumerID
    ) async throws(ClientError) -> OffsetSearch.Results {
        try await perform { core, completion in
            OffsetSearch(
                core, partitions, query, isolation, leavesUnavailable: leavesUnavailable, replicaID: replicaID
            ) { completion(.success($0)) }.run()
        }
    }
}
