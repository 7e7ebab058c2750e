internal import Base
internal import KafkaProtocol
internal import Security
internal import SystemIO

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
                .clusterAuthorizationFailed, nil, subject: "the cluster")
        }
    }

    /// Adds the user and the permission to a denial of the last request.
    func explained(_ refusal: RequestRefusal) -> RequestRefusal {
        // The permission for Coordinate depends on its operation.
        guard let (type, resource) = refusal.denied, let key = connection.node?.lastKey, key != .coordinate,
            let node = server.node
        else { return refusal }
        var explained = refusal
        explained.message = node.explainDenial(of: key, to: user, on: type, resource) + "."
        return explained
    }

    private var user: String {
        switch connection.authorization.flatMap({ try? HTTPLogin($0) }) {
        case .password(let name, _)?: Principal(name: name).description
        case .token?: "The user of the token"
        case nil:
            connection.socket.peerSubject.map { "The user of the certificate \($0)" }
                ?? Principal.anonymous.description
        }
    }

    /// The groups that the caller may describe.
    func describable(groups: [String]) throws(RequestRefusal) -> NameSet {
        guard try node().hasAuthorizer, !groups.isEmpty else { return NameSet(groups) }
        let response = try ask(DescribeGroupsRequest(groups: groups), version: 5)
        return NameSet(groups).subtracting(
            response.groups.filter { $0.errorCode == .groupAuthorizationFailed }.map(\.groupID))
    }

    /// The transactional IDs that the caller may describe.
    func describable(transactionalIDs ids: [String]) throws(RequestRefusal) -> NameSet {
        guard try node().hasAuthorizer, !ids.isEmpty else { return NameSet(ids) }
        let states = try ask(DescribeTransactionsRequest(transactionalIDs: ids), version: 0).transactionStates
        return NameSet(
            states.filter { $0.errorCode != .transactionalIDAuthorizationFailed }.map(\.transactionalID))
    }

    /// Whether the caller has a permission on a topic. Trying it would log a denial.
    func may(_ operation: AccessOperation, topic name: String) throws(RequestRefusal) -> Bool {
        guard try node().hasAuthorizer else { return true }
        let request = MetadataRequest(
            topics: [.init(name: name)], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true
        )
        let bits = try ask(request, version: 12).topics.first?.topicAuthorizedOperations ?? 0
        return AccessOperations(rawValue: UInt32(bitPattern: bits)).contains(operation)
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
