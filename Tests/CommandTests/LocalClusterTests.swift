import Foundation
import SimulationKit
import Testing

@Suite("dmq up, dmq chaos and dmq cluster format")
struct LocalClusterTests {
    /// A running `dmq up 3`, which ends with its owner.
    private final class Cluster {
        let directory = TemporaryDirectory()
        let port: Int
        private let process: Process

        init() throws {
            port = try Ports.reserve()
            process = Programs.process(
                Programs.built("dmq"),
                ["up", "3", "--dir", directory.path, "--port", "\(port)", "--restart", "100ms"])
            process.standardOutput = FileHandle.nullDevice
            try process.run()
        }

        var servers: String { (0..<3).map { "127.0.0.1:\(port + $0)" }.joined(separator: ",") }

        @discardableResult
        func dmq(_ arguments: String..., input: String = "") throws -> Finished {
            try Programs.run(
                Programs.built("dmq"), arguments, input: Data(input.utf8),
                environment: ["DMQ_BOOTSTRAP": servers])
        }

        /// As its members have it; nil while there is none.
        func controller() throws -> Int? {
            let found = try dmq("cluster", "info", "--json", "--timeout", "2s")
            guard found.status == 0, let id = try found.objects().first?["controller"] as? Int, id > 0 else {
                return nil
            }
            return id
        }

        /// The state of a node's process as proc_pid_stat(5) has it: `T` is stopped by a signal.
        func state(_ id: Int) throws -> Character? {
            let file = try Data(contentsOf: URL(fileURLWithPath: directory / "cluster.json"))
            let cluster = try JSONSerialization.jsonObject(with: file) as? NSDictionary
            let nodes = cluster?["nodes"] as? [NSDictionary] ?? []
            let node = nodes.first { $0["id"] as? Int == id }
            guard let processID = node?["pid"] as? Int, processID > 0 else { return nil }
            let text = try String(contentsOfFile: "/proc/\(processID)/stat", encoding: .utf8)
            return text.split(separator: ")").last?.dropFirst().first
        }

        /// The nodes that each node is cut off from.
        func isolated() -> [String] {
            (1...3).map { id in
                (try? String(contentsOfFile: directory / "node-\(id).isolated", encoding: .utf8)) ?? ""
            }
        }

        /// Runs a command until it prints a line, then sends it a signal.
        /// - Parameter during: called before the signal.
        /// - Returns: the exit status, and everything that it has printed.
        func interrupt(
            _ arguments: String..., with signal: Int32, during: () throws -> Void
        ) throws -> (status: Int32, text: String) {
            let process = Programs.process(
                Programs.built("dmq"), arguments + ["--dir", directory.path])
            let output = Pipe()
            process.standardOutput = output
            try process.run()
            var text = output.fileHandleForReading.availableData
            let result = Result { try during() }
            kill(-process.processIdentifier, signal)
            text += output.fileHandleForReading.readDataToEndOfFile()
            process.waitUntilExit()
            try result.get()
            return (process.terminationStatus, String(decoding: text, as: UTF8.self))
        }

        func log(_ id: Int) -> String {
            (try? String(contentsOfFile: directory / "node-\(id).log", encoding: .utf8)) ?? ""
        }

        deinit {
            // As Ctrl-C does, for the whole group: `timeout` itself may not hear it.
            kill(-process.processIdentifier, SIGTERM)
            process.waitUntilExit()
        }
    }

    private func wait<Value>(_ what: String, for value: () throws -> Value?) throws -> Value {
        for _ in Attempts() {
            if let found = try value() { return found }
        }
        Issue.record("no \(what)")
        throw CancellationError()
    }

    @Test("three nodes serve, and go on when one is killed, stands still or is cut off")
    func chaos() throws {
        let cluster = try Cluster()
        _ = try wait("healthy cluster") {
            try cluster.dmq("cluster", "health").lines.first { $0.contains("all is well: 3 brokers") }
        }
        #expect(try cluster.dmq("topic", "create", "events", "--partitions", "3").status == 0)
        var expected: Set<String> = []
        func write(_ text: String) throws {
            // Its partition's broker may be on its way back.
            _ = try wait("answer to \(text)") {
                try cluster.dmq("produce", "events", "--timeout", "5s", input: text + "\n").status == 0
                    ? true : nil
            }
            expected.insert(text)
        }
        try write("before")
        let first = try wait("controller") { try cluster.controller() }
        let killed = try cluster.dmq("chaos", "kill-leader", "--dir", cluster.directory.path)
        #expect(killed.status == 0 && killed.text.contains("node \(first) was killed"), "\(killed.errors)")
        try write("after a kill")
        for what in ["pause", "partition"] {
            let done = try cluster.dmq("chaos", what, "--for", "1500ms", "--dir", cluster.directory.path)
            #expect(done.status == 0 && done.lines.count == 2, "\(done.errors)")
            try write("after a \(what)")
        }
        let read = try wait("records of all brokers") {
            let found = try cluster.dmq("consume", "events", "-e", "--timeout", "5s")
            return found.status == 0 && found.lines.count >= expected.count ? found : nil
        }
        #expect(Set(read.lines) == expected, "\(cluster.log(1))")
        for signal in [SIGINT, SIGTERM] {
            let paused = try cluster.interrupt("chaos", "pause", "2", "--for", "1h", with: signal) {
                // The signal takes effect when the node has its next turn.
                _ = try wait("pause of node 2") {
                    _ = try cluster.dmq("version")
                    return try cluster.state(2) == "T" ? true : nil
                }
            }
            #expect(paused.text.contains("node 2 goes on") && paused.status == 0, "\(paused)")
            #expect(try cluster.state(2) != "T")
            let apart = try cluster.interrupt("chaos", "partition", "3", "--for", "1h", with: signal) {
                #expect(cluster.isolated() == ["3", "3", "1 2"])
            }
            #expect(apart.text.contains("node 3 is connected again") && apart.status == 0, "\(apart)")
            #expect(cluster.isolated() == ["", "", ""])
        }
        let second = try cluster.dmq("up", "--dir", cluster.directory.path, "--port", "1")
        #expect(second.status == 1 && second.errors.contains("already"), "\(second.errors)")
        let wrong = try cluster.dmq("chaos", "kill", "7", "--dir", cluster.directory.path)
        #expect(wrong.status == 1 && wrong.errors.contains("has no node 7; it has 1, 2, 3"))
    }

    @Test("a cluster that cannot start says why and ends with status 1")
    func failure() throws {
        let directory = TemporaryDirectory()
        let port = try Ports.reserve()
        func up(_ arguments: String...) throws -> Finished {
            try Programs.run(
                Programs.built("dmq"), ["up", "1", "--dir", directory / "c", "--port", "\(port)"] + arguments)
        }
        let unknown = try up("--set", "foo=bar")
        #expect(unknown.status == 1 && unknown.errors.contains("--set number 1: a key that may be"))
        // Valid by itself, and refused by the node.
        let listener = try up("--set", "controller.listener.names=PLAINTEXT")
        #expect(listener.status == 1 && listener.errors.contains("node 1 has ended"), "\(listener.errors)")
        #expect(!listener.text.contains("a cluster of"))
    }

    @Test("directories are given to a cluster once, and refused to another")
    func format() throws {
        let directory = TemporaryDirectory()
        func format(_ id: String) throws -> Finished {
            try Programs.run(
                Programs.built("dmq"),
                ["cluster", "format", "--data-dir", directory / "data", "--cluster-id", id, "--json"])
        }
        let first = try format("NEW")
        let id = try #require(try first.objects().first?["clusterID"] as? String)
        #expect(first.status == 0 && id.count == 22)
        #expect(try format(id).objects().first?["clusterID"] as? String == id)
        let other = try format("another")
        #expect(other.status == 1 && other.errors.contains("belongs to cluster \(id)"), "\(other.errors)")
        #expect(try format("a b").errors.contains("NEW draws one"))
    }

    @Test("an operator gives the IDs of the cluster and of each directory, as with Kafka's tool")
    func ownIDs() throws {
        let directory = TemporaryDirectory()
        let paths = ["one", "two"].map { directory / $0 }
        let ids = ["JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A"]
        func format(_ arguments: String...) throws -> Finished {
            try Programs.run(
                Programs.built("dmq"),
                ["cluster", "format", "--data-dir", paths.joined(separator: ",")] + arguments)
        }
        func written() throws -> [[String]] {
            try paths.map { path in
                try String(contentsOfFile: path + "/meta.properties", encoding: .utf8)
                    .split(separator: "\n").map(String.init).filter { $0.contains(".id=") }.sorted()
            }
        }
        let first = try format(
            "-t", "prod.eu:1", "--directory-id", ids[0], "--directory-id", ids[1], "--set", "node.id=4")
        #expect(first.status == 0 && first.lines.first == "cluster prod.eu:1, node 4", "\(first.errors)")
        let expected = ids.map { ["cluster.id=prod.eu\\:1", "directory.id=\($0)", "node.id=4"] }
        #expect(try written() == expected)
        // The same again changes nothing, other IDs are refused.
        #expect(try format("--directory-id", ids[0], "--set", "node.id=4").status == 0)
        let other = try format("--directory-id", ids[1], "--set", "node.id=4")
        #expect(other.status == 1 && other.errors.contains("has the ID \(ids[0]) already"), "\(other.errors)")
        #expect(try written() == expected)
        for wrong in ["x", "AAAAAAAAAAAAAAAAAAAAAQ"] {
            #expect(try format("--directory-id", wrong).status == 2)
        }
        let many = ids + ["07R5amHmR32VDA6jHkGbTA"]
        let refused = try Programs.run(
            Programs.built("dmq"),
            ["cluster", "format", "--data-dir", paths[0]] + many.flatMap { ["--directory-id", $0] })
        #expect(refused.status == 2 && refused.errors.contains("log.dirs has no directory for it"))
    }
}
