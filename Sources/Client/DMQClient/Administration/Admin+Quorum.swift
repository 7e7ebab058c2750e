internal import Base
internal import KafkaProtocol
public import NodeLinks
public import RecordFormat

/// The metadata quorum as its leader sees it.
public struct QuorumDescription: Sendable {
    /// A voter or observer of the quorum.
    public struct Replica: Hashable, Sendable {
        public let id: Int32
        /// The ID of its metadata directory; nil if the broker is too old to send it.
        public let directoryID: DirectoryID?
        /// Nil if it has not fetched from this leader yet, like the two timestamps.
        public let logEndOffset: Offset?
        /// The time of its last fetch, in milliseconds since the Unix epoch.
        public let lastFetchTimestamp: Int64?
        /// When it last had all records of the leader.
        public let lastCaughtUpTimestamp: Int64?
        /// Its addresses by listener; empty if they are unknown.
        public let endpoints: [(listener: String, endpoint: NodeAddress)]

        public static func == (left: Replica, right: Replica) -> Bool {
            left.id == right.id && left.directoryID == right.directoryID
        }

        public func hash(into hasher: inout Hasher) {
            hasher.combine(id)
            hasher.combine(directoryID)
        }
    }

    public let leaderID: Int32
    public let epoch: LeaderEpoch
    /// All records before it are committed.
    public let highWatermark: Offset
    /// In ascending order of IDs, like the observers.
    public let voters: [Replica]
    /// Nodes that follow the metadata without a vote.
    public let observers: [Replica]

    /// The number of records that a node is missing; nil if that is unknown.
    public func lag(of replica: Replica) -> Int64? {
        let end = voters.first { $0.id == leaderID }?.logEndOffset
        guard let end, let own = replica.logEndOffset else { return nil }
        return max(0, end.rawValue - own.rawValue)
    }
}

/// A feature with a level that the nodes have agreed on, such as `metadata.version`.
public struct FeatureDescription: Hashable, Sendable {
    public let name: String
    /// The levels that the broker supports.
    public let supported: ClosedRange<Int16>
    /// The finalized level; 0: off.
    public let level: Int16
}

extension Admin {
    /// The leader, voters and observers of the metadata quorum. Several brokers are asked at once, because
    /// one that is cut off from the leader responds late and with an error.
    public func describeQuorum() async throws(ClientError) -> QuorumDescription {
        let request = DescribeQuorumRequest(topics: [
            .init(topicName: InternalTopic.clusterMetadata.name, partitions: [.init(partitionIndex: 0)])
        ])
        let brokers = try await describeCluster().brokers.filter { !$0.isFenced }.map(\.id)
        let choices: [BrokerChoice] =
            brokers.isEmpty ? [.any] : brokers.prefix(Self.quorumRequestLimit).map { .node($0) }
        let limits = limits
        return try await client.perform { core, completion in
            var openCount = choices.count
            for choice in choices {
                core.call(request, to: choice, limits: limits, refusal: Self.refusal) { result in
                    // The first description counts, or the last error.
                    if openCount == 0 { return }
                    openCount -= 1
                    switch result {
                    case .failure(let error): if openCount == 0 { completion(.failure(error)) }
                    case .success(let answer):
                        if let error = Self.refusal(answer.body, answer.node) {
                            if openCount == 0 { completion(.failure(error)) }
                        } else {
                            openCount = 0
                            completion(.success(QuorumDescription(answer.body)))
                        }
                    }
                }
            }
        }
    }

    /// Maximum of brokers that are asked at once for the quorum.
    private static let quorumRequestLimit = 5

    private static func refusal(_ response: DescribeQuorumResponse, _ broker: String) -> ClientError? {
        let partition = response.topics.first?.partitions.first
        let code = response.errorCode == .none ? partition?.errorCode : response.errorCode
        return failure(
            .describeQuorum, broker, "the quorum", code ?? .unknownServerError,
            response.errorMessage ?? partition?.errorMessage)
    }

    /// Reads `host:port`.
    public static func address(_ text: String) throws(ClientError) -> NodeAddress { try NodeAddress(text) }

    /// Makes an observer of the metadata quorum a voter.
    ///
    /// - Parameters:
    ///   - directoryID: the ID of its metadata directory, from `describeQuorum`.
    ///   - listener: the name of the listener at `endpoint`, where other nodes reach it.
    public func addVoter(
        _ id: Int32, directoryID: DirectoryID, listener: String, endpoint: NodeAddress
    ) async throws(ClientError) {
        let request = AddRaftVoterRequest(
            // Shorter than the request's own time-out, so that the reason of a failure arrives.
            clusterID: nil, timeoutMilliseconds: milliseconds - milliseconds / 4, voterID: id,
            voterDirectoryID: directoryID,
            listeners: [.init(name: listener, host: endpoint.host, port: endpoint.port)])
        let failure: @Sendable (AddRaftVoterResponse, String) -> ClientError? = { response, broker in
            Self.failure(.addRaftVoter, broker, "node \(id)", response.errorCode, response.errorMessage)
        }
        // The leader has waited for the whole time-out. A repetition would only hide the reason.
        let missing = try await ask(
            request,
            refusal: { $0.errorCode == .requestTimedOut ? nil : failure($0, $1) }, failure)
        if let missing { throw missing }
    }

    /// Makes a voter an observer.
    public func removeVoter(_ id: Int32, directoryID: DirectoryID) async throws(ClientError) {
        let request = RemoveRaftVoterRequest(clusterID: nil, voterID: id, voterDirectoryID: directoryID)
        let _: Bool = try await ask(
            request,
            refusal: { response, broker in
                Self.failure(
                    .removeRaftVoter, broker, "node \(id)", response.errorCode, response.errorMessage)
            }, { _, _ in true })
    }

    // MARK: Features

    /// The finalized features by name.
    public func describeFeatures() async throws(ClientError) -> [FeatureDescription] {
        let request = APIVersionsRequest(clientSoftwareName: "dmq", clientSoftwareVersion: Release.version)
        return try await ask(request, to: .any, versions: 3...4) { response, _ in
            let levels = Dictionary(
                response.finalizedFeatures.map { ($0.name, $0.maxVersionLevel) },
                uniquingKeysWith: { first, _ in first })
            return response.supportedFeatures.map {
                FeatureDescription(
                    name: $0.name, supported: $0.minVersion...max($0.minVersion, $0.maxVersion),
                    level: levels[$0.name] ?? 0)
            }.sorted { $0.name < $1.name }
        }
    }

    /// Changes the levels of features, all of them or none.
    ///
    /// - Parameters:
    ///   - isDowngrade: allows lower levels if no metadata is lost.
    ///   - onlyValidates: checks the request without changing anything.
    public func updateFeatures(
        _ levels: [String: Int16], isDowngrade: Bool = false, onlyValidates: Bool = false
    ) async throws(ClientError) {
        let request = UpdateFeaturesRequest(
            timeoutMilliseconds: milliseconds,
            featureUpdates: levels.sorted { $0.key < $1.key }.map {
                .init(feature: $0.key, maxVersionLevel: $0.value, upgradeType: isDowngrade ? 2 : 1)
            }, validateOnly: onlyValidates)
        let _: Bool = try await ask(
            request, versions: 1...UpdateFeaturesRequest.versions.upperBound,
            refusal: { response, broker in
                Self.failure(
                    .updateFeatures, broker, levels.keys.sorted().joined(separator: ", "), response.errorCode,
                    response.errorMessage)
            }, { _, _ in true })
    }

    static func failure(
        _ api: APIKey, _ broker: String, _ subject: @autoclosure () -> String, _ code: ErrorCode,
        _ message: String?
    ) -> ClientError? {
        if code == .none { return nil }
        return .refused(broker: broker, api: api, subject: subject(), code: code, message: message)
    }
}

extension QuorumDescription {
    init(_ response: DescribeQuorumResponse) {
        let partition = response.topics.first?.partitions.first
        let nodes = Dictionary(
            response.nodes.map { node in
                (
                    node.nodeID,
                    node.listeners.map { ($0.name, NodeAddress(host: $0.host, port: $0.port)) }
                )
            }, uniquingKeysWith: { first, _ in first })
        func replica(_ state: DescribeQuorumResponse.ReplicaState) -> Replica {
            Replica(
                id: state.replicaID,
                directoryID: state.replicaDirectoryID == .unassigned ? nil : state.replicaDirectoryID,
                logEndOffset: state.logEndOffset.rawValue < 0 ? nil : state.logEndOffset,
                lastFetchTimestamp: state.lastFetchTimestamp < 0 ? nil : state.lastFetchTimestamp,
                lastCaughtUpTimestamp: state.lastCaughtUpTimestamp < 0 ? nil : state.lastCaughtUpTimestamp,
                endpoints: nodes[state.replicaID] ?? [])
        }
        leaderID = partition?.leaderID ?? -1
        epoch = partition?.leaderEpoch ?? .none
        highWatermark = partition?.highWatermark ?? .zero
        voters = (partition?.currentVoters ?? []).map(replica).sorted { $0.id < $1.id }
        observers = (partition?.observers ?? []).map(replica).sorted { $0.id < $1.id }
    }
}
