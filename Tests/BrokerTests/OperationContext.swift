import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

enum OperationFailure: Error {
    /// Nil: the response does not say anything of what was asked.
    case refused(ErrorCode?)
    case neverTrue
}

/// Throws unless the response acknowledges the operation. Not an issue of the test: the power may have gone.
func acknowledged(_ code: ErrorCode?) throws {
    if code != ErrorCode.none { throw OperationFailure.refused(code) }
}

/// A client of a node, with the requests that the operations have in common.
final class OperationContext {
    let node: TestNode
    let client: BrokerClient

    init(_ node: TestNode) throws {
        self.node = node
        client = try node.client()
    }

    /// Repeats a request while its coordinator starts or a transaction ends.
    func settled<Answer>(_ code: (Answer) -> ErrorCode?, _ ask: () throws -> Answer) throws -> Answer {
        let passing: [ErrorCode] = [
            .notCoordinator, .coordinatorLoadInProgress, .coordinatorNotAvailable, .concurrentTransactions,
            .notLeaderOrFollower,
        ]
        while true {
            let answer = try ask()
            guard let code = code(answer), passing.contains(code) else { return answer }
            node.advance(milliseconds: 1)
        }
    }

    /// Lets time pass until something is so.
    func waitUntil(_ condition: () throws -> Bool) throws {
        for (round, _) in Attempts().enumerated() {
            if try condition() { return }
            // After 20 s the node's clock stands still, so that no time-out passes while its threads work.
            node.advance(milliseconds: round < 2_000 ? 10 : 0)
        }
        throw OperationFailure.neverTrue
    }

    func offset(_ timestamp: Int64, isCommitted: Bool = false) throws -> Int64 {
        let request = ListOffsetsRequest(
            replicaID: -1, isolationLevel: isCommitted ? 1 : 0,
            topics: [.init(name: "events", partitions: [.init(timestamp: timestamp)])])
        let answer = try settled({ $0.errorCode }) {
            try #require(client.ask(request, version: 7).topics.first?.partitions.first)
        }
        try acknowledged(answer.errorCode)
        return answer.offset.rawValue
    }

    func config(_ name: String) throws -> String? {
        let answer = try client.ask(
            DescribeConfigsRequest(resources: [
                .init(resourceType: 2, resourceName: "events", configurationKeys: [name])
            ]), version: 4)
        return answer.results.first?.configs.first?.value
    }

    // MARK: Groups

    func commitOffset(_ offset: Int64) throws {
        _ = try client.ask(FindCoordinatorRequest(coordinatorKeys: ["group"]), version: 4)
        let request = OffsetCommitRequest(
            groupID: "group",
            topics: [.init(name: "events", partitions: [.init(committedOffset: Offset(offset))])])
        let answer = try settled({ $0.errorCode }) {
            try #require(client.ask(request, version: 8).topics.first?.partitions.first)
        }
        try acknowledged(answer.errorCode)
    }

    /// -1: none.
    func committedOffset() throws -> Int64 {
        _ = try client.ask(FindCoordinatorRequest(coordinatorKeys: ["group"]), version: 4)
        let request = OffsetFetchRequest(
            groups: [.init(groupID: "group", topics: [.init(name: "events", partitionIndexes: [0])])])
        let answer = try settled({ $0.errorCode }) {
            try #require(client.ask(request, version: 8).groups.first)
        }
        try acknowledged(answer.errorCode)
        return try #require(answer.topics.first?.partitions.first).committedOffset.rawValue
    }

    func described() throws -> DescribeGroupsResponse.DescribedGroup {
        _ = try client.ask(FindCoordinatorRequest(coordinatorKeys: ["group"]), version: 4)
        return try settled({ $0.errorCode }) {
            try #require(client.ask(DescribeGroupsRequest(groups: ["group"]), version: 5).groups.first)
        }
    }

    // MARK: Transactions

    func beginProducer() throws -> InitProducerIDResponse {
        _ = try client.ask(FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["t"]), version: 4)
        let answer = try settled({ $0.errorCode }) {
            try client.ask(
                InitProducerIDRequest(transactionalID: "t", transactionTimeoutMilliseconds: 60_000),
                version: 4)
        }
        try acknowledged(answer.errorCode)
        return answer
    }

    func addPartition(_ producer: InitProducerIDResponse) throws {
        let request = AddPartitionsToTxnRequest(
            v3AndBelowTransactionalID: "t", v3AndBelowProducerID: producer.producerID,
            v3AndBelowProducerEpoch: producer.producerEpoch,
            v3AndBelowTopics: [.init(name: "events", partitions: [0])])
        let code = try settled({ $0 }) {
            try client.ask(request, version: 3).resultsByTopicV3AndBelow.first?.resultsByPartition.first?
                .partitionErrorCode
        }
        try acknowledged(code)
    }

    func write(_ producer: InitProducerIDResponse) throws {
        var request = BrokerClient.produce(
            "events",
            [
                (
                    0,
                    TestBatches.batch(
                        producerID: producer.producerID.rawValue,
                        producerEpoch: producer.producerEpoch.rawValue, sequence: 0, isTransactional: true)
                )
            ])
        request.transactionalID = "t"
        let answer = try client.ask(request, version: 11)
        try acknowledged(answer.responses.first?.partitionResponses.first?.errorCode)
    }

    func endTransaction(_ producer: InitProducerIDResponse) throws {
        let request = EndTxnRequest(
            transactionalID: "t", producerID: producer.producerID, producerEpoch: producer.producerEpoch,
            committed: true)
        let answer = try settled({ $0.errorCode }) { try client.ask(request, version: 3) }
        try acknowledged(answer.errorCode)
    }

    func transactionState() throws -> DescribeTransactionsResponse.TransactionState {
        _ = try client.ask(FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["t"]), version: 4)
        return try settled({ $0.errorCode }) {
            try #require(
                client.ask(DescribeTransactionsRequest(transactionalIDs: ["t"]), version: 0)
                    .transactionStates.first)
        }
    }
}
