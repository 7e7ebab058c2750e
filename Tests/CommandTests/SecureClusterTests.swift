import Foundation
import SimulationKit
import Testing

/// Three nodes whose listeners all use SASL, as docs/reference/security.md describes them.
@Suite("A cluster with authentication", .serialized)
struct SecureClusterTests {
    /// The nodes of one cluster, which end with their owner.
    private final class Nodes {
        let directory = TemporaryDirectory()
        private var processes: [Int: Process] = [:]
        private let ports: [Int: (nodes: Int, clients: Int)]

        init(_ ids: [Int]) throws {
            var ports: [Int: (nodes: Int, clients: Int)] = [:]
            for id in ids { ports[id] = (try Ports.reserve(), try Ports.reserve()) }
            self.ports = ports
        }

        private func file(_ id: Int, user: String, password: String, isVoter: Bool) throws -> String {
            let own = try #require(ports[id])
            let voters = [1, 2, 3].map { "\($0)@127.0.0.1:\(ports[$0]?.nodes ?? 0)" }.joined(separator: ",")
            let login =
                "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"\(user)\""
                + " password=\"\(password)\";"
            let text = """
                node.id=\(id)
                process.roles=\(isVoter ? "broker,controller" : "broker")
                listeners=NODES://127.0.0.1:\(own.nodes),CLIENTS://127.0.0.1:\(own.clients)
                listener.security.protocol.map=NODES:SASL_PLAINTEXT,CLIENTS:SASL_PLAINTEXT
                inter.broker.listener.name=NODES
                controller.quorum.voters=\(voters)
                listener.name.nodes.scram-sha-256.sasl.jaas.config=\(login)
                log.dirs=\(directory / "data-\(id)")
                connections.max.reauth.ms=4000
                """
            let path = directory / "node-\(id).properties"
            try text.write(toFile: path, atomically: true, encoding: .utf8)
            return path
        }

        func format(_ id: Int) throws {
            let path = try file(id, user: "node", password: "secret", isVoter: true)
            let done = try Programs.run(
                Programs.built("dmq"),
                ["cluster", "format", "--config", path, "--add-scram", "SCRAM-SHA-256=[name=node]"],
                input: Data("secret\r\n".utf8))
            #expect(done.status == 0, "\(done.errors)")
        }

        func start(_ id: Int, user: String = "node", password: String = "secret", isVoter: Bool = true) throws
        {
            let path = try file(id, user: user, password: password, isVoter: isVoter)
            let process = Programs.process(Programs.built("dmq"), ["server", "--config", path])
            let log = directory / "log-\(id)"
            try Data().write(to: URL(fileURLWithPath: log))
            process.standardOutput = FileHandle.nullDevice
            process.standardError = try FileHandle(forWritingTo: URL(fileURLWithPath: log))
            try process.run()
            processes[id] = process
        }

        func log(_ id: Int) -> String {
            (try? String(contentsOfFile: directory / "log-\(id)", encoding: .utf8)) ?? ""
        }

        func stopAll() {
            for process in processes.values {
                kill(-process.processIdentifier, SIGKILL)
                process.waitUntilExit()
            }
            processes = [:]
        }

        deinit { stopAll() }

        func dmq(
            _ arguments: [String], user: String = "node", password: String = "secret", input: String = ""
        ) throws -> Finished {
            let login = ["-X", "sasl.username=\(user)", "-X", "sasl.password=\(password)"]
            return try Programs.run(
                Programs.built("dmq"), arguments + login, input: Data(input.utf8),
                environment: ["DMQ_BOOTSTRAP": "127.0.0.1:\(ports[1]?.clients ?? 0)"])
        }
    }

    @Test("nodes find each other after a start of all, and no host joins without the password")
    func cluster() throws {
        let nodes = try Nodes([1, 2, 3, 4])
        for id in 1...3 { try nodes.format(id) }
        for id in 1...3 { try nodes.start(id) }
        // The first broker answers before the others have registered.
        let create = ["topic", "create", "events", "--replicas", "3", "--timeout", "60s"]
        var made = try nodes.dmq(create)
        for _ in Attempts() {
            guard made.errors.contains("needs 3 brokers") || made.errors.contains("are fenced") else { break }
            made = try nodes.dmq(create)
        }
        #expect(made.status == 0, "\(made.errors)\n\(nodes.log(1))")
        let added = try nodes.dmq(["user", "add", "second"], input: "other\n")
        #expect(added.status == 0, "\(added.errors)")
        // The command waits until all brokers know the topic, and so the user.
        #expect(try nodes.dmq(["topic", "create", "later"]).status == 0)
        // The new user is in the metadata log only, which no node can take for committed when all start.
        nodes.stopAll()
        for id in 1...3 { try nodes.start(id, user: "second", password: "other") }
        let sent = try nodes.dmq(
            ["produce", "events", "--timeout", "60s"], user: "second", password: "other", input: "hello\n")
        #expect(sent.status == 0, "\(sent.errors)\n\(nodes.log(1))")
        try nodes.start(4, user: "second", password: "guess", isVoter: false)
        while !nodes.log(4).contains("authentication failed") {
            try #require(nodes.log(4).count < 100_000, "node 4 does not try to join")
        }
        #expect(!nodes.log(4).contains("logs recovered"))
        let refused = try nodes.dmq(["topic", "list"], user: "second", password: "guess")
        #expect(refused.status == 1 && refused.errors.contains("check user, password"), "\(refused.errors)")
        #expect((1...3).allSatisfy { !nodes.log($0).contains("other\"") })
        // Nodes renew their sessions in time.
        #expect((1...3).allSatisfy { !nodes.log($0).contains("the session has ended") })
    }
}
