internal import Base
internal import KafkaProtocol
public import NodeLinks

extension Admin {
    /// The addresses of the brokers in the client's metadata, without a request.
    public func knownBrokers() async -> [NodeAddress] {
        let found: [NodeAddress]? = try? await client.perform { core, completion in
            completion(.success(core.metadata.brokers.sorted { $0.key < $1.key }.map(\.value)))
        }
        return found ?? []
    }

    package var bootstrapAddresses: [NodeAddress] { client.core.bootstrap }

    /// Calls `handler` on the client's thread whenever a broker of the metadata cannot be connected to.
    package func onUnreachableBroker(_ handler: @escaping @Sendable () -> Void) {
        let core = client.core
        _ = core.lane.submit { core.brokerUnreachable = handler }
    }

    /// Asks each address once for its cluster ID, over a new connection. It needs no permission.
    package func clusterIDs(
        at addresses: Set<NodeAddress>, milliseconds: Int64
    ) async throws(ClientError) -> [NodeAddress: Result<String?, ClientError>] {
        try await askOnce(MetadataRequest(topics: []), at: addresses, milliseconds: milliseconds)
            .mapValues { $0.map(\.clusterID) }
    }

    /// Sends a request to each address over a new connection, without the cluster's metadata.
    func askOnce<Request: RequestMessage>(
        _ request: Request, at addresses: Set<NodeAddress>, milliseconds: Int64
    ) async throws(ClientError) -> [NodeAddress: Result<Request.Response, ClientError>] {
        if addresses.isEmpty { return [:] }
        return try await client.performCancellably { core, outcome in
            var found: [NodeAddress: Result<Request.Response, ClientError>] = [:]
            let links = addresses.map { core.makeConnection($0, nodeID: nil) }
            for (address, link) in zip(addresses, links) {
                core.send(request, to: link, milliseconds: milliseconds) { result in
                    found[address] = result.map { $0.body }
                    if found.count == addresses.count { outcome.finish(.success(found)) }
                }
            }
            return { for link in links { link.close() } }
        }
    }

    /// Asks brokers once which nodes they reach. Each gets a new connection: fenced brokers are not in the
    /// metadata, and existing connections may be waiting for the controller.
    /// - Parameter isEnough: whether the other brokers are not waited for after this answer.
    /// - Returns: the values of `NodeContactField`, which Kafka does not send.
    /// - Throws: if the user may not describe the cluster.
    public func describeContacts(
        at addresses: [NodeAddress], milliseconds: Int64,
        until isEnough: @escaping @Sendable ([Int64]) -> Bool
    ) async throws(ClientError) -> [[Int64]] {
        if addresses.isEmpty { return [] }
        return try await client.performCancellably { core, outcome in
            var request = DescribeClusterRequest()
            request.unknownTaggedFields = [ContactQuestionField.make()]
            let links = addresses.map { core.makeConnection($0, nodeID: nil) }
            var found: [[Int64]] = []
            var openCount = links.count
            for link in links {
                core.send(request, to: link, milliseconds: milliseconds) { result in
                    if openCount == 0 { return }
                    openCount -= 1
                    var refusal: ClientError?
                    if case .success(let answer) = result {
                        let body = answer.body
                        refusal = Self.failure(
                            .describeCluster, answer.node, "the cluster", body.errorCode, body.errorMessage)
                        if let numbers = NodeContactField.numbers(in: body.unknownTaggedFields) {
                            found.append(numbers)
                            if isEnough(numbers) { openCount = 0 }
                        }
                    }
                    if refusal != nil { openCount = 0 }
                    if openCount > 0 { return }
                    outcome.finish(refusal.map { .failure($0) } ?? .success(found))
                }
            }
            return { for link in links { link.close() } }
        }
    }
}
