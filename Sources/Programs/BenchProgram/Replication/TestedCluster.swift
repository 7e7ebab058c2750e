import CBaseline
import KafkaProtocol
import LogStorage
import RecordFormat
import SystemIO

/// Nodes of dmq or Kafka in processes of their own, on free ports at 127.0.0.1: a cluster whose nodes all
/// vote, or a single node. Processes and files are gone with this object.
final class TestedCluster {
    private struct Node {
        let port: Int32
        let command: [String]
        /// Nil while it does not run.
        var child: OpaquePointer?
        /// For questions about metadata; nil until there is one, and after a failure.
        var connection: BlockingConnection?
    }

    let isKafka: Bool
    private var nodes: [Node]
    private let path: String
    private let directory: WorkDirectory
    private let volumes: [LimitedVolume]

    /// For what a cluster does by itself: elections, replicas that catch up.
    var timeoutNanoseconds: UInt64 = 60_000_000_000
    /// Between two questions.
    var pauseNanoseconds: UInt64 = 5_000_000

    /// Returns once every node knows all others.
    /// - Parameter name: of a new directory for the files of all nodes.
    /// - Parameter volumes: one for the data of each node, or none to keep the data in that directory.
    init(
        nodeCount: Int, _ options: BrokerOptions, _ directory: WorkDirectory, named name: String,
        kafka: KafkaInstallation? = nil, volumes: [LimitedVolume] = []
    ) throws {
        self.volumes = volumes
        isKafka = kafka != nil
        let path = try directory.makeDirectory(name)
        self.path = path
        self.directory = directory
        let free = try Self.freePorts(2 * nodeCount)
        let ports = free.prefix(nodeCount)
        let voters = ports.enumerated().map { "\($0 + 1)@127.0.0.1:\($1)" }.joined(separator: ",")
        nodes = try ports.enumerated().map { index, port in
            if let kafka {
                let command = try kafka.prepare(
                    node: index, port: port, controllerPorts: free.suffix(nodeCount),
                    dataPath: Self.dataPath(of: index, in: path, volumes), options, directory)
                return Node(port: port, command: command)
            }
            let settings =
                ["dmq.log.level=error", "dmq.ack.durability=\(options.durability.rawValue)"]
                + (nodeCount == 1 ? [] : ["node.id=\(index + 1)", "controller.quorum.voters=\(voters)"])
                + options.settings
            let command = [
                options.server, "server", "--listen", "127.0.0.1:\(port)", "--data-dir",
                Self.dataPath(of: index, in: path, volumes),
            ]
            return Node(port: port, command: command + settings.flatMap { ["--set", $0] })
        }
        try start(Array(nodes.indices))
    }

    /// Nodes have to know each other's ports before they start.
    static func freePorts(_ count: Int) throws -> [Int32] {
        // Held together, so that no two are the same.
        let sockets = try (0..<count).map { _ in try Socket.listen() }
        return try sockets.map { Int32(try $0.port()) }
    }

    deinit {
        for node in nodes.indices { kill(node) }
        // What the kernel has not written yet, it need not.
        try? directory.remove(path)
    }

    var count: Int { nodes.count }

    /// Of the nodes that run.
    var children: [OpaquePointer] { nodes.compactMap(\.child) }

    /// Of all nodes together.
    var residentByteCount: UInt64 { children.reduce(0) { $0 + UInt64(max(0, dmq_child_memory($1))) } }

    /// - Parameter node: counted from 0; its ID is one more.
    func port(of node: Int) -> Int32 { nodes[node].port }

    /// Nil while the node does not run.
    func child(of node: Int) -> OpaquePointer? { nodes[node].child }

    /// The first node that runs.
    var runningNode: Int { nodes.firstIndex { $0.child != nil } ?? 0 }

    func dataPath(of node: Int) -> String { Self.dataPath(of: node, in: path, volumes) }

    private static func dataPath(of node: Int, in path: String, _ volumes: [LimitedVolume]) -> String {
        "\(volumes.isEmpty ? path : volumes[node].path)/\(node + 1)"
    }

    // MARK: Nodes

    /// Starts nodes, and returns once every node of the cluster knows all others.
    /// - Parameter settings: more of them, for dmq only.
    func start(_ some: [Int], settings: [String] = []) throws {
        let more = settings.flatMap { ["--set", $0] }
        for node in some { nodes[node].child = try TestedServer.start(nodes[node].command + more) }
        for node in some where !isKafka {
            guard let child = nodes[node].child, dmq_child_port(child) == nodes[node].port else {
                throw BenchmarkError.broker("\(nodes[node].command[0]) did not start")
            }
        }
        try wait(for: "all nodes") {
            try nodes.indices.allSatisfy { try metadata(of: $0, topics: []).brokers.count == count }
        }
    }

    /// Ends a node without a warning.
    func kill(_ node: Int) {
        if let child = nodes[node].child { _ = dmq_child_end(child, 1) }
        nodes[node].child = nil
        nodes[node].connection = nil
    }

    /// Has a node end in order.
    func stop(_ node: Int) throws {
        nodes[node].connection = nil
        guard let child = nodes[node].child.take() else { return }
        let status = dmq_child_end(child, 0)
        guard status == 0 else { throw BenchmarkError.broker("a node ended with status \(status)") }
    }

    /// The node whose controller is the active one.
    func activeController() throws -> Int {
        var active = -1
        try wait(for: "an active controller") {
            let request = DescribeQuorumRequest(topics: [
                .init(topicName: InternalTopic.clusterMetadata.name, partitions: [.init(partitionIndex: 0)])
            ])
            let response = try ask(runningNode, request, version: 1)
            active = Int(response.topics.first?.partitions.first?.leaderID ?? 0) - 1
            return nodes.indices.contains(active)
        }
        return active
    }

    // MARK: Topics

    /// Makes a topic with a replica of each partition on every node, and returns once all are in sync. The
    /// first partition is led by the first node, the second one by the second, and so on.
    func makeTopic(_ name: String, partitionCount: Int) throws {
        let assignments = (0..<partitionCount).map { partition in
            CreateTopicsRequest.CreatableReplicaAssignment(
                partitionIndex: Int32(partition),
                brokerIDs: (0..<count).map { Int32((partition + $0) % count + 1) })
        }
        let request = CreateTopicsRequest(
            topics: [
                .init(name: name, numPartitions: -1, replicationFactor: -1, assignments: assignments)
            ], timeoutMilliseconds: 60_000)
        // On a slow machine, creating thousands of logs can cost the controller its leadership. The request
        // is then refused or repeated, although its topic may exist.
        var made: CreateTopicsResponse.CreatableTopicResult?
        try wait(for: "a controller to create the topic") {
            made = try ask(0, request, version: 7).topics.first
            return made?.errorCode != .notController
        }
        guard let made, made.errorCode == .none || made.errorCode == .topicAlreadyExists else {
            throw BenchmarkError.broker("topic not created: \(made?.errorMessage ?? "")")
        }
        try awaitReplicas(of: name)
    }

    /// Returns once all replicas of a topic are in sync, and every node knows it.
    private func awaitReplicas(of topic: String) throws {
        try awaitPartitions(of: topic, "replicas in sync") {
            $0.leaderID > 0 && $0.inSyncReplicasNodes.count == count
        }
    }

    /// Gives every node what it led when the topic was made. Returns once all replicas are in sync, and every
    /// node knows it.
    func restoreLeaders(of topic: String) throws {
        try awaitReplicas(of: topic)
        let response = try ask(0, ElectLeadersRequest(topicPartitions: nil), version: 2)
        guard response.errorCode == .none else {
            throw BenchmarkError.broker("no election: \(response.errorCode)")
        }
        try awaitPartitions(of: topic, "preferred leaders") { $0.leaderID == $0.replicaNodes.first }
        try awaitReplicas(of: topic)
    }

    private func awaitPartitions(
        of topic: String, _ what: String,
        _ isReady: (MetadataResponse.MetadataResponsePartition) -> Bool
    ) throws {
        try wait(for: what) {
            try nodes.indices.allSatisfy { node in
                let partitions = try partitions(of: topic, at: node)
                return !partitions.isEmpty && partitions.allSatisfy(isReady)
            }
        }
    }

    /// Returns once a node leads none of a topic's partitions any more, as all nodes that run say.
    func awaitOtherLeaders(than node: Int, of topic: String) throws {
        let running = nodes.indices.filter { nodes[$0].child != nil }
        try wait(for: "other leaders") {
            try running.allSatisfy { other in
                try partitions(of: topic, at: other).allSatisfy { partition in
                    partition.errorCode == .none && running.contains(Int(partition.leaderID) - 1)
                }
            }
        }
    }

    private func partitions(
        of topic: String, at node: Int
    ) throws -> [MetadataResponse.MetadataResponsePartition] {
        try metadata(of: node, topics: [.init(name: topic)]).topics.first?.partitions ?? []
    }

    // MARK: Questions

    /// - Parameter topics: nil for all.
    func metadata(
        of node: Int, topics: [MetadataRequest.MetadataRequestTopic]?
    ) throws -> MetadataResponse {
        try ask(node, MetadataRequest(topics: topics, allowAutoTopicCreation: false), version: 12)
    }

    func ask<Request: RequestMessage>(
        _ node: Int, _ request: Request, version: Int16
    ) throws -> Request.Response {
        let connection = try nodes[node].connection ?? BlockingConnection(port: nodes[node].port)
        nodes[node].connection = nil
        try connection.send(request, version: version)
        let response = try connection.receive(Request.self, version: version)
        nodes[node].connection = connection
        return response
    }

    /// Asks again and again, also after errors, as a node that starts or loses its peers has some.
    func wait(for what: String, until isTrue: () throws -> Bool) throws {
        let end = dmq_nanoseconds() + timeoutNanoseconds
        while (try? isTrue()) != true {
            guard dmq_nanoseconds() < end else { throw BenchmarkError.broker("waited in vain for \(what)") }
            dmq_nap(pauseNanoseconds)
        }
    }
}
