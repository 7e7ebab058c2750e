import Foundation
import SimulationKit
import Testing

/// Nodes of one cluster, each a `dmq server` of its own, which end with their owner.
final class ClusterProcesses {
    let directory = TemporaryDirectory()
    private(set) var ports: [Int: Int] = [:]
    private var processes: [Int: Process] = [:]
    private var settings: [Int: [String]] = [:]

    /// - Parameters:
    ///   - voters: node IDs of those that keep the metadata from the beginning.
    ///   - others: that follow them.
    ///   - settings: further settings of each node.
    init(voters: [Int], others: [Int] = [], settings: (Int) -> [String] = { _ in [] }) throws {
        for id in voters { ports[id] = try Ports.reserve() }
        let named = voters.map { "\($0)@127.0.0.1:\(port($0))" }.joined(separator: ",")
        for id in voters { try start(id, ["controller.quorum.voters=\(named)"] + settings(id)) }
        for id in others { try join(id, knowing: voters, settings(id)) }
    }

    /// Starts a single node that is configured without any other nodes.
    init(alone id: Int, _ settings: [String] = []) throws {
        ports[id] = try Ports.reserve()
        try start(id, settings)
    }

    /// Starts one more node, which is told where some others listen.
    func join(_ id: Int, knowing others: [Int], _ settings: [String] = []) throws {
        ports[id] = try Ports.reserve()
        let known = others.map { "127.0.0.1:\(port($0))" }.joined(separator: ",")
        try start(id, ["controller.quorum.bootstrap.servers=\(known)"] + settings)
    }

    /// Starts a node that was stopped, as it was started before.
    /// - Parameter moves: to another port.
    func startAgain(_ id: Int, moves: Bool = false) throws {
        if moves { ports[id] = try Ports.reserve() }
        try start(id, settings[id] ?? [])
    }

    /// Starts a node that was stopped with an empty disk.
    func startWithNewDisk(_ id: Int) throws {
        try FileManager.default.removeItem(atPath: directory / "data-\(id)")
        try startAgain(id)
    }

    private func port(_ id: Int) -> Int { ports[id] ?? 0 }

    func address(_ id: Int) -> String { "127.0.0.1:\(port(id))" }

    private func start(_ id: Int, _ settings: [String]) throws {
        let process = Programs.process(
            Programs.built("dmq"),
            ["server", "--listen", "127.0.0.1:\(port(id))", "--data-dir", directory / "data-\(id)"]
                + (["node.id=\(id)"] + settings).flatMap { ["--set", $0] })
        let log = directory / "log-\(id)"
        try Data().write(to: URL(fileURLWithPath: log))
        process.standardOutput = FileHandle.nullDevice
        process.standardError = try FileHandle(forWritingTo: URL(fileURLWithPath: log))
        try process.run()
        processes[id] = process
        self.settings[id] = settings
    }

    /// What a node has written down, for tests that fail.
    func log(_ id: Int) -> String {
        (try? String(contentsOfFile: directory / "log-\(id)", encoding: .utf8)) ?? ""
    }

    func stop(_ id: Int) {
        guard let process = processes.removeValue(forKey: id) else { return }
        kill(-process.processIdentifier, SIGKILL)
        process.waitUntilExit()
    }

    /// Returns when all threads of a node stand still. After SIGSTOP alone, some run on for a while.
    func suspend(_ id: Int) throws {
        let parent = try #require(processes[id]).processIdentifier
        kill(-parent, SIGSTOP)
        func read(_ path: String) -> String { (try? String(contentsOfFile: path, encoding: .utf8)) ?? "" }
        // The node is the child of `timeout`.
        let pid = try #require(read("/proc/\(parent)/task/\(parent)/children").split(separator: " ").first)
        for _ in Attempts() {
            let threads = try FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/task")
            if threads.allSatisfy({ read("/proc/\(pid)/task/\($0)/stat").contains(") T ") }) { return }
        }
        Issue.record("node \(id) does not stand still")
    }

    func resume(_ id: Int) {
        if let process = processes[id] { kill(-process.processIdentifier, SIGCONT) }
    }

    deinit { for id in processes.keys { stop(id) } }

    /// Runs `dmq` against one of the nodes.
    @discardableResult
    func dmq(_ arguments: String..., at id: Int) throws -> Finished {
        try Programs.run(
            Programs.built("dmq"), arguments, environment: ["DMQ_BOOTSTRAP": "127.0.0.1:\(port(id))"])
    }

    /// Asks until the answer is as it should be.
    func wait(_ what: String, at id: Int, _ arguments: String..., until isGood: (Finished) -> Bool) throws {
        var last: Finished?
        for _ in Attempts() {
            let found = try Programs.run(
                Programs.built("dmq"), arguments + ["--timeout", "5s"],
                environment: ["DMQ_BOOTSTRAP": "127.0.0.1:\(port(id))"])
            if isGood(found) { return }
            last = found
        }
        Issue.record("\(what): \(last?.text ?? "") \(last?.errors ?? "")\n\(log(id))")
        throw CancellationError()
    }

    /// Waits until a node knows so many brokers that are online.
    func waitForBrokers(_ count: Int, at id: Int) throws {
        try wait("\(count) brokers are online", at: id, "broker", "list") { finished in
            finished.lines.count { $0.contains("online") } == count
        }
    }
}
