import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

/// A member of the share group `queue` on partition 0 of `events`, with a connection of its own.
final class ShareClient {
    typealias Batch = (first: Int64, last: Int64, types: [Int8])

    let context: OperationContext
    let topicID: TopicID
    private let member: String
    var epoch: Int32 = 0

    var client: BrokerClient { context.client }

    /// Waits for the coordinators, because the broker's own retries would need the clock to move.
    init(_ node: TestNode, _ member: String = "a") throws {
        self.member = member
        context = try OperationContext(node)
        topicID = try context.client.metadata(["events"]).topics[0].topicID
        for type: Int8 in [0, 2] {
            _ = try client.ask(FindCoordinatorRequest(keyType: type, coordinatorKeys: ["queue"]), version: 6)
        }
        _ = try stored()
        _ = try described()
    }

    func stored() throws -> ReadShareGroupStateSummaryResponse.PartitionResult {
        let request = ReadShareGroupStateSummaryRequest(
            groupID: "queue", topics: [.init(topicID: topicID, partitions: [.init()])])
        return try context.settled({ $0.errorCode }) {
            try client.ask(request, version: 1).results[0].partitions[0]
        }
    }

    func described() throws -> ShareGroupDescribeResponse.DescribedGroup {
        try context.settled({ $0.errorCode }) {
            try client.ask(ShareGroupDescribeRequest(groupIDs: ["queue"]), version: 1).groups[0]
        }
    }

    func configure(_ settings: [String: String], type: Int8 = 32, _ name: String = "queue") throws {
        try succeed(
            IncrementalAlterConfigsRequest(resources: [
                .init(
                    resourceType: type, resourceName: name,
                    configs: settings.map { .init(name: $0, value: $1) })
            ]))
    }

    /// Throws if the response has any error.
    func succeed<Request: RequestMessage>(_ request: Request) throws where Request.Response: CodedResponse {
        for code in try client.ask(request, version: Request.versions.upperBound).errorCodes {
            try acknowledged(code)
        }
    }

    func beat(_ epoch: Int32) throws {
        try succeed(
            ShareGroupHeartbeatRequest(
                groupID: "queue", memberID: member, memberEpoch: epoch, subscribedTopicNames: ["events"]))
    }

    func reset(to offset: Int64) throws {
        try succeed(
            AlterShareGroupOffsetsRequest(
                groupID: "queue",
                topics: [.init(topicName: "events", partitions: [.init(startOffset: Offset(offset))])]))
    }

    func figures() throws -> QueueFigures {
        let request = DescribeShareGroupOffsetsRequest(groups: [
            .init(groupID: "queue", topics: [.init(topicName: "events", partitions: [0])])
        ])
        let position = try client.ask(request, version: 1).groups[0].topics[0].partitions[0]
        return try #require(QueueFigures(position.unknownTaggedFields))
    }

    /// The next fetch of the session.
    func request(_ count: Int32 = 500, _ batches: [Batch] = []) -> ShareFetchRequest {
        defer { epoch += 1 }
        let part = ShareFetchRequest.FetchPartition(
            acknowledgementBatches: batches.map {
                .init(firstOffset: Offset($0.first), lastOffset: Offset($0.last), acknowledgeTypes: $0.types)
            })
        return ShareFetchRequest(
            groupID: "queue", memberID: member, shareSessionEpoch: epoch, maxRecords: count,
            shareAcquireMode: 1,
            topics: [.init(topicID: topicID, partitions: [part])])
    }

    /// The acquired offsets of the next response, which must have their batches.
    func acquired() throws -> [Int64] {
        let (response, frame) = try client.receiveFrame(ShareFetchRequest.self, version: 2)
        for code in response.errorCodes { try acknowledged(code) }
        let part = response.responses[0].partitions[0]
        let found = part.acquiredRecords.flatMap { $0.firstOffset.rawValue...$0.lastOffset.rawValue }
        #expect(Set(try offsets(Array(frame[part.records.range ?? 0..<0]))).isSuperset(of: found))
        return found
    }

    /// - Parameter waits: until there are records, since the clock stands still.
    func fetch(_ count: Int32 = 500, waits: Bool = true) throws -> [Int64] {
        var request = request(count)
        request.maxWaitMilliseconds = waits ? 60_000 : 0
        try client.send(request, version: 2)
        return try acquired()
    }

    /// - Returns: the first error, or none.
    func acknowledge(_ batches: [Batch], renews: Bool = false) throws -> ErrorCode {
        let part = ShareAcknowledgeRequest.AcknowledgePartition(
            acknowledgementBatches: batches.map {
                .init(firstOffset: Offset($0.first), lastOffset: Offset($0.last), acknowledgeTypes: $0.types)
            })
        let request = ShareAcknowledgeRequest(
            groupID: "queue", memberID: member, shareSessionEpoch: epoch, isRenewAck: renews,
            topics: [.init(topicID: topicID, partitions: [part])])
        epoch += 1
        return try client.ask(request, version: 2).errorCodes.first { $0 != .none } ?? .none
    }
}

extension AcknowledgedOperation {
    /// An operation on a queue of three records that begins at offset 1.
    private static func queue(
        _ api: APIKey, startOffset: Int64 = 1, members: Int = 0, leaderEpoch: Int32? = nil,
        _ perform: @escaping @Sendable (ShareClient) throws -> Void
    ) -> AcknowledgedOperation {
        AcknowledgedOperation(api) { context in
            try context.client.produce("events", TestBatches.batch(count: 3))
            try ShareClient(context.node).reset(to: 1)
        } perform: { context in
            try perform(ShareClient(context.node))
            return { context in
                let queue = try ShareClient(context.node)
                let stored = try queue.stored()
                #expect(stored.startOffset == Offset(startOffset))
                #expect(leaderEpoch == nil || leaderEpoch == stored.leaderEpoch.rawValue)
                #expect(try queue.described().members.count == members)
            }
        }
    }

    static let queues: [AcknowledgedOperation] = [
        queue(.shareGroupHeartbeat, members: 1) { try $0.beat(0) },
        queue(.shareAcknowledge, startOffset: 3) {
            _ = try $0.fetch()
            try acknowledged($0.acknowledge([(1, 2, [1])]))
        },
        queue(.shareFetch, startOffset: 3) {
            _ = try $0.fetch()
            try $0.succeed($0.request(1, [(1, 2, [1])]))
        },
        queue(.alterShareGroupOffsets, startOffset: 2) { try $0.reset(to: 2) },
        queue(.deleteShareGroupOffsets, startOffset: -1) {
            try $0.succeed(
                DeleteShareGroupOffsetsRequest(groupID: "queue", topics: [.init(topicName: "events")]))
        },
        queue(.initializeShareGroupState, startOffset: 0) {
            try $0.succeed(
                InitializeShareGroupStateRequest(
                    groupID: "queue", topics: [.init(topicID: $0.topicID, partitions: [.init(stateEpoch: 5)])]
                ))
        },
        queue(.readShareGroupState, leaderEpoch: 7) {
            try $0.succeed(
                ReadShareGroupStateRequest(
                    groupID: "queue",
                    topics: [.init(topicID: $0.topicID, partitions: [.init(leaderEpoch: LeaderEpoch(7))])]))
        },
        queue(.writeShareGroupState, startOffset: 2) {
            let part = WriteShareGroupStateRequest.PartitionData(stateEpoch: 1, startOffset: Offset(2))
            try $0.succeed(
                WriteShareGroupStateRequest(
                    groupID: "queue", topics: [.init(topicID: $0.topicID, partitions: [part])]))
        },
        queue(.deleteShareGroupState, startOffset: -1) {
            try $0.succeed(
                DeleteShareGroupStateRequest(
                    groupID: "queue", topics: [.init(topicID: $0.topicID, partitions: [.init()])]))
        },
    ]
}

extension SampleRequests {
    /// About topics that do not exist: the first use of a real one waits for a clock that stands still.
    func queues(_ visitor: some RequestVisitor) throws {
        try visitAll(visitor) { _ in
            ShareGroupHeartbeatRequest(groupID: "q", memberID: "m", subscribedTopicNames: ["nowhere"])
        }
        try visitAll(visitor) { _ in ShareGroupDescribeRequest(groupIDs: ["q"]) }
        try visitAll(visitor) { _ in
            ShareFetchRequest(groupID: "q", memberID: "m", topics: [.init(partitions: [.init()])])
        }
        try visitAll(visitor) { _ in
            ShareAcknowledgeRequest(groupID: "q", memberID: "m", shareSessionEpoch: 1)
        }
        try visitAll(visitor) { _ in
            DescribeShareGroupOffsetsRequest(groups: [.init(groupID: "q", topics: nil)])
        }
        try visitAll(visitor) { _ in AlterShareGroupOffsetsRequest(groupID: "r") }
        try visitAll(visitor) { _ in DeleteShareGroupOffsetsRequest(groupID: "r") }
        try visitAll(visitor) { _ in InitializeShareGroupStateRequest(topics: [.init(partitions: [.init()])])
        }
        try visitAll(visitor) { _ in ReadShareGroupStateRequest(topics: [.init(partitions: [.init()])]) }
        try visitAll(visitor) { _ in WriteShareGroupStateRequest(topics: [.init(partitions: [.init()])]) }
        try visitAll(visitor) { _ in DeleteShareGroupStateRequest(topics: [.init(partitions: [.init()])]) }
        try visitAll(visitor) { _ in ReadShareGroupStateSummaryRequest(topics: [.init(partitions: [.init()])])
        }
    }
}
