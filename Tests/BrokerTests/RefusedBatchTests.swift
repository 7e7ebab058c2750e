import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore
@testable import Replication

@Suite("The batch after one that has failed")
struct RefusedBatchTests {
    private let fixture: LaneFixture
    private let port: UInt16
    private let client: BrokerClient
    private static let topicID = TopicID(UniqueID(high: 7, low: 7))

    enum Trouble: CaseIterable {
        case otherLeader, fewReplicas

        var error: ErrorCode { self == .otherLeader ? .notLeaderOrFollower : .notEnoughReplicas }
    }

    init() throws {
        fixture = try LaneFixture()
        port = try fixture.listen()
        client = try BrokerClient(port: port)
        assign(nil, epoch: 0)
    }

    private func assign(_ trouble: Trouble?, epoch: Int32) {
        var settings = LogConfiguration()
        settings.maximumBatchByteCount = 1000
        fixture.core.replicas.apply(
            PartitionAssignment(
                partition: TopicPartition(topic: "events", partition: 0),
                topicID: Self.topicID, leader: trouble == .otherLeader ? -1 : 1,
                leaderEpoch: LeaderEpoch(epoch), partitionEpoch: epoch, replicas: [1, 2], inSyncReplicas: [1],
                minimumInSyncReplicas: trouble == .fewReplicas ? 2 : 1, settings: settings),
            nodeID: 1)
        fixture.settle()
    }

    /// Sends a batch of two records for each sequence number.
    private func produce(
        _ sequences: Int32..., version: Int16 = 9, valueByteCount: Int = 5, on other: BrokerClient? = nil
    ) throws
        -> [ErrorCode?]
    {
        let client = other ?? client
        return try sequences.map { sequence in
            let batch = TestBatches.batch(
                count: 2, value: Array(repeating: 7, count: valueByteCount), producerID: 5, producerEpoch: 0,
                sequence: sequence)
            let expected = fixture.core.lane.counters.responses.value + 1
            var request = BrokerClient.produce("events", [(0, batch)], acks: -1)
            if version >= 13 {
                (request.topicData[0].name, request.topicData[0].topicID) = ("", Self.topicID)
            }
            try client.send(request, version: version)
            for _ in 0..<200_000 where fixture.core.lane.counters.responses.value < expected {
                fixture.settle()
            }
            let response = try client.receive(ProduceRequest.self, version: version)
            return response.responses.first?.partitionResponses.first?.errorCode
        }
    }

    @Test("gets the same error, also if the cause is gone", arguments: Trouble.allCases, [0, 2] as [Int32])
    func sameError(_ trouble: Trouble, first: Int32) throws {
        // Otherwise the log does not know the producer, and would accept any sequence number.
        if first > 0 { #expect(try produce(0) == [ErrorCode.none]) }
        assign(trouble, epoch: 1)
        #expect(try produce(first) == [trouble.error])
        assign(nil, epoch: 2)
        #expect(try produce(first + 2, first + 4) == [trouble.error, trouble.error])
        #expect(try produce(first, first + 2, first + 4).allSatisfy { $0 == ErrorCode.none })
    }

    @Test("gets the same error after a topic ID that was not known yet")
    func unknownTopicID() throws {
        #expect(try produce(0, version: 13) == [.unknownTopicID])
        var image = MetadataImage()
        try image.apply(.topic(TopicRecord(name: "events", topicID: Self.topicID)))
        fixture.core.begin(image)
        #expect(try produce(2, 4, version: 13) == [.unknownTopicID, .unknownTopicID])
        #expect(try produce(0, 2, 4, 6, version: 13).allSatisfy { $0 == ErrorCode.none })
    }

    @Test("is not remembered for a name that no topic can have")
    func longName() throws {
        let refused = RefusedBatches(fixture.core.lane)
        let batch = try #require(
            BatchSequences(TestBatches.batch(producerID: 5, producerEpoch: 0, sequence: 0)))
        refused.note(
            batch, of: TopicPartition(topic: String(repeating: "x", count: 250), partition: 0),
            .unknownTopicOrPartition)
        #expect(refused.isEmpty)
    }

    @Test("hears of the gap with its second attempt, if the failed one is not sent again")
    func realGap() throws {
        #expect(try produce(0, 4) == [ErrorCode.none, .outOfOrderSequenceNumber])
        assign(.otherLeader, epoch: 1)
        #expect(try produce(2) == [.notLeaderOrFollower])
        assign(nil, epoch: 2)
        #expect(try produce(4, 4) == [.notLeaderOrFollower, .outOfOrderSequenceNumber])
    }

    @Test(
        "waits for a new producer's first batch, which has failed elsewhere", arguments: [0, Int32.max - 2])
    func failedElsewhere(first: Int32) throws {
        let (second, third) = ((first &+ 2) & .max, (first &+ 4) & .max)
        #expect(try produce(second, third) == [.notEnoughReplicas, .notEnoughReplicas])
        if first != 0 { #expect(try produce(first, second) == [.notEnoughReplicas, .notEnoughReplicas]) }
        #expect(try produce(first, second, third).allSatisfy { $0 == ErrorCode.none })
    }

    @Test("is not appended by a late request on another connection")
    func lateRequest() throws {
        #expect(try produce(2) == [.notEnoughReplicas])
        for unrelated in stride(from: Int32(100), to: 200, by: 5) {
            #expect(try produce(2, on: BrokerClient(port: port)) == [.notEnoughReplicas])
            // Another request releases the closed connection, so that the next one may get its memory.
            #expect(try produce(unrelated) == [.notEnoughReplicas])
        }
        #expect(try produce(0, 2).allSatisfy { $0 == ErrorCode.none })
    }

    @Test("waits for the parts of a new producer's first batch, which was too large")
    func tooLarge() throws {
        fixture.clock.advance(milliseconds: RefusedBatches.newLeaderMilliseconds)
        for _ in 0..<2 {
            #expect(try produce(0, valueByteCount: 600) == [.messageTooLarge])
            #expect(try produce(2) == [.notEnoughReplicas])
        }
        #expect(try produce(0, 2).allSatisfy { $0 == ErrorCode.none })
    }

    @Test("is appended at its second attempt, if a new leader does not know the producer")
    func forgottenProducer() throws {
        #expect(try produce(40, 42) == [.notEnoughReplicas, .notEnoughReplicas])
        #expect(try produce(40, 42).allSatisfy { $0 == ErrorCode.none })
    }

    @Test(
        "is not refused if nothing has failed, and a leader that is not new has forgotten the producer"
    )
    func idleProducer() throws {
        fixture.clock.advance(milliseconds: RefusedBatches.newLeaderMilliseconds)
        #expect(try produce(40, 42).allSatisfy { $0 == ErrorCode.none })
    }

    @Test("is appended if the failed one is in the log")
    func noGap() throws {
        #expect(try produce(0) == [ErrorCode.none])
        assign(.otherLeader, epoch: 1)
        #expect(try produce(0) == [.notLeaderOrFollower])
        assign(nil, epoch: 2)
        #expect(try produce(2) == [ErrorCode.none])
    }
}
