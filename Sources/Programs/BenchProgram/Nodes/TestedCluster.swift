import Base
import CBaseline
import KafkaProtocol
import LogStorage
import RecordFormat
import SystemIO

/// The nodes of a `ClusterPlan`, in processes of their own, on free ports at 127.0.0.1. All of them vote.
/// Processes and files are gone with this object. Nodes are counted from 0, and their IDs from 1.
final class TestedCluster {
    struct Ports {
        var plain: Int32
        let secure: Int32
        /// Only Kafka has a port for its controller.
        let controller: Int32
    }

    /// The topic of the benchmarks that have only one. The programs in C know this name.
    static let topic = "benchmark"

    let plan: ClusterPlan
    let directory: WorkDirectory
    private(set) var ports: [Ports]
    /// For a single node, the time from its last start until it had answered what topics there are.
    private(set) var startMilliseconds = 0.0
    /// For what a cluster does by itself: elections, replicas that catch up.
    var timeoutNanoseconds: UInt64 = 60_000_000_000
    /// Between two questions.
    var pauseNanoseconds: UInt64 = 5_000_000

    private var volumes: [LimitedVolume] = []
    /// The process of each running node.
    private var processes: [Int: ChildProcess] = [:]
    /// For questions about metadata. A node has none before its first question, and after a failure.
    private var connections: [Int: BlockingConnection] = [:]

    /// Returns once every node knows all others.
    init(_ plan: ClusterPlan) throws {
        self.plan = plan
        if case .model = plan.disk {
            directory = try WorkDirectory(in: "/dev/shm")
        } else {
            directory = try WorkDirectory(in: plan.directory)
        }
        // Nodes have to know each other's ports before they start. The sockets are held together, so that
        // no two are the same.
        let free = try (0..<3 * plan.nodeCount).map { _ in try Socket.listen() }.map { Int32(try $0.port()) }
        ports = free.chunks(of: 3).map { Ports(plain: $0[0], secure: $0[1], controller: $0[2]) }
        // A lone dmq chooses its port, which no other program can take from it meanwhile.
        if count == 1, speaksDMQ { ports[0].plain = 0 }
        if case .limited(let profile, let fileSystem) = plan.disk {
            volumes = try ports.map { _ in
                try LimitedVolume(profile: profile, fileSystem: fileSystem, in: directory)
            }
        }
        try prepareFiles()
        try start(Array(0..<count))
    }

    /// The nodes end before their volumes and files. What the kernel has not written yet, it need not.
    deinit {
        processes = [:]
        volumes = []
    }

    var count: Int { plan.nodeCount }
    var speaksDMQ: Bool { plan.program == .dmq || plan.program == .profiled }
    var runningNodes: [Int] { processes.keys.sorted() }
    var runningNode: Int { runningNodes.first ?? 0 }
    /// The processes of the running nodes, in their order.
    var children: [ChildProcess] { runningNodes.compactMap(child) }
    /// The resident memory of all nodes together.
    var residentByteCount: Int { children.reduce(0) { $0 + $1.residentByteCount } }

    func port(of node: Int) -> Int32 { ports[node].plain }

    func address(of node: Int) -> String { "127.0.0.1:\(port(of: node))" }

    /// Nil while the node does not run.
    func child(of node: Int) -> ChildProcess? { processes[node] }

    func dataPath(of node: Int) -> String {
        "\(volumes.isEmpty ? directory.path : volumes[node].path)/\(node + 1)"
    }

    /// The paths of a node's logs whose topics begin with a prefix.
    func logPaths(of node: Int, prefix: String) throws -> [String] {
        let names = try directory.fileSystem.contents(ofDirectory: dataPath(of: node)).map(\.name)
        return names.filter { $0.hasPrefix(prefix) }.map { "\(dataPath(of: node))/\($0)" }
    }

    /// The paths of the segments of a topic on the first node, in alphabetical order.
    func segmentPaths(of topic: String = TestedCluster.topic) throws -> [String] {
        try logPaths(of: 0, prefix: "\(topic)-").sorted().flatMap { log in
            let names = try directory.fileSystem.contents(ofDirectory: log).map(\.name)
            return names.filter { $0.hasSuffix(".\(LogFileKind.log.rawValue)") }.sorted().map {
                "\(log)/\($0)"
            }
        }
    }

    /// Returns when the nodes' file systems have no dirty pages.
    func syncFileSystems() throws {
        for node in 0..<count { try directory.fileSystem.syncVolume(at: dataPath(of: node)) }
    }

    /// Gives back the memory that limited volumes use for the blocks of deleted files.
    func trimVolumes() throws {
        for volume in volumes where dmq_volume_trim(volume.path) != 0 {
            throw BenchmarkError.systemCall("cannot trim \(volume.path)")
        }
    }

    /// Runs `body`, and notes its time, and the CPU time and the memory of the nodes.
    func measured(_ body: (inout Sample) throws -> Void) rethrows -> Sample {
        var sample = try Sample.measured(.children(children), body)
        sample[.memory] = Double(residentByteCount) / Double(1 << 20)
        return sample
    }

    /// Measures the nodes while they have nothing to do.
    func measuredIdle(for nanoseconds: UInt64) -> Sample {
        // What the last start leaves to be done.
        dmq_nap(nanoseconds / 10)
        return measured { _ in dmq_nap(nanoseconds) }
    }

    // MARK: Nodes

    /// Starts nodes, and returns once every node of the cluster knows all others.
    /// - Parameter settings: more of them, for dmq only.
    func start(_ some: [Int], settings: [String] = []) throws {
        let start = dmq_nanoseconds()
        for node in some { processes[node] = try ChildProcess(command(of: node, settings: settings)) }
        switch plan.program {
        case .kafka: try awaitAllNodes()
        case .bare: try readPorts(of: some)
        case .dmq, .profiled, .ceiling:
            try readPorts(of: some)
            guard count == 1 else { return try awaitAllNodes() }
            let load = dmq_load_connect(port(of: 0))
            defer { dmq_load_close(load) }
            guard load != nil, dmq_load_ask_metadata(load) == 0 else {
                throw BenchmarkError.systemCall("the node did not answer")
            }
            startMilliseconds = Double(dmq_nanoseconds() - start) / 1e6
        }
    }

    /// A node prints its address when it serves.
    private func readPorts(of some: [Int]) throws {
        for node in some {
            ports[node].plain = processes[node]?.readPort() ?? -1
            if ports[node].plain > 0 { continue }
            let name = plan.program == .profiled ? "valgrind" : command(of: node, settings: [])[0]
            let status = processes[node]?.end(isForced: true) ?? 0
            throw BenchmarkError.broker("\(name) did not start: status \(status)")
        }
    }

    private func awaitAllNodes() throws {
        try wait(for: "all nodes") {
            try (0..<count).allSatisfy { try metadata(of: $0, topics: []).brokers.count == count }
        }
    }

    /// Ends a node without a warning.
    func kill(_ node: Int) { (processes[node], connections[node]) = (nil, nil) }

    /// Has a node end in order.
    func stop(_ node: Int) throws {
        connections[node] = nil
        let status = processes.removeValue(forKey: node)?.end(isForced: false) ?? 0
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
            return (0..<count).contains(active)
        }
        return active
    }

    // MARK: Topics

    /// Makes a topic with a replica of each partition on every node, and returns once all are in sync. The
    /// first partition is led by the first node, the second one by the second, and so on.
    func makeTopic(_ name: String = TestedCluster.topic, partitionCount: Int) throws {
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

    /// The metadata can name a leader before it has opened its log, and prepared requests are not repeated.
    func awaitOpenLogs(of topic: String = TestedCluster.topic, partitionCount: Int) throws {
        for node in 0..<min(count, partitionCount) {
            let led = stride(from: node, to: partitionCount, by: count).map { Int32($0) }
            try wait(for: "the leaders to open their logs") {
                try highWatermarks(of: topic, led, at: node).allSatisfy { $0 != nil }
            }
        }
    }

    /// Nil for each partition that the node does not serve.
    func highWatermarks(of topic: String, _ partitions: [Int32], at node: Int) throws -> [Offset?] {
        let asked = ListOffsetsRequest.ListOffsetsTopic(
            name: topic, partitions: partitions.map { .init(partitionIndex: $0, timestamp: -1) })
        let response = try ask(node, ListOffsetsRequest(replicaID: -1, topics: [asked]), version: 7)
        return response.topics.flatMap(\.partitions).map { $0.errorCode == .none ? $0.offset : nil }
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
            try (0..<count).allSatisfy { node in
                let partitions = try partitions(of: topic, at: node)
                return !partitions.isEmpty && partitions.allSatisfy(isReady)
            }
        }
    }

    /// Returns once running nodes lead all of a topic's partitions, as each of them says.
    func awaitRunningLeaders(of topic: String) throws {
        let running = runningNodes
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
        let connection = try connections.removeValue(forKey: node) ?? BlockingConnection(port: port(of: node))
        try connection.send(request, version: version)
        let response = try connection.receive(Request.self, version: version)
        connections[node] = connection
        return response
    }

    /// Asks again and again, also after errors, as a node that starts or loses its peers has some.
    func wait(for what: String, until isTrue: () throws -> Bool) throws {
        try poll(for: what) { (try? isTrue()) == true }
    }

    /// Asks again and again, until an error.
    func poll(for what: String, until isTrue: () throws -> Bool) throws {
        let end = dmq_nanoseconds() + timeoutNanoseconds
        while try !isTrue() {
            guard dmq_nanoseconds() < end else { throw BenchmarkError.broker("waited in vain for \(what)") }
            dmq_nap(pauseNanoseconds)
        }
    }
}
