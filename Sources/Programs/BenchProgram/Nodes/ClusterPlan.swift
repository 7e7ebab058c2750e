import LogStorage
import SystemIO

/// Which nodes a benchmark starts, and how.
struct ClusterPlan {
    enum Program: Equatable {
        case dmq
        /// dmq under valgrind, which counts what it does in user space.
        case profiled
        case kafka(KafkaInstallation)
        /// One server in C that receives, checks, writes and answers.
        case ceiling
        /// Nodes in C that check, journal, replicate and write small batches.
        case bare(partitionCount: Int)
    }

    /// Where each node keeps its data.
    enum Disk {
        case real
        case limited(profile: String, fileSystem: String)
        /// Files in memory, whose syncs dmq delays itself.
        case model(ModelledVolume)
    }

    /// The `dmq` that was built with this program.
    static let neighbour = ChildProcess.ownProgram.droppingLastComponent + "dmq"

    var program = Program.dmq
    var nodeCount = 1
    /// The path of `dmq`.
    var server = ClusterPlan.neighbour
    var durability = AckDurability.synced
    /// Each is `key=value`, and a later one wins.
    var settings: [String] = []
    /// Whether clients get a second listener with TLS. The nodes replicate in plain text.
    var hasTLS = false
    var disk = Disk.real
    /// Where the cluster's temporary directory is created.
    var directory: String

    func start() throws -> TestedCluster { try TestedCluster(self) }
}

extension String {
    fileprivate var droppingLastComponent: String { lastIndex(of: "/").map { String(self[...$0]) } ?? "" }
}

// MARK: The command line of a node

extension TestedCluster {
    /// Writes the files that the nodes need before their first start.
    func prepareFiles() throws {
        if plan.hasTLS {
            let authority = try CertificateAuthority(name: "dmq-bench", days: 1)
            let node = try authority.issue("node", .node(hosts: ["127.0.0.1"]), days: 1)
            try directory.write(authority.pem.certificate, to: authorityPath)
            try directory.write(node.certificate + node.key, to: keyPath)
        }
        if case .model(let model) = plan.disk { try directory.write("\(model)", to: modelPath) }
        switch plan.program {
        case .dmq: break
        case .profiled:
            // Valgrind does not read all that Swift says for debuggers.
            try ChildProcess.run(["objcopy", "--strip-debug", plan.server, strippedPath])
        case .kafka(let kafka):
            for node in 0..<count {
                try kafka.format(dataPath(of: node), kafkaSettings(of: node), directory)
            }
        case .ceiling, .bare:
            for node in 0..<count { try directory.fileSystem.createDirectory(dataPath(of: node)) }
        }
    }

    func command(of node: Int, settings more: [String]) -> [String] {
        let own = [ChildProcess.ownProgram, "broker"]
        let path = dataPath(of: node)
        let listen = plan.hasTLS ? [] : ["--listen", address(of: node)]
        let server =
            ["server", "--data-dir", path] + listen
            + (dmqSettings(of: node) + more).flatMap { ["--set", $0] }
        switch plan.program {
        case .dmq: return [plan.server] + server
        case .profiled:
            let valgrind = ["valgrind", "--quiet", "--tool=callgrind", "--callgrind-out-file=\(profilePath)"]
            return ["/usr/bin/env", "DMQ_VALGRIND=1"] + valgrind + [strippedPath] + server
        case .kafka(let kafka): return kafka.serverCommand(path)
        case .ceiling:
            return own + ["ceiling", "--directory", path, "--durability", plan.durability.rawValue]
        case .bare(let partitionCount):
            let ownFirst = ([node] + (0..<count).filter { $0 != node }).map { "\(port(of: $0))" }
            return own + [
                "bare-node", "--directory", path, "--partitions", "\(partitionCount)",
                "--ports", ownFirst.joined(separator: ","),
            ]
        }
    }

    /// The file with the CA that clients trust.
    var authorityPath: String { "\(directory.path)/ca.pem" }
    /// Valgrind appends the number of each profile.
    var profilePath: String { "\(directory.path)/profile" }
    private var keyPath: String { "\(directory.path)/node.pem" }
    private var modelPath: String { "\(directory.path)/disk" }
    private var strippedPath: String { "\(directory.path)/dmq" }

    private func dmqSettings(of node: Int) -> [String] {
        var settings = ["dmq.log.level=error", "dmq.ack.durability=\(plan.durability.rawValue)"]
        if count > 1 { settings += quorumSettings(of: node, \.plain) }
        if plan.hasTLS { settings += [listeners(of: node), "ssl.keystore.location=\(keyPath)"] }
        if case .model = plan.disk {
            settings += ["dmq.disk.fault.file=\(modelPath)", "dmq.io.back.end=epoll"]
        }
        return settings + plan.settings
    }

    /// Each node is broker and controller.
    private func kafkaSettings(of node: Int) -> [String] {
        var settings = quorumSettings(of: node, \.controller)
        settings += [
            listeners(of: node) + ",CONTROLLER://127.0.0.1:\(ports[node].controller)",
            "process.roles=broker,controller", "controller.listener.names=CONTROLLER",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        ]
        for topic in ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"] {
            settings.append("\(topic).replication.factor=\(min(3, count))")
        }
        for topic in ["transaction.state.log", "share.coordinator.state.topic"] {
            settings.append("\(topic).min.isr=\(min(2, count))")
        }
        if plan.hasTLS { settings += ["ssl.keystore.type=PEM", "ssl.keystore.location=\(keyPath)"] }
        return settings + plan.settings
    }

    private func listeners(of node: Int) -> String {
        let secure = plan.hasTLS ? ",SSL://127.0.0.1:\(ports[node].secure)" : ""
        return "listeners=PLAINTEXT://\(address(of: node))\(secure)"
    }

    private func quorumSettings(of node: Int, _ port: (Ports) -> Int32) -> [String] {
        let voters = ports.enumerated().map { "\($0 + 1)@127.0.0.1:\(port($1))" }
        return ["node.id=\(node + 1)", "controller.quorum.voters=\(voters.joined(separator: ","))"]
    }
}
