internal import Base
internal import KafkaProtocol

/// What the caller of a request may see of the answers of other brokers. These answer this node, which may
/// see everything.
extension Call {
    /// The groups that the caller may describe.
    func describable(groups: [String]) throws(RequestRefusal) -> NameSet {
        guard try node().hasAuthorizer, !groups.isEmpty else { return NameSet(groups) }
        let response = try ask(DescribeGroupsRequest(groups: groups), version: 5)
        return NameSet(groups).subtracting(
            response.groups.filter { $0.errorCode == .groupAuthorizationFailed }.map(\.groupID))
    }

    /// The topics that the caller may describe.
    func describable(topics: some Sequence<String>) throws(RequestRefusal) -> NameSet {
        let names = NameSet(topics)
        guard try node().hasAuthorizer, !names.isEmpty else { return names }
        let response = try ask(
            MetadataRequest(
                topics: names.sorted().map { MetadataRequest.MetadataRequestTopic(name: $0) },
                allowAutoTopicCreation: false), version: 9)
        return names.subtracting(
            response.topics.filter { $0.errorCode == .topicAuthorizationFailed }.compactMap(\.name))
    }
}
