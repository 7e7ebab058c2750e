import KafkaProtocol
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("A broker's requests to the controller")
struct ControllerRequestTests {
    @Test("a forwarded CreateTopics succeeds again when it is repeated")
    func repeatedCreation() throws {
        let node = try TestNode()
        var writer = MessageWriter()
        let request = CreateTopicsRequest(
            topics: [.init(name: "a", numPartitions: 1, replicationFactor: 1)], timeoutMilliseconds: 60_000)
        try writer.writeRequest(request, version: 4, correlationID: 5, clientID: "app")
        let frame = Array(writer.bytes.dropFirst(MessageWriter.lengthPrefixByteCount))
        for (token, code) in [(7, .none), (7, .none), (8, .topicAlreadyExists)] as [(Int64, ErrorCode)] {
            var envelope = EnvelopeRequest(requestData: frame)
            envelope.unknownTaggedFields = [RetryTokenField.make(token)]
            let data = try #require(try node.client().ask(envelope, version: 0).responseData)
            let header = try ResponseHeader(parsing: data.span.bytes, apiKey: .createTopics, version: 4)
            let body = try CreateTopicsResponse(
                decoding: data.span.bytes, version: 4, from: header.bodyPosition)
            #expect(body.topics.map(\.errorCode) == [code])
        }
    }
}
