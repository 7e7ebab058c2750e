import Base
import KafkaProtocol
import ProtocolSchema
import RecordFormat
import Testing

/// The generated messages are the model.
@Suite("Fetch requests and responses of a follower")
struct FollowerFetchTests {
    @Test("a request has the bytes of the generated one", arguments: FollowerFetchRequest.versions)
    func request(version: Int16) throws {
        let ids = [1, 2, 1].map { TopicID(UniqueID(high: 7, low: $0)) }
        var request = FollowerFetchRequest()
        (request.replicaID, request.replicaEpoch, request.requestNumber) = (2, 3, 1 << 63)
        (request.maxWaitMilliseconds, request.minBytes, request.maxBytes) = (4, 5, 6)
        (request.sessionID, request.sessionEpoch) = (7, 8)
        request.forgottenTopics = [.init(topicID: ids[1], partitions: [9])]
        var whole = FetchRequest(
            replicaState: .init(replicaID: 2, replicaEpoch: 3), maxWaitMilliseconds: 4, minBytes: 5,
            maxBytes: 6, sessionID: 7, sessionEpoch: 8, forgottenTopicsData: request.forgottenTopics)
        whole.unknownTaggedFields = [FetchNumberField.make(1 << 63)]
        #expect(try request.encoded(version: version) == whole.encoded(version: version))
        for (id, count) in zip(ids, [200, 1, 2] as [Int32]) {
            var topic = FetchRequest.FetchTopic(topicID: id)
            for index in 0..<count {
                var asked = FlatFetchRequest.Partition(index: index)
                (asked.leaderEpoch, asked.lastFetchedEpoch) = (LeaderEpoch(11), LeaderEpoch(10))
                (asked.fetchOffset, asked.logStartOffset, asked.maxBytes) = (Offset(14), Offset(12), 15)
                asked.syncedEndOffset = index == 1 ? nil : Offset(13)
                request.partitions.append(.init(topicID: id, asked: asked))
                var partition = FetchRequest.FetchPartition(
                    partition: index, currentLeaderEpoch: LeaderEpoch(11), fetchOffset: Offset(14),
                    lastFetchedEpoch: LeaderEpoch(10), logStartOffset: Offset(12), partitionMaxBytes: 15)
                if index != 1 { partition.unknownTaggedFields = [SyncedEndOffsetField.make(Offset(13))] }
                topic.partitions.append(partition)
            }
            whole.topics.append(topic)
        }
        let bytes = try whole.encoded(version: version)
        #expect(try request.encoded(version: version) == bytes)
        let decoded = try FollowerFetchRequest(decoding: bytes.span.bytes, version: version)
        #expect(decoded == request)
    }

    @Test("a response has the same fields, or the same error, as the generated one")
    func response() throws {
        let schema = try #require(SchemaFiles.messages["FetchResponse"])
        var generator = SeededGenerator(seed: 35)
        // One value for all responses, so that a field that survives from an earlier one shows.
        var flat = FollowerFetchResponse()
        var refusedCount = 0
        for seed in UInt64(0)..<1000 {
            let version = Int16.random(in: FollowerFetchRequest.versions, using: &generator)
            var random = RandomMessage(seed: seed)
            random.hasUnknownTags = generator.chance(1, in: 2)
            var bytes = random.bytes(of: schema, version: Int(version))
            if generator.chance(1, in: 3) {
                let position = Int.random(in: bytes.indices, using: &generator)
                bytes[position] = .random(in: 0...255, using: &generator)
            }
            if generator.chance(1, in: 6) {
                bytes.removeLast(Int.random(in: bytes.indices, using: &generator))
            }
            let flatError = failure { try flat.decode(bytes.span.bytes, version: version, from: 0) }
            let wholeError = failure {
                compare(flat, try FetchResponse(decoding: bytes.span.bytes, version: version))
            }
            #expect(flatError == wholeError, "seed \(seed)")
            if wholeError != nil { refusedCount += 1 }
        }
        #expect((100...600).contains(refusedCount))
    }

    private func failure(_ body: () throws -> Void) -> ProtocolError? {
        guard case .failure(let error) = Result(catching: body) else { return nil }
        return error as? ProtocolError
    }

    private func compare(_ flat: FollowerFetchResponse, _ whole: FetchResponse) {
        #expect(flat.errorCode == whole.errorCode && flat.sessionID == whole.sessionID)
        let expected = whole.responses.flatMap { topic in topic.partitions.map { (topic.topicID, $0) } }
        #expect(flat.partitions.count == expected.count)
        for (found, (topicID, data)) in zip(flat.partitions, expected) {
            #expect(found.topicID == topicID && found.index == data.partitionIndex)
            #expect(found.errorCode == data.errorCode && found.records == data.records?.range)
            #expect(found.highWatermark == data.highWatermark && found.logStartOffset == data.logStartOffset)
            #expect(found.divergingEpoch == data.divergingEpoch.epoch)
            #expect(found.divergingEndOffset == data.divergingEpoch.endOffset)
        }
    }
}
