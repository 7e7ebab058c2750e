import Foundation
import SimulationKit
import Testing

/// Clusters of several brokers with one controller, whose ID the others cannot derive from the voters.
@Suite("clusters with a single voter")
struct SingleVoterTests {
    private static func areBothOnline(_ found: Finished) -> Bool {
        found.text.components(separatedBy: "online").count == 3
    }

    @Test("a broker that names the only voter joins its cluster")
    func settings() throws {
        let cluster = try ClusterProcesses(voters: [1])
        try cluster.join(
            2, knowing: [], ["process.roles=broker", "controller.quorum.voters=1@\(cluster.address(1))"])
        try cluster.wait("two brokers", at: 1, "broker", "list", until: Self.areBothOnline)
    }

    @Test(
        "a topology with one metadata service and two storage services is a cluster, whichever starts first")
    func topology() throws {
        let directory = TemporaryDirectory()
        let ports = try (0..<3).map { _ in try Ports.reserve() }
        func service(_ id: Int, _ port: Int) -> String {
            #"{"id": \#(id), "host": "127.0.0.1", "port": \#(port)}"#
        }
        let text = """
            {"services": {"metadata-services": [\(service(1, ports[0]))],
                          "storage-services": [\(service(1, ports[1])), \(service(2, ports[2]))]}}
            """
        try Data(text.utf8).write(to: URL(fileURLWithPath: directory / "services.json"))
        var nodes: [Process] = []
        defer {
            for node in nodes {
                kill(-node.processIdentifier, SIGKILL)
                node.waitUntilExit()
            }
        }
        for id in [2, 1] {
            let node = Programs.process(
                Programs.built("dmq"),
                [
                    "server", "--topology", directory / "services.json", "--set", "node.id=\(id)",
                    "--data-dir",
                    directory / "data-\(id)",
                ])
            node.standardOutput = FileHandle.nullDevice
            node.standardError = FileHandle.nullDevice
            try node.run()
            nodes.append(node)
        }
        var found: Finished?
        for _ in Attempts() {
            if found.map(Self.areBothOnline) == true { break }
            found = try Programs.run(
                Programs.built("dmq"), ["broker", "list", "-b", "127.0.0.1:\(ports[1])", "--timeout", "5s"])
        }
        #expect(Self.areBothOnline(try #require(found)), "\(found?.text ?? "") \(found?.errors ?? "")")
    }
}
