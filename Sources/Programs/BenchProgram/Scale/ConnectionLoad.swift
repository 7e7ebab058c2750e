import KafkaProtocol

/// Clients of one node that all ask at the same moment, and that move to another node when it ends.
final class ConnectionLoad: ScaleLoad {
    let command = ["broker", "list"]
    let route = "/api/v1/metadata/brokers"
    private let count: Int
    private var connections: CrowdConnections?

    init(count: Int) { self.count = count }

    func create(in cluster: TestedCluster) throws { _ = try isComplete(in: cluster) }

    func isComplete(in cluster: TestedCluster) throws -> Bool {
        let crowd =
            try connections.take()
            ?? CrowdConnections(port: cluster.port(of: try cluster.activeController()), count: count)
        var brokerCounts = [Int](repeating: 0, count: count)
        try crowd.askAll(&brokerCounts, version: 12) { _ in
            MetadataRequest(topics: [])
        } _: { count, response in
            count = response.brokers.count
        }
        connections = crowd
        return !brokerCounts.contains(0)
    }

    func delete(in cluster: TestedCluster) throws {
        connections = nil
        let node = try cluster.activeController()
        // Other nodes and the bystander keep theirs.
        try cluster.wait(for: "the end of the connections") {
            try cluster.metrics(of: node).sum("dmq_connections") < 1000
        }
    }
}
