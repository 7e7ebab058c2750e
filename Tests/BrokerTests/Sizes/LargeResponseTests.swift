import Base
import ClusterMetadata
import KafkaProtocol
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

/// Building a large response must cost its lane less than reading it costs the client.
@Suite struct LargeResponseTests {
    private func ask<Body: RequestMessage>(_ request: Body, version: Int16, _ node: TestNode) throws
        -> Body.Response
    {
        let client = try node.client()
        try client.metadata([])
        var response: Body.Response?
        var clientWork = 0
        let laneWork = try node.countLaneWork {
            clientWork = try countWork { response = try client.ask(request, version: version) }
        }
        #expect(laneWork < clientWork)
        return try #require(response)
    }

    @Test("the settings of many topics")
    func settings() throws {
        let node = try TestNode()
        node.node.lanes.performAndWait {
            $0.applyMetadataChange(.records(ManyTopics.records(0..<30), upTo: $0.core.metadataOffset))
        }
        let request = DescribeConfigsRequest(
            resources: (0...30).map { .init(resourceType: 2, resourceName: ManyTopics.name($0)) })
        let results = try ask(request, version: 4, node).results
        #expect(results.map(\.configs.isEmpty) == (0...30).map { $0 == 30 })
        #expect(results.last?.errorCode == .unknownTopicOrPartition)
    }

    @Test("the metadata of many topics")
    func metadata() throws {
        let node = try TestNode()
        let records = ManyTopics.records(0..<600, partitionCount: 10)
        node.node.lanes.performAndWait {
            $0.applyMetadataChange(.records(records, upTo: $0.core.metadataOffset))
        }
        let client = try node.client()
        var topics: [MetadataResponse.MetadataResponseTopic] = []
        let work = try node.countLaneWork {
            topics = try client.ask(MetadataRequest(topics: nil), version: 12).topics
        }
        #expect(work < 600)
        #expect(topics.map(\.name) == (0..<600).map(ManyTopics.name).sorted())
        let isKept = node.node.lanes.gatherAndWait {
            $0.siblings.topicListings.listing($0.topicsEdition, version: 12) != nil
        }
        #expect(isKept?.first == true)
        // A second request on one connection would wait for the clock, which stands still.
        let other = try node.client()
        let laterWork = try node.countLaneWork {
            topics = try other.ask(MetadataRequest(topics: nil), version: 12).topics
        }
        #expect(laterWork < 600 && topics.count == 600)
    }

    @Test("many transactions")
    func transactions() throws {
        let node = try TestNode(
            [("transaction.state.log.num.partitions", "1")], directories: ["/data"],
            disk: SimulatedDisk(clock: SimulatedClock()))
        let client = try node.client()
        _ = try client.ask(FindCoordinatorRequest(keyType: 1, coordinatorKeys: ["any"]), version: 4)
        let ids = (1_000..<1_600).map { "sink-of-the-orders-\($0)" }
        for id in ids {
            let request = InitProducerIDRequest(transactionalID: id, transactionTimeoutMilliseconds: 1_000)
            while try client.ask(request, version: 4).errorCode.isRetriable {}
        }
        var request = ListTransactionsRequest()
        #expect(try ask(request, version: 2, node).transactionStates.map(\.transactionalID).sorted() == ids)
        var limited = request
        limited.unknownTaggedFields = [IdleLimitField.make(7)]
        #expect(try client.ask(limited, version: 2).transactionStates.count == 7)
        request.transactionalIDPattern = ".*-10.."
        #expect(try client.ask(request, version: 2).transactionStates.count == 100)
        request.transactionalIDPattern = "("
        #expect(try client.ask(request, version: 2).errorCode == .invalidRegularExpression)
    }
}
