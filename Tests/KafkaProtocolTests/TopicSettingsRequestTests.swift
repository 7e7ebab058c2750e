import KafkaProtocol
import Testing

@Suite struct TopicSettingsRequestTests {
    @Test("each topic becomes a resource with the same keys", arguments: [nil, ["k"]] as [[String]?])
    func resources(keys: [String]?) {
        let resources = DescribeConfigsRequest(topics: ["a", "b"], keys: keys).resources
        #expect(resources.map(\.resourceName) == ["a", "b"])
        #expect(resources.allSatisfy { $0.resourceType == 2 && $0.configurationKeys == keys })
    }
}
