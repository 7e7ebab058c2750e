internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import RecordFormat

/// How two nodes exchange their `NodeStanding`: in tagged fields of a pre-vote for an empty log in epoch 0.
/// Nodes answer votes while they start, and such a request changes nothing in Kafka.
enum StandingExchange {
    /// Allows for a connection with TLS and a login.
    private static let milliseconds: Int64 = 2_000

    /// The standing of the sender; nil for a real request for a vote.
    static func sender(of request: VoteRequest) -> NodeStanding? {
        NodeStanding(
            numbers: StandingField.numbers(in: request.unknownTaggedFields), clusterID: request.clusterID)
    }

    static func response(_ own: NodeStanding) -> VoteResponse {
        var response = VoteResponse()
        response.unknownTaggedFields = [
            StandingField.make(numbers: own.numbers), StandingClusterField.make(text: own.clusterID),
        ]
        return response
    }

    /// - Parameters:
    ///   - node: negative if any node may answer at the address.
    ///   - done: gets whether the node has answered, and its standing if that is known.
    static func ask(
        _ node: Int32, at address: NodeAddress, _ own: NodeStanding, _ peers: PeerLinks,
        done: @escaping (Bool, NodeStanding?) -> Void
    ) {
        let partition = VoteRequest.PartitionData(replicaID: own.nodeID, lastOffset: .zero, preVote: true)
        var request = VoteRequest(
            clusterID: own.clusterID, voterID: max(node, -1),
            topics: [.init(topicName: MetadataLog.topic, partitions: [partition])])
        request.unknownTaggedFields = [StandingField.make(numbers: own.numbers)]
        peers.ask(request, versions: 2...2, of: node, at: address, .standings, milliseconds: milliseconds) {
            guard case .success(let answer) = $0 else { return done(false, nil) }
            let fields = answer.body.unknownTaggedFields
            if let other = NodeStanding(
                numbers: StandingField.numbers(in: fields), clusterID: StandingClusterField.text(in: fields))
            {
                return node < 0 || other.nodeID == node ? done(true, other) : done(false, nil)
            }
            // With the same cluster ID, Raft's own rules protect the log of a Kafka node.
            guard answer.body.errorCode == .inconsistentClusterID, node >= 0 else {
                return done(answer.body.errorCode == .none, nil)
            }
            askKafkaNode(node, at: address, peers) { done($0 != nil, $0) }
        }
    }

    /// Kafka sends no standing, and names its cluster in DescribeCluster.
    private static func askKafkaNode(
        _ node: Int32, at address: NodeAddress, _ peers: PeerLinks, done: @escaping (NodeStanding?) -> Void
    ) {
        peers.ask(DescribeClusterRequest(), of: node, at: address, .standings, milliseconds: milliseconds) {
            guard case .success(let answer) = $0, answer.body.errorCode == .none,
                !answer.body.clusterID.isEmpty
            else { return done(nil) }
            var standing = NodeStanding(nodeID: node, clusterID: answer.body.clusterID)
            standing.hasData = true
            done(standing)
        }
    }
}
