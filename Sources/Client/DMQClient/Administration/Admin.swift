internal import Base
internal import KafkaProtocol
internal import NodeLinks
public import RecordFormat
internal import SystemIO
internal import Transport

/// Manages topics, settings, groups and brokers. Works with Kafka 2.1 and later; calls whose API is newer
/// fail with `LinkError.unsupportedAPI` at older brokers.
///
/// Calls for several things return a result for each of them, and throw if the whole call has failed. They
/// are repeated after failures that may pass, until `ClientConfiguration.apiMilliseconds` are over.
public struct Admin: Sendable {
    let client: Client
    /// The broker for requests that any broker can answer; nil leaves the choice to the client.
    private(set) var preferredBroker: Int32?
    private var ownLimits = CallLimits()
    /// The time that all calls have together from `start` on; nil: each has the client's time.
    private var span: (start: UInt64, milliseconds: Int64)?

    public init(_ client: Client) { self.client = client }

    /// Sends requests that any broker can answer to this one.
    public func asking(broker: Int32) -> Admin {
        var copy = self
        copy.preferredBroker = broker
        return copy
    }

    /// Ends all calls of the returned value after this time, however many there are.
    public func within(milliseconds: Int64) -> Admin {
        var copy = self
        copy.span = (monotonicTime, min(milliseconds, millisecondsLeft ?? .max))
        return copy
    }

    var monotonicTime: UInt64 { client.core.lane.timeSource.monotonicNanoseconds() }

    private var millisecondsLeft: Int64? {
        guard let span else { return nil }
        return max(span.milliseconds - Int64((monotonicTime - span.start) / 1_000_000), 1)
    }

    /// Fails calls whose broker cannot be connected to for this time.
    @_spi(Commands) public func connecting(forMilliseconds milliseconds: Int64) -> Admin {
        var copy = self
        copy.ownLimits.connectMilliseconds = milliseconds
        return copy
    }

    func limited(_ limits: CallLimits) -> Admin {
        var copy = self
        copy.ownLimits = limits
        return copy
    }

    /// The limits of a call that begins now.
    var limits: CallLimits {
        guard let left = millisecondsLeft else { return ownLimits }
        var limits = ownLimits
        limits.milliseconds = min(limits.milliseconds ?? client.configuration.apiMilliseconds, left)
        return limits
    }

    var milliseconds: Int32 { Int32(clamping: client.configuration.requestMilliseconds) }

    /// Sends a request and converts its response.
    /// - Parameter adapt: changes the request for the version that the broker supports.
    // Not specialized, for the build time: decision 0020.
    @_semantics("optimize.sil.specialize.generic.never")
    func ask<Request: RequestMessage, Value: Sendable>(
        _ request: Request, to choice: BrokerChoice = .controller,
        versions: ClosedRange<Int16> = Request.versions,
        adapt: (@Sendable (inout Request, Int16) -> Void)? = nil,
        refusal: @escaping @Sendable (Request.Response, String) -> ClientError? = { _, _ in nil },
        _ read: @escaping @Sendable (Request.Response, String) -> Value
    ) async throws(ClientError) -> Value {
        try await askForAnswer(request, to: choice, versions: versions, adapt: adapt, refusal: refusal) {
            read($0.body, $0.node)
        }
    }

    /// As `ask`, for callers that need to know which broker has answered.
    @_semantics("optimize.sil.specialize.generic.never")
    func askForAnswer<Request: RequestMessage, Value: Sendable>(
        _ request: Request, to choice: BrokerChoice, versions: ClosedRange<Int16> = Request.versions,
        adapt: (@Sendable (inout Request, Int16) -> Void)? = nil,
        refusal: @escaping @Sendable (Request.Response, String) -> ClientError?,
        _ read: @escaping @Sendable (Answer<Request.Response>) -> Value
    ) async throws(ClientError) -> Value {
        let (limits, preferred) = (limits, preferredBroker)
        return try await client.perform { core, completion in
            let choice = choice == .any ? preferred.map { .node($0) } ?? .any : choice
            core.call(
                request, to: choice, versions: versions, adapt: adapt, limits: limits, refusal: refusal
            ) { result in
                switch result {
                case .success(let answer):
                    if let error = refusal(answer.body, answer.node) {
                        completion(.failure(error))
                    } else {
                        completion(.success(read(answer)))
                    }
                case .failure(let error): completion(.failure(error))
                }
            }
        }
    }

    /// Sends a request whose response has an error code for each item.
    /// - Parameters:
    ///   - obstacle: the retriable code for which the whole request is repeated; `.none` if there is none.
    ///   - read: gets the last response, also if the obstacle has stayed.
    @_semantics("optimize.sil.specialize.generic.never")
    func askAboutItems<Request: RequestMessage, Value: Sendable>(
        _ request: Request, to choice: BrokerChoice, versions: ClosedRange<Int16> = Request.versions,
        adapt: (@Sendable (inout Request, Int16) -> Void)? = nil,
        obstacle: @escaping @Sendable (Request.Response) -> ErrorCode,
        _ read: @escaping @Sendable (Request.Response, String) -> Value
    ) async throws(ClientError) -> Value {
        let limits = limits
        return try await client.perform { core, completion in
            core.call(
                request, to: choice, versions: versions, adapt: adapt, limits: limits,
                refusal: { Self.failure(Request.apiKey, $1, "the cluster", obstacle($0), nil) },
                { result in completion(result.map { read($0.body, $0.node) }) })
        }
    }

    /// Repeats such a request while no controller is active, unless an item has succeeded.
    @_semantics("optimize.sil.specialize.generic.never")
    func askController<Request: RequestMessage, Value: Sendable>(
        _ request: Request, versions: ClosedRange<Int16> = Request.versions,
        adapt: (@Sendable (inout Request, Int16) -> Void)? = nil,
        codes: @escaping @Sendable (Request.Response) -> [ErrorCode],
        _ read: @escaping @Sendable (Request.Response, String) -> Value
    ) async throws(ClientError) -> Value {
        try await askAboutItems(
            request, to: .controller, versions: versions, adapt: adapt,
            obstacle: { response in
                let found = codes(response)
                return found.contains(.notController) && !found.contains(.none) ? .notController : .none
            }, read)
    }

    // MARK: Topics

    /// Creates topics.
    /// - Parameter onlyValidates: checks the request without creating anything.
    public func createTopics(
        _ topics: [NewTopic], onlyValidates: Bool = false
    ) async throws(ClientError) -> [String: Result<CreatedTopic, ClientError>] {
        try LookalikeTopics(among: topics.map(\.name)).refuse()
        let needsDefaults = topics.contains {
            $0.assignment == nil && ($0.partitions == nil || $0.replicationFactor == nil)
        }
        if !needsDefaults { return try await create(topics, versions: 2, onlyValidates) }
        do throws(ClientError) {
            return try await create(topics, versions: 4, onlyValidates)
        } catch {
            guard case .link(.unsupportedAPI) = error else { throw error }
            // Before Kafka 2.4 (version 4) the client has to name the numbers.
            return try await create(try await withDefaults(topics), versions: 2, onlyValidates)
        }
    }

    /// The topics with the broker's defaults for partitions and replicas.
    private func withDefaults(_ topics: [NewTopic]) async throws(ClientError) -> [NewTopic] {
        let names = ["num.partitions", "default.replication.factor"]
        guard let broker = try await describeCluster().brokers.first?.id else { return topics }
        let defaults = Dictionary(
            try await describeSettings(of: .broker(broker), names: names).map { ($0.name, $0.value) },
            uniquingKeysWith: { first, _ in first })
        return topics.map { topic in
            var topic = topic
            topic.partitions = topic.partitions ?? defaults[names[0]]?.flatMap { Int32($0) } ?? 1
            topic.replicationFactor =
                topic.replicationFactor ?? defaults[names[1]]?.flatMap { Int16($0) } ?? 1
            return topic
        }
    }

    private func create(
        _ topics: [NewTopic], versions oldest: Int16, _ onlyValidates: Bool
    ) async throws(ClientError) -> [String: Result<CreatedTopic, ClientError>] {
        let request = CreateTopicsRequest(
            topics: topics.map { topic in
                CreateTopicsRequest.CreatableTopic(
                    name: topic.name, numPartitions: topic.partitions ?? -1,
                    replicationFactor: topic.replicationFactor ?? -1,
                    assignments: (topic.assignment ?? []).enumerated().map {
                        CreateTopicsRequest.CreatableReplicaAssignment(
                            partitionIndex: Int32($0), brokerIDs: $1)
                    },
                    configs: topic.settings.map {
                        CreateTopicsRequest.CreatableTopicConfig(name: $0.name, value: $0.value)
                    })
            },
            timeoutMilliseconds: milliseconds, validateOnly: onlyValidates)
        let versions = oldest...CreateTopicsRequest.versions.upperBound
        let token = RetryTokenField.make(Int64(bitPattern: SystemRandom.seed()))
        let adapt: @Sendable (inout CreateTopicsRequest, Int16) -> Void = { request, version in
            // Earlier versions have no tagged fields.
            request.unknownTaggedFields = version >= 5 ? [token] : []
        }
        return try await askController(
            request, versions: versions, adapt: adapt, codes: { $0.topics.map(\.errorCode) }
        ) { response, broker in
            Dictionary(
                response.topics.map { found in
                    if found.errorCode == .none {
                        return (
                            found.name,
                            .success(
                                CreatedTopic(
                                    name: found.name, id: found.topicID, partitions: found.numPartitions,
                                    replicationFactor: found.replicationFactor))
                        )
                    }
                    return (
                        found.name,
                        .failure(
                            .refused(
                                broker: broker, api: .createTopics, subject: "topic \(found.name)",
                                code: found.errorCode, message: found.errorMessage))
                    )
                }, uniquingKeysWith: { first, _ in first })
        }
    }

    /// Deletes topics with their records.
    public func deleteTopics(
        _ names: [String]
    ) async throws(ClientError) -> [String: Result<TopicID, ClientError>] {
        try LookalikeTopics(among: names).refuse()
        let request = DeleteTopicsRequest(
            topicNames: names, topics: names.map { DeleteTopicsRequest.DeleteTopicState(name: $0) },
            timeoutMilliseconds: milliseconds)
        return try await askController(request, adapt: Self.adapt, codes: { $0.responses.map(\.errorCode) }) {
            response, broker in
            Dictionary(
                response.responses.compactMap { found -> (String, Result<TopicID, ClientError>)? in
                    guard let name = found.name else { return nil }
                    if found.errorCode == .none { return (name, .success(found.topicID)) }
                    return (
                        name,
                        .failure(
                            .refused(
                                broker: broker, api: .deleteTopics, subject: "topic \(name)",
                                code: found.errorCode, message: found.errorMessage))
                    )
                }, uniquingKeysWith: { first, _ in first })
        }
    }

    /// DeleteTopics names topics in another field from version 6 on, where they can have IDs as well.
    private static func adapt(_ request: inout DeleteTopicsRequest, to version: Int16) {
        if version >= 6 { request.topicNames = [] } else { request.topics = [] }
    }

    /// Adds partitions to topics. Keys map to other partitions afterwards.
    /// - Parameter counts: the new number of partitions by topic.
    public func createPartitions(
        _ counts: [String: Int32], onlyValidates: Bool = false
    ) async throws(ClientError) -> [String: Result<Void, ClientError>] {
        try await createPartitions(counts, onlyValidates: onlyValidates, isForced: false)
    }

    /// - Parameter isForced: also for internal topics, which dmq refuses otherwise.
    @_spi(Commands)
    public func createPartitions(
        _ counts: [String: Int32], onlyValidates: Bool, isForced: Bool
    ) async throws(ClientError) -> [String: Result<Void, ClientError>] {
        let request = CreatePartitionsRequest(
            topics: counts.sorted { $0.key < $1.key }.map {
                CreatePartitionsRequest.CreatePartitionsTopic(name: $0, count: $1, assignments: nil)
            }, timeoutMilliseconds: milliseconds, validateOnly: onlyValidates)
        let adapt: @Sendable (inout CreatePartitionsRequest, Int16) -> Void = { request, version in
            // Earlier versions have no tagged fields.
            request.unknownTaggedFields = isForced && version >= 2 ? [ForcedGrowthField.make()] : []
        }
        return try await askController(request, adapt: adapt, codes: { $0.results.map(\.errorCode) }) {
            response, broker in
            Dictionary(
                response.results.map { found in
                    (
                        found.name,
                        outcome(
                            .createPartitions, broker, "topic \(found.name)", found.errorCode,
                            found.errorMessage)
                    )
                }, uniquingKeysWith: { first, _ in first })
        }
    }

    /// Describes topics. Each topic that does not exist has its own error.
    /// - Parameter names: nil for all topics.
    public func describeTopics(
        _ names: [String]? = nil
    ) async throws(ClientError) -> [String: Result<TopicDescription, ClientError>] {
        try await describeTopics(names, at: .any)
    }

    /// As `describeTopics`, at the broker that answers `listReassignments`.
    @_spi(Commands)
    public func describeTopicsAtController(
        _ names: [String]? = nil
    ) async throws(ClientError) -> [String: Result<TopicDescription, ClientError>] {
        try await describeTopics(names, at: .controller)
    }

    private func describeTopics(
        _ names: [String]?, at choice: BrokerChoice
    ) async throws(ClientError) -> [String: Result<TopicDescription, ClientError>] {
        // Not refused: the leader of a group asks for the topics of all members, and one must not stop it.
        let lookalikes = LookalikeTopics(among: names ?? [])
        let request = MetadataRequest(
            topics: names?.filter { !lookalikes.contains($0) }.map { .init(name: $0) },
            allowAutoTopicCreation: false)
        let versions = 4...MetadataRequest.versions.upperBound
        let adapt: @Sendable (inout MetadataRequest, Int16) -> Void = { request, version in
            // Earlier versions have no tagged fields.
            request.unknownTaggedFields = version >= 9 ? [IncompleteQuestionField.make()] : []
        }
        return try await ask(request, to: choice, versions: versions, adapt: adapt) { response, broker in
            Dictionary(
                response.topics.compactMap {
                    topic -> (String, Result<TopicDescription, ClientError>)? in
                    guard let name = topic.name else { return nil }
                    if topic.errorCode == .none {
                        return (name, .success(TopicDescription(topic, name: name)))
                    }
                    return (
                        name,
                        .failure(.refusedTopic(name, topic.errorCode, broker: broker))
                    )
                }, uniquingKeysWith: { first, _ in first })
        }
    }

    /// Deletes the records before an offset of each partition.
    /// - Parameter offsets: -1 stands for the high watermark.
    /// - Returns: the new log start offset of each partition.
    public func deleteRecords(
        _ offsets: [TopicPartition: Offset]
    ) async throws(ClientError) -> [TopicPartition: Result<Offset, ClientError>] {
        // An unknown topic fails the whole call.
        for name in NameSet(offsets.keys.map(\.topic)) { _ = try await client.topic(name) }
        return try await askLeaders(of: Array(offsets.keys)) {
            (admin, partitions, leader) throws(ClientError) in
            try await admin.deleteRecords(partitions, offsets, at: leader)
        }
    }

    private func deleteRecords(
        _ partitions: [TopicPartition], _ offsets: [TopicPartition: Offset], at leader: Int32
    ) async throws(ClientError) -> [TopicPartition: Result<Offset, ClientError>] {
        let byTopic = NameDictionary(grouping: partitions, by: \.topic)
        let request = DeleteRecordsRequest(
            topics: byTopic.map { name, partitions in
                DeleteRecordsRequest.DeleteRecordsTopic(
                    name: name,
                    partitions: partitions.map {
                        DeleteRecordsRequest.DeleteRecordsPartition(
                            partitionIndex: $0.partition, offset: offsets[$0] ?? Offset(-1))
                    })
            }, timeoutMilliseconds: milliseconds)
        return try await ask(request, to: .node(leader)) { response, broker in
            var results: [TopicPartition: Result<Offset, ClientError>] = [:]
            for topic in response.topics {
                for found in topic.partitions {
                    let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                    results[partition] = outcome(
                        .deleteRecords, broker, "\(partition)", found.errorCode, nil
                    ).map { Offset(found.lowWatermark) }
                }
            }
            return results
        }
    }
}

/// The result of one item of a response.
func outcome(
    _ api: APIKey, _ broker: String, _ subject: String, _ code: ErrorCode, _ message: String?
) -> Result<Void, ClientError> {
    if code == .none { return .success(()) }
    return .failure(.refused(broker: broker, api: api, subject: subject, code: code, message: message))
}
