import KafkaProtocol
import Testing

@Suite struct EncodedMetadataTests {
    @Test(
        "encoded topics give the bytes and errors of a Metadata response",
        arguments: MetadataResponse.versions)
    func sameBytes(version: Int16) throws {
        var response = MetadataResponse(
            throttleTimeMilliseconds: 7, brokers: [.init(nodeID: 1, host: "one", port: 9092)], clusterID: "c",
            controllerID: 1)
        if (8...10).contains(version) { response.clusterAuthorizedOperations = 5 }
        response.topics = ["a", "hidden", "z"].map {
            .init(name: $0, partitions: [.init(errorCode: .leaderNotAvailable), .init(partitionIndex: 1)])
        }
        let topics = EncodedMetadataResponse.Topics(response.topics, version: version)
        #expect(
            try EncodedMetadataResponse(response, topics).encoded(version: version)
                == response.encoded(version: version))
        response.topics.remove(at: 1)
        let filtered = EncodedMetadataResponse(response, topics.filter { $0 != "hidden" })
        #expect(try filtered.encoded(version: version) == response.encoded(version: version))
        #expect(filtered.errorCodes.filter { $0 != .none } == [.leaderNotAvailable, .leaderNotAvailable])
    }
}
