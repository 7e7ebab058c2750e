import Base
import ClusterMetadata
import KafkaProtocol
import RaftConsensus
import RecordFormat
import Testing

@testable import RaftController

/// Raft's messages with random contents.
private struct MessageSource {
    var generator: SeededGenerator

    mutating func number(below limit: UInt64) -> Int64 { Int64(generator.next() % limit) }
    mutating func epoch() -> RaftEpoch { RaftEpoch(Int32(number(below: 1 << 20))) }
    mutating func place() -> OffsetAndEpoch {
        OffsetAndEpoch(offset: RaftOffset(number(below: 1 << 40)), epoch: epoch())
    }
    mutating func flag() -> Bool { generator.next() % 2 == 0 }
    mutating func key(_ id: Int32) -> ReplicaKey {
        ReplicaKey(
            id: id,
            directoryID: flag() ? RaftDirectoryID(high: generator.next(), low: generator.next()) : nil)
    }
    mutating func header() -> AnswerHeader {
        let errors: [RaftError?] = [
            nil, .fencedLeaderEpoch, .unknownLeaderEpoch, .notLeaderOrFollower, .invalidVoterKey,
            .snapshotNotFound, .positionOutOfRange,
        ]
        return AnswerHeader(
            error: errors[Int(number(below: 7))], epoch: epoch(),
            leaderID: flag() ? Int32(number(below: 9)) : nil)
    }

    mutating func request(_ kind: Int, _ sender: Int32, _ receiver: Int32) -> RaftMessage.Body {
        switch kind {
        case 0:
            .vote(
                VoteRequest(
                    epoch: epoch(), candidate: key(sender), voter: key(receiver), logEnd: place(),
                    isPreVote: flag()))
        case 1: .beginQuorumEpoch(.init(epoch: epoch(), leaderID: sender, voter: key(receiver)))
        case 2:
            .endQuorumEpoch(
                .init(epoch: epoch(), leaderID: sender, preferredSuccessors: [key(3), key(7), key(4)]))
        case 3:
            .fetch(
                .init(
                    epoch: epoch(), replica: key(sender), logEnd: place(),
                    highWatermark: RaftOffset(number(below: 1 << 40)),
                    maximumWait: .milliseconds(number(below: 1000))))
        default:
            .fetchSnapshot(
                .init(
                    epoch: epoch(), replica: key(sender), snapshot: place(), position: number(below: 1 << 33))
            )
        }
    }

    mutating func answer(to request: RaftMessage.Body) throws -> RaftMessage.Body {
        switch request {
        case .vote(let request):
            let header = header()
            return .voteAnswer(
                VoteAnswer(
                    header: header, isGranted: header.error == nil && flag(), isPreVote: request.isPreVote))
        case .beginQuorumEpoch: return .beginQuorumEpochAnswer(header())
        case .endQuorumEpoch: return .endQuorumEpochAnswer(header())
        case .fetch:
            var answer = FetchAnswer(header: header(), highWatermark: RaftOffset(number(below: 1 << 40)))
            switch number(below: 4) {
            case 0: answer.divergingEpoch = place()
            case 1: answer.snapshot = place()
            case 2: answer.records = .batches(try batches())
            default: break
            }
            return .fetchAnswer(answer)
        case .fetchSnapshot(let request):
            var answer = FetchSnapshotAnswer(header: header(), snapshot: request.snapshot)
            if flag() { answer.chunk = .bytes([1, 2, 3], position: request.position, size: 1 << 34) }
            return .fetchSnapshotAnswer(answer)
        default: throw FixtureError.noAnswer
        }
    }

    /// Records, and voters among them.
    private mutating func batches() throws -> [RaftBatch] {
        let epoch = epoch()
        var next = Offset(number(below: 1000))
        let voter = KRaftVoter(
            id: 4, directoryID: DirectoryID(UniqueID(high: 7, low: 8)),
            endpoints: [.init(name: "CONTROLLER", host: "a", port: 9093)], supportedVersions: 0...1)
        var all: [RaftBatch] = []
        for number in 0..<(1 + number(below: 3)) {
            let isVoters = flag()
            let bytes =
                isVoters
                ? MetadataBatch.encode(
                    control: [.kraftVoters([voter])], timestamp: Timestamp(5), baseOffset: next,
                    leaderEpoch: LeaderEpoch(raft: epoch))
                : try MetadataBatch.encode(
                    [
                        .topic(TopicRecord(name: "t\(number)", topicID: TopicID(UniqueID(high: 9, low: 9)))),
                        .removeTopic(RemoveTopicRecord(topicID: TopicID(UniqueID(high: 9, low: 9)))),
                    ], version: .standard, timestamp: Timestamp(5), baseOffset: next,
                    leaderEpoch: LeaderEpoch(raft: epoch))
            all.append(
                RaftBatch(
                    baseOffset: RaftOffset(next), recordCount: isVoters ? 1 : 2, epoch: epoch,
                    voters: isVoters ? Quorum([voter]) : nil, payload: .records(bytes)))
            next = next + (isVoters ? 1 : 2)
        }
        return all
    }
}

@Suite("Raft on the wire")
struct QuorumWireTests {
    private let sender = QuorumWire(clusterID: "here", nodeID: 2)
    private let receiver = QuorumWire(clusterID: "here", nodeID: 5)

    /// A request as its bytes are read.
    private func carried(_ request: QuorumRequest) throws -> QuorumRequest {
        var writer = MessageWriter()
        try request.write(
            to: &writer, version: request.versions.upperBound, correlationID: 17, clientID: "node-2")
        let bytes = writer.frame
        let frame = try RequestFrame(parsing: bytes.span.bytes)
        #expect(frame.apiKey == request.apiKey && frame.header.correlationID == 17)
        return try #require(try QuorumRequest(frame, bytes.span.bytes))
    }

    private func carried(_ response: QuorumResponse, to request: QuorumRequest) throws -> QuorumResponse {
        var writer = MessageWriter()
        try response.write(to: &writer, version: request.versions.upperBound, correlationID: 17)
        let bytes = writer.frame
        let header = try ResponseHeader(
            parsing: bytes.span.bytes, apiKey: request.apiKey, version: request.versions.upperBound)
        return try QuorumResponse(
            to: request, version: request.versions.upperBound, decoding: bytes.span.bytes,
            from: header.bodyPosition)
    }

    @Test("a leader answers a fetch before the follower gives it up, however long the fetch time-out is")
    func heldFetch() {
        var times = QuorumTimes()
        times.fetch = 5_000
        let configuration = RaftConfiguration(times, bootstrapNodes: [])
        #expect(configuration.fetchMaximumWait < configuration.requestTimeout)
    }

    @Test("every message comes out as it went in")
    func roundTrips() throws {
        var source = MessageSource(generator: SeededGenerator(seed: 11))
        for round in 0..<2000 {
            let body = source.request(round % 5, 2, 5)
            let message = RaftMessage(
                sender: 2, receiver: 5, request: RequestNumber(rawValue: 40), body: body)
            let request = try #require(sender.request(message))
            #expect(sender.response(message) == nil)
            let arrived = try receiver.message(try carried(request), number: RequestNumber(rawValue: 99))
            #expect(arrived.sender == 2 && arrived.receiver == 5)
            #expect(arrived.request == RequestNumber(rawValue: 99))
            // The voter that is meant is this node, whatever its disk is thought to be.
            #expect(arrived.body == body, "\(round)")

            let answer = RaftMessage(
                sender: 5, receiver: 2, request: RequestNumber(rawValue: 99),
                body: try source.answer(to: body))
            let response = try #require(receiver.response(answer))
            #expect(receiver.request(answer) == nil)
            let back = try sender.message(try carried(response, to: request), to: message)
            #expect(back.sender == 5 && back.receiver == 2)
            #expect(back.request == RequestNumber(rawValue: 40))
            #expect(back.body == answer.body, "\(round)")
        }
    }

    private func messages() -> [RaftMessage] {
        var source = MessageSource(generator: SeededGenerator(seed: 3))
        return (0..<5).map {
            RaftMessage(
                sender: 2, receiver: 5, request: RequestNumber(rawValue: 1), body: source.request($0, 2, 5))
        }
    }

    @Test("nodes of another cluster are not heard, those that name none are")
    func otherCluster() throws {
        let stranger = QuorumWire(clusterID: "elsewhere", nodeID: 2)
        let nameless = QuorumWire(clusterID: nil, nodeID: 2)
        for message in messages() {
            let request = try carried(try #require(stranger.request(message)))
            #expect(throws: QuorumWireError.refused(.inconsistentClusterID)) {
                try receiver.message(request, number: RequestNumber(rawValue: 1))
            }
            let refusal = QuorumWire.refusal(of: request, .inconsistentClusterID)
            #expect(throws: QuorumWireError.answered(.inconsistentClusterID)) {
                try stranger.message(try carried(refusal, to: request), to: message)
            }
            let other = try carried(try #require(nameless.request(message)))
            _ = try receiver.message(other, number: RequestNumber(rawValue: 1))
        }
    }

    @Test("a request for another voter is refused")
    func otherVoter() throws {
        let third = QuorumWire(clusterID: "here", nodeID: 6)
        for message in messages().prefix(2) {
            let request = try #require(sender.request(message))
            #expect(throws: QuorumWireError.refused(.invalidVoterKey)) {
                try third.message(request, number: RequestNumber(rawValue: 1))
            }
        }
    }

    @Test("what is about no partition, another one or several is refused, and so are impossible numbers")
    func malformedRequests() throws {
        func refused(_ request: KafkaProtocol.VoteRequest, _ code: ErrorCode) {
            #expect(throws: QuorumWireError.refused(code)) {
                try receiver.message(.vote(request), number: RequestNumber(rawValue: 1))
            }
        }
        guard case .vote(let good)? = sender.request(messages()[0]) else { throw FixtureError.noAnswer }
        _ = try receiver.message(.vote(good), number: RequestNumber(rawValue: 1))
        var request = good
        request.topics = []
        refused(request, .unknownTopicOrPartition)
        request = good
        request.topics += good.topics
        refused(request, .unknownTopicOrPartition)
        request = good
        request.topics[0].topicName = "events"
        refused(request, .unknownTopicOrPartition)
        request = good
        request.topics[0].partitions[0].partitionIndex = 1
        refused(request, .unknownTopicOrPartition)
        request = good
        request.topics[0].partitions[0].replicaEpoch = -1
        refused(request, .invalidRequest)
        request = good
        request.topics[0].partitions[0].lastOffset = Offset(-1)
        refused(request, .invalidRequest)
        request = good
        request.topics[0].partitions[0].replicaID = 5
        refused(request, .invalidRequest)
        request = good
        request.topics[0].partitions[0].replicaID = -1
        refused(request, .invalidRequest)
    }

    @Test("an error of Kafka's, which names no snapshot, is about the one that was asked for")
    func missingSnapshot() throws {
        let message = messages()[4]
        var partition = FetchSnapshotResponse.PartitionSnapshot(index: 0)
        partition.errorCode = .snapshotNotFound
        let response = FetchSnapshotResponse(topics: [.init(name: MetadataLog.topic, partitions: [partition])]
        )
        guard case .fetchSnapshot(let asked) = message.body,
            case .fetchSnapshotAnswer(let answer) = try sender.message(.fetchSnapshot(response), to: message)
                .body
        else { throw FixtureError.noAnswer }
        #expect(answer.snapshot == asked.snapshot)
    }

    @Test("a last batch that Kafka has cut off is left out, wherever the cut is")
    func cutBatch() throws {
        let batch = try MetadataBatch.encode(
            [.featureLevel(FeatureLevelRecord(name: "f", featureLevel: 1))], version: .standard,
            timestamp: Timestamp(5))
        let bytes: [UInt8] = [7] + batch + batch
        for count in 0..<bytes.count {
            let found = WholeBatches.range(1..<(1 + count), in: bytes.span.bytes)
            let whole: Int = count - count % batch.count
            #expect(found.lowerBound == 1 && found.count == whole)
        }
    }

    @Test("records that were changed on the way are not taken")
    func damagedRecords() throws {
        let batch = try MetadataBatch.encode(
            [.topic(TopicRecord(name: "t", topicID: TopicID(UniqueID(high: 9, low: 9))))],
            version: .standard, timestamp: Timestamp(5))
        #expect(try QuorumWire.batches(batch).count == 1)
        #expect(try QuorumWire.batches(batch + batch).count == 2)
        for count in 1..<batch.count {
            #expect(throws: QuorumWireError.self) { try QuorumWire.batches(Array(batch.prefix(count))) }
        }
        var generator = SeededGenerator(seed: 5)
        for _ in 0..<500 {
            var changed = batch
            // Behind what the checksum does not cover: offset, length and leader epoch.
            let position = 16 + Int(generator.next() % UInt64(batch.count - 16))
            changed[position] ^= UInt8(1 << (generator.next() % 8))
            #expect(throws: QuorumWireError.self) { try QuorumWire.batches(changed) }
        }
    }
}
