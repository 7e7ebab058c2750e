internal import Base
internal import ClusterMetadata
internal import ClusterRules
package import KafkaProtocol
internal import NodeLinks
internal import Transport

/// What a process that may be a copy says to the cluster. The requests are DescribeCluster with tagged
/// fields, which Kafka ignores.
package enum CopyRequests {
    /// The time between two reports of a copy. Health names it until three are missing.
    static let reportMilliseconds: Int64 = 1_000
    /// Bounds the findings of one node.
    private static let copyLimit = 16
    /// More than a host name with a port.
    private static let addressByteLimit = 300

    /// - Parameter done: called only if the controller answers.
    static func askIfUnfenced(
        _ node: Int32, of controller: PeerBroker, _ links: PeerLinks, _ done: @escaping (Bool) -> Void
    ) {
        var request = DescribeClusterRequest()
        request.unknownTaggedFields = [ClaimedNodeField.make(Int64(node))]
        links.ask(
            request, of: controller.id, at: controller.address, .voterContact,
            milliseconds: reportMilliseconds
        ) {
            guard let answer = try? $0.get() else { return }
            done(ClaimedNodeUnfencedField.isPresent(in: answer.body.unknownTaggedFields))
        }
    }

    /// Tells another node that a copy of `node` waits at `address`.
    /// - Parameter done: called with whether it has answered.
    static func report(
        copyOf node: Int32, at address: String, to receiver: OwnAddress, _ links: PeerLinks,
        _ done: @escaping (Bool) -> Void
    ) {
        var request = DescribeClusterRequest()
        request.unknownTaggedFields = [
            ClaimedNodeField.make(Int64(node)), WaitingCopyField.make(text: address),
        ]
        links.ask(
            request, of: -1, at: receiver.address, receiver.isOfController ? .voterContact : .brokerContact,
            milliseconds: PeerLinks.answerMilliseconds
        ) { done((try? $0.get()) != nil) }
    }

    /// The response to either request, for a caller that may act as a node.
    package static func response(to request: DescribeClusterRequest, from host: String, _ core: LaneCore)
        -> DescribeClusterResponse
    {
        let node = Int32(clamping: ClaimedNodeField.read(request.unknownTaggedFields) ?? -1)
        if let address = WaitingCopyField.text(in: request.unknownTaggedFields),
            address.utf8.count <= addressByteLimit, address.utf8.allSatisfy({ (0x21...0x7E).contains($0) })
        {
            // A clone with the original's settings advertises the original's address.
            noteCopy(of: node, at: "\(address) (it connects from \(host))", core)
        }
        var response = DescribeClusterResponse(clusterID: core.clusterID)
        if core.metadata.brokers[node]?.isFenced == false {
            response.unknownTaggedFields = [ClaimedNodeUnfencedField.make()]
        }
        return response
    }

    private static func noteCopy(of node: Int32, at address: String, _ core: LaneCore) {
        let (presence, findings, now) = (core.presence, core.findings, core.lane.now)
        presence.reports.withLock { reports in
            guard reports[address] != nil || reports.count < copyLimit else { return }
            reports[address] = now
            findings.report(.ofWaitingCopy(of: node, at: address), key: address)
        }
        core.lane.schedule(afterMilliseconds: 4 * reportMilliseconds) {
            presence.reports.withLock { reports in
                guard reports[address] == now else { return }
                reports[address] = nil
                findings.withdraw(.copyWaits, key: address)
            }
        }
    }
}
