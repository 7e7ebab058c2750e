internal import Base
internal import Broker
internal import KafkaProtocol
internal import Security

/// What the caller of a request may see of the answers of other brokers. These answer this node, which may
/// see everything.
extension Call {
    /// Refuses callers that may not describe the cluster, by a request that needs no disk and no other node.
    func checkMayDescribeCluster() throws(RequestRefusal) {
        guard try node().hasAuthorizer else { return }
        let response = try ask(DescribeClusterRequest(includeClusterAuthorizedOperations: true), version: 0)
        try RequestRefusal.check(response.errorCode, subject: "the cluster")
        let operations = AccessOperations(rawValue: UInt32(bitPattern: response.clusterAuthorizedOperations))
        if !operations.contains(AccessOperation.describe) {
            throw RequestRefusal(
                .clusterAuthorizationFailed, "the permission Describe is needed", subject: "the cluster")
        }
    }

    /// The groups that the caller may describe.
    func describable(groups: [String]) throws(RequestRefusal) -> Set<String> {
        guard try node().hasAuthorizer, !groups.isEmpty else { return Set(groups) }
        let response = try ask(DescribeGroupsRequest(groups: groups), version: 5)
        return Set(groups).subtracting(
            response.groups.filter { $0.errorCode == .groupAuthorizationFailed }.map(\.groupID))
    }

    /// The topics that the caller may describe.
    func describable(topics: some Sequence<String>) throws(RequestRefusal) -> Set<String> {
        let names = Set(topics)
        guard try node().hasAuthorizer, !names.isEmpty else { return names }
        let response = try ask(
            MetadataRequest(
                topics: names.sorted().map { MetadataRequest.MetadataRequestTopic(name: $0) },
                allowAutoTopicCreation: false), version: 9)
        return names.subtracting(
            response.topics.filter { $0.errorCode == .topicAuthorizationFailed }.compactMap(\.name))
    }
}
