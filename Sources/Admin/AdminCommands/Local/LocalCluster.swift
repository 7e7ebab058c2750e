internal import AdminViews
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import SystemIO
internal import TextFormats

/// A cluster of this machine that `dmq up` runs, as a file in its folder describes it to other commands.
struct LocalCluster {
    struct Node {
        let id: Int
        let port: Int
        /// Of the process; 0 while the node does not run. It changes when the node is started again.
        var processID: Int32
    }

    static let defaultDirectory = "dmq-cluster"
    static let directoryOption = CommandOption(
        "dir", .text, placeholder: "PATH", default: defaultDirectory, summary: "the cluster's folder")
    private static let fileName = "cluster.json"

    let directory: String
    var nodes: [Node]
    /// IDs of the nodes that the cluster was formed with: they vote from the beginning. Others have joined
    /// later.
    let voters: [Int]

    var bootstrap: String { nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",") }

    func logPath(_ id: Int) -> String { "\(directory)/node-\(id).log" }
    func dataPath(_ id: Int) -> String { "\(directory)/node-\(id)" }
    /// Names the nodes that a node neither hears nor speaks to; see `dmq.isolation.file`.
    func isolationPath(_ id: Int) -> String { "\(directory)/node-\(id).isolated" }
    /// Names the fault of a node's disk; see `dmq.disk.fault.file`.
    func diskFaultPath(_ id: Int) -> String { "\(directory)/node-\(id).disk-fault" }
    /// Held by the `dmq up` that runs the nodes.
    static func lockPath(_ directory: String) -> String { "\(directory)/up.lock" }

    func node(_ id: Int) throws -> Node {
        guard let node = nodes.first(where: { $0.id == id }) else {
            throw CommandFailure(
                "the cluster in \(directory) has no node \(id); it has "
                    + nodes.map { "\($0.id)" }.joined(separator: ", "))
        }
        return node
    }

    /// The ID of a node and the addresses of the others, as `KEY=VALUE`.
    func settings(of node: Node) -> [String] {
        let voting = nodes.filter { voters.contains($0.id) }
        let others =
            voters.contains(node.id)
            ? "controller.quorum.voters="
                + voting.map { "\($0.id)@127.0.0.1:\($0.port)" }.joined(separator: ",")
            : "controller.quorum.bootstrap.servers="
                + voting.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
        return [
            "node.id=\(node.id)", others, "dmq.isolation.file=\(isolationPath(node.id))",
            "dmq.disk.fault.file=\(diskFaultPath(node.id))",
        ]
    }

    /// Writes the file for other commands.
    func save() throws {
        var json = JSONText()
        json.object { json in
            json.objects("nodes", nodes) { node, json in
                json.field("id", node.id)
                json.field("port", node.port)
                json.field("pid", node.processID)
            }
            json.array("voters") { json in for voter in voters { json.value(voter) } }
        }
        try SmallFile.write("\(directory)/\(Self.fileName)", json.bytes)
    }

    /// Reads what `save` has written.
    static func load(_ directory: String) throws -> LocalCluster {
        let path = "\(directory)/\(fileName)"
        let bytes: [UInt8]
        do {
            bytes = try SmallFile.read(path)
        } catch {
            throw CommandFailure(
                "there is no cluster in \(directory) (\(error)); start one with dmq up, or name its folder "
                    + "with --dir")
        }
        let file = OrderedJSON(parsing: bytes)
        let nodes = file?["nodes"]?.array?.compactMap { node -> Node? in
            guard let id = node["id"]?.integer, let port = node["port"]?.integer,
                let processID = node["pid"]?.integer
            else { return nil }
            return Node(id: Int(id), port: Int(port), processID: Int32(clamping: processID))
        }
        guard let nodes, !nodes.isEmpty else {
            throw CommandFailure("\(path) is damaged; start dmq up again")
        }
        // The first release formed every cluster with all its nodes, and did not write it down.
        let voters = file?["voters"]?.array?.compactMap { $0.integer.map { Int($0) } } ?? nodes.map(\.id)
        return LocalCluster(directory: directory, nodes: nodes, voters: voters)
    }

    /// The cluster of a folder with `count` nodes: the earlier ones with what they have, and new ones.
    /// - Parameters:
    ///   - count: nil: as many as there were, else three.
    ///   - port: of the first node; the others have the next ones.
    /// - Returns: the cluster, and how many of its nodes are to run.
    static func prepared(
        _ directory: String, count: Int?, port: Int
    ) throws -> (cluster: LocalCluster, count: Int) {
        let hasFile = try PosixFileSystem().attributes(of: "\(directory)/\(fileName)") != nil
        let earlier = hasFile ? try load(directory) : nil
        let count = count ?? earlier?.nodes.count ?? standardCount
        let voters = earlier?.voters ?? Array(1...count)
        let running = voters.count { $0 <= count }
        guard running * 2 > voters.count else {
            throw CommandFailure(
                "the cluster in \(directory) was formed with \(voters.count) nodes and needs "
                    + "\(voters.count / 2 + 1) of "
                    + "them, not \(count); leave out the number, or use another folder with --dir")
        }
        let nodes = (1...max(count, earlier?.nodes.count ?? 0)).map {
            Node(id: $0, port: port + $0 - 1, processID: 0)
        }
        return (LocalCluster(directory: directory, nodes: nodes, voters: voters), count)
    }

    private static let standardCount = 3
}
