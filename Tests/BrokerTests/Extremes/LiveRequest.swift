import KafkaProtocol
import RecordFormat
import SimulationKit

@testable import Broker
@testable import BrokerCore

/// A request that a `BusyNode` accepts, so that a changed field gets past the checks of the others. `make`
/// creates the group, transaction or session that it refers to.
struct LiveRequest {
    let key: APIKey
    let name: String
    let versions: [Int16]
    /// Whether the response to the unchanged request must be free of errors.
    let isAccepted: Bool
    let make: (BusyNode, Int16) throws -> any RequestMessage

    init<Body: RequestMessage>(
        _ name: String = "", from first: Int16 = 0, isAccepted: Bool = true,
        _ make: @escaping (BusyNode, Int16) throws -> Body
    ) {
        key = Body.apiKey
        self.name = "\(Body.name) \(name)"
        versions = APITable.api(Body.apiKey.rawValue)?.versions.filter { $0 >= first } ?? []
        self.isAccepted = isAccepted
        self.make = make
    }

    static var all: [LiveRequest] { records + groups + transactions + administration + quorum + tokens }

    private static let metadataLog = "__cluster_metadata"

    private static func fetch(_ topic: String, _ id: TopicID, replica: Int32, _ version: Int16)
        -> FetchRequest
    {
        var request = BrokerClient.fetch(topic, [(0, 0)])
        request.topics[0].topicID = id
        if version < 15 { request.replicaID = replica } else { request.replicaState.replicaID = replica }
        return request
    }

    /// Broker 2 has the first batch, so the leader compares their logs and takes its progress. Versions
    /// before 15 have no broker epoch and are refused. The topic is new: once a leader has seen the greatest
    /// broker epoch, it refuses all later fetches of that follower before it looks at their other fields.
    private static func followerFetch(_ node: BusyNode, _ version: Int16) throws -> FetchRequest {
        let topic = node.newName()
        var request = fetch(topic, try node.create(topic, on: [1, 2]), replica: 2, version)
        try node.produce(topic)
        request.topics[0].partitions[0].fetchOffset = Offset(2)
        request.topics[0].partitions[0].logStartOffset = .zero
        request.topics[0].partitions[0].currentLeaderEpoch = LeaderEpoch(0)
        request.topics[0].partitions[0].lastFetchedEpoch = LeaderEpoch(0)
        request.replicaState.replicaEpoch = node.peerEpoch
        return request
    }

    /// Begins a session with a request, and returns the next request of that session.
    private static func inSession(_ first: FetchRequest, _ node: BusyNode, _ version: Int16) throws
        -> FetchRequest
    {
        var request = first
        request.sessionEpoch = 0
        request.sessionID = try node.succeed(request, version: version).sessionID
        request.sessionEpoch = request.sessionID == 0 ? 0 : 1
        return request
    }

    private static var records: [LiveRequest] {
        [
            LiveRequest(from: 3) { node, _ in
                var request = BrokerClient.produce("events", [(0, node.batch())])
                request.topicData[0].topicID = node.eventsID
                return request
            },
            LiveRequest("of a consumer") { node, version in
                fetch("events", node.eventsID, replica: -1, version)
            },
            LiveRequest("in a session", from: 15) { node, version in
                try inSession(fetch("events", node.eventsID, replica: -1, version), node, version)
            },
            LiveRequest("of a follower", from: 15) { node, version in try followerFetch(node, version) },
            LiveRequest("of a follower in a session", from: 15) { node, version in
                try inSession(followerFetch(node, version), node, version)
            },
        ]
    }

    // MARK: Groups

    private static func join(_ group: String) -> JoinGroupRequest {
        JoinGroupRequest(
            groupID: group, sessionTimeoutMilliseconds: 10_000, rebalanceTimeoutMilliseconds: 10_000,
            protocolType: "consumer", protocols: [.init(name: "range")])
    }

    /// Joins a new group, and returns the request that completes the rebalance.
    private static func sync(_ node: BusyNode) throws -> SyncGroupRequest {
        let group = node.newName()
        let joined = try node.succeed(join(group), version: 3)
        return SyncGroupRequest(groupID: group, generationID: joined.generationID, memberID: joined.memberID)
    }

    private static func consumer(_ node: BusyNode, in group: String) -> ConsumerGroupHeartbeatRequest {
        ConsumerGroupHeartbeatRequest(
            groupID: group, memberID: node.newName(), rebalanceTimeoutMilliseconds: 10_000,
            subscribedTopicNames: ["events"], topicPartitions: [])
    }

    static func commit(_ node: BusyNode, _ topic: String, offset: Int64) -> OffsetCommitRequest {
        OffsetCommitRequest(
            groupID: node.newName(),
            topics: [.init(name: topic, partitions: [.init(committedOffset: Offset(offset))])])
    }

    private static var groups: [LiveRequest] {
        [
            LiveRequest { node, version in
                var request = join(node.newName())
                // From version 4 on, a member is told its ID first.
                if version >= 4 { request.memberID = try node.ask(request, version: version).memberID }
                return request
            },
            LiveRequest { node, _ in try sync(node) },
            LiveRequest { node, _ in
                let member = try sync(node)
                try node.succeed(member)
                return HeartbeatRequest(
                    groupID: member.groupID, generationID: member.generationID, memberID: member.memberID)
            },
            LiveRequest { node, _ in
                var request = commit(node, "events", offset: 1)
                request.topics[0].topicID = node.eventsID
                return request
            },
            LiveRequest("that joins") { node, _ in consumer(node, in: "consumers") },
            LiveRequest { node, _ in StreamsGroupHeartbeatRequest.joining(node.newName()) },
            LiveRequest("of a member") { node, _ in
                var request = consumer(node, in: node.newName())
                request.memberEpoch = try node.succeed(request).memberEpoch
                request.topicPartitions = [.init(topicID: node.eventsID, partitions: [0])]
                return request
            },
        ]
    }

    // MARK: Transactions

    struct Producer {
        let name: String
        let id: ProducerID
        let epoch: ProducerEpoch

        /// - Parameter topic: of the transaction that it begins; nil: none.
        init(_ node: BusyNode, writingTo topic: String? = "events") throws {
            name = node.newName()
            let response = try node.succeed(
                InitProducerIDRequest(transactionalID: name, transactionTimeoutMilliseconds: 60_000))
            (id, epoch) = (response.producerID, response.producerEpoch)
            if let topic { try node.succeed(add(topic, version: 3), version: 3) }
        }

        func add(_ topic: String, version: Int16) -> AddPartitionsToTxnRequest {
            let topics = [AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(name: topic, partitions: [0])]
            return version < 4
                ? AddPartitionsToTxnRequest(
                    v3AndBelowTransactionalID: name, v3AndBelowProducerID: id, v3AndBelowProducerEpoch: epoch,
                    v3AndBelowTopics: topics)
                : AddPartitionsToTxnRequest(transactions: [
                    .init(transactionalID: name, producerID: id, producerEpoch: epoch, topics: topics)
                ])
        }

        var addOffsets: AddOffsetsToTxnRequest {
            AddOffsetsToTxnRequest(transactionalID: name, producerID: id, producerEpoch: epoch, groupID: name)
        }

        var commit: EndTxnRequest {
            EndTxnRequest(transactionalID: name, producerID: id, producerEpoch: epoch, committed: true)
        }
    }

    private static var transactions: [LiveRequest] {
        [
            LiveRequest { node, version in
                let old = try Producer(node, writingTo: nil)
                var request = InitProducerIDRequest(
                    transactionalID: old.name, transactionTimeoutMilliseconds: 60_000)
                if version >= 3 { (request.producerID, request.producerEpoch) = (old.id, old.epoch) }
                return request
            },
            LiveRequest { node, version in try Producer(node, writingTo: nil).add("events", version: version)
            },
            LiveRequest { node, _ in try Producer(node).addOffsets },
            LiveRequest { node, _ in try Producer(node).commit },
            LiveRequest { node, _ in
                let producer = try Producer(node, writingTo: nil)
                try node.succeed(producer.addOffsets)
                return TxnOffsetCommitRequest(
                    transactionalID: producer.name, groupID: producer.name, producerID: producer.id,
                    producerEpoch: producer.epoch,
                    topics: [
                        .init(
                            name: "events", topicID: node.eventsID,
                            partitions: [.init(committedMetadata: nil)])
                    ])
            },
            LiveRequest { node, _ in
                let producer = try Producer(node)
                return WriteTxnMarkersRequest(markers: [
                    .init(
                        producerID: producer.id, producerEpoch: producer.epoch,
                        topics: [.init(name: "events", partitionIndexes: [0])])
                ])
            },
        ]
    }

    // MARK: The controller

    private static var administration: [LiveRequest] {
        [
            LiveRequest { node, _ in
                CreateTopicsRequest(topics: [
                    .init(name: node.newName(), numPartitions: 1, replicationFactor: 1)
                ])
            },
            LiveRequest { node, _ in
                let name = node.newName()
                try node.create(name)
                return CreatePartitionsRequest(
                    topics: [.init(name: name, count: 2, assignments: nil)], timeoutMilliseconds: 1_000)
            },
            LiveRequest { _, _ in
                DescribeTopicPartitionsRequest(cursor: .init(topicName: "events", partitionIndex: 0))
            },
            LiveRequest { _, _ in
                AlterClientQuotasRequest(entries: [
                    .init(
                        entity: [.init(entityType: "user", entityName: "bob")],
                        ops: [.init(key: "producer_byte_rate", value: 1e9)])
                ])
            },
            LiveRequest { node, _ in
                AlterUserScramCredentialsRequest(upsertions: [
                    .init(
                        name: node.newName(), mechanism: 1, iterations: 4096, salt: [1],
                        saltedPassword: Array(repeating: 1, count: 32))
                ])
            },
            LiveRequest(isAccepted: false) { node, _ in
                let told = try node.succeed(GetTelemetrySubscriptionsRequest())
                return PushTelemetryRequest(
                    clientInstanceID: told.clientInstanceID, subscriptionID: told.subscriptionID)
            },
            // Without a host, so that no changed port is dialled.
            LiveRequest(from: 3, isAccepted: false) { node, _ in node.registration(of: 3, host: "", port: 1)
            },
            LiveRequest { node, _ in
                BrokerHeartbeatRequest(
                    brokerID: 2, brokerEpoch: node.peerEpoch, currentMetadataOffset: Offset(1_000))
            },
            LiveRequest { node, _ in AllocateProducerIDsRequest(brokerID: 2, brokerEpoch: node.peerEpoch) },
            LiveRequest { node, _ in
                RegisterLossesRequest(
                    brokerID: 2, brokerEpoch: node.peerEpoch,
                    changes: [.init(isOpen: true, nodeID: 2, topic: "events", topicID: node.eventsID)])
            },
            LiveRequest(isAccepted: false) { node, _ in
                CommitRemoteLogRequest(brokerID: 2, brokerEpoch: node.peerEpoch, topicID: node.eventsID)
            },
            LiveRequest { node, _ in
                let epoch = node.test.node.status()?.controller?.brokers[1]?.epoch ?? 0
                return ReportLoadRequest(
                    brokerID: 1, brokerEpoch: epoch, isComplete: true, laneCount: 2, directories: [.init()],
                    topics: [.init(topicID: node.eventsID, partitions: [.init()])])
            },
            LiveRequest(isAccepted: false) { node, version in
                let epoch = node.test.node.status()?.controller?.brokers[1]?.epoch ?? 0
                var partition = AlterPartitionRequest.PartitionData(leaderEpoch: LeaderEpoch(0))
                if version < 3 { partition.newInSyncReplicas = [1] }
                if version >= 3 { partition.newInSyncReplicasWithEpochs = [.init(brokerID: 1)] }
                let id = try node.create(node.newName())
                return AlterPartitionRequest(
                    brokerID: 1, brokerEpoch: epoch, topics: [.init(topicID: id, partitions: [partition])])
            },
        ] + [CoordinateOperation.beginSession, .acquireLease, .putKey, .readKey, .readKeys].map(coordinate)
    }

    private static func coordinate(_ operation: CoordinateOperation) -> LiveRequest {
        LiveRequest("\(operation)") { node, _ in
            var request = CoordinateRequest(
                operation: CoordinateOperation.beginSession.rawValue, name: node.newName(), value: "value",
                sessionTimeoutMilliseconds: 10_000)
            if operation == .acquireLease {
                request.sessionID = try node.succeed(request).sessions[0].sessionID
            } else if operation == .readKey {
                request.operation = CoordinateOperation.putKey.rawValue
                try node.succeed(request)
            }
            request.operation = operation.rawValue
            return request
        }
    }

    private static var quorum: [LiveRequest] {
        [
            LiveRequest { node, _ in
                let epoch = try node.quorumEpoch()
                return VoteRequest(topics: [
                    .init(
                        topicName: metadataLog,
                        partitions: [.init(replicaEpoch: epoch + 1, replicaID: 9, lastOffsetEpoch: epoch)])
                ])
            },
            LiveRequest { node, _ in
                let epoch = LeaderEpoch(try node.quorumEpoch() + 1)
                return BeginQuorumEpochRequest(topics: [
                    .init(topicName: metadataLog, partitions: [.init(leaderID: 9, leaderEpoch: epoch)])
                ])
            },
            LiveRequest { node, _ in
                let epoch = LeaderEpoch(try node.quorumEpoch() + 1)
                return EndQuorumEpochRequest(topics: [
                    .init(topicName: metadataLog, partitions: [.init(leaderID: 9, leaderEpoch: epoch)])
                ])
            },
            LiveRequest("of the metadata log", from: 15) { node, version in
                var request = fetch(metadataLog, TopicID(UniqueID(high: 0, low: 1)), replica: 9, version)
                request.topics[0].partitions[0].currentLeaderEpoch = LeaderEpoch(try node.quorumEpoch())
                request.topics[0].partitions[0].lastFetchedEpoch = LeaderEpoch(0)
                return request
            },
            LiveRequest(isAccepted: false) { node, _ in
                let epoch = LeaderEpoch(try node.quorumEpoch())
                return FetchSnapshotRequest(
                    replicaID: 9,
                    topics: [.init(name: metadataLog, partitions: [.init(currentLeaderEpoch: epoch)])])
            },
        ]
    }

    private static var tokens: [LiveRequest] {
        [
            LiveRequest { _, _ in CreateDelegationTokenRequest() },
            LiveRequest { node, _ in
                RenewDelegationTokenRequest(hmac: try node.succeed(CreateDelegationTokenRequest()).hmac)
            },
            LiveRequest { node, _ in
                ExpireDelegationTokenRequest(hmac: try node.succeed(CreateDelegationTokenRequest()).hmac)
            },
        ]
    }
}
