import KafkaProtocol
import RecordFormat
import Testing

@Suite("The answer to a produce request whose batches were all appended")
struct ProduceAcknowledgementTests {
    private static let topicID = TopicID(UniqueID(high: 3, low: 4))

    private static let topics = [
        RequestedTopic(name: "a", topicID: topicID, partitions: 0..<2),
        RequestedTopic(name: "b", topicID: topicID, partitions: 2..<3),
    ]
    private static let appends = (1...3).map {
        ProduceAcknowledgement.Append(
            partition: Int32(7 - $0), baseOffset: Offset($0 * 100),
            logAppendTime: $0 == 2 ? Timestamp(5) : .none,
            logStartOffset: Offset($0))
    }

    /// The same as a response with all its parts.
    private static var response: ProduceResponse {
        ProduceResponse(
            responses: topics.map { topic in
                ProduceResponse.TopicProduceResponse(
                    name: topic.name, topicID: topic.topicID,
                    partitionResponses: appends[topic.partitions].map {
                        ProduceResponse.PartitionProduceResponse(
                            index: $0.partition, baseOffset: $0.baseOffset,
                            logAppendTimeMilliseconds: $0.logAppendTime.rawValue,
                            logStartOffset: $0.logStartOffset)
                    })
            }, throttleTimeMilliseconds: 9)
    }

    @Test("has the bytes of a full response in every version", arguments: ProduceResponse.versions)
    func bytes(version: Int16) throws {
        var acknowledgement = ProduceAcknowledgement(Self.topics, Self.appends)
        acknowledgement.throttleTimeMilliseconds = version >= 1 ? 9 : 0
        let bytes = try acknowledgement.encoded(version: version)
        #expect(try bytes == Self.response.encoded(version: version))
        let read = try ProduceAcknowledgement(decoding: bytes.span.bytes, version: version)
        #expect(try read.encoded(version: version) == bytes)
    }
}
