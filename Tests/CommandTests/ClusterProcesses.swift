import Base
import Foundation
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
    ///   - settings: further settings of each voter.
    init(voters: [Int], others: [Int] = [], settings: (Int) -> [String] = { _ in [] }) throws {
        for id in voters { ports[id] = try Self.freePort() }
        let named = voters.map { "\($0)@127.0.0.1:\(port($0))" }.joined(separator: ",")
        for id in voters { try start(id, ["controller.quorum.voters=\(named)"] + settings(id)) }
        for id in others { try join(id, knowing: voters) }
    }

    /// Starts a single node that is configured without any other nodes.
    init(alone id: Int, _ settings: [String] = []) throws {
        ports[id] = try Self.freePort()
        try start(id, settings)
    }

    /// Starts one more node, which is told where some others listen.
    func join(_ id: Int, knowing others: [Int], _ settings: [String] = []) throws {
        ports[id] = try Self.freePort()
        let known = others.map { "127.0.0.1:\(port($0))" }.joined(separator: ",")
        try start(id, ["controller.quorum.bootstrap.servers=\(known)"] + settings)
    }

    /// Starts a node that was stopped, as it was started before.
    /// - Parameter moves: to another port.
    func startAgain(_ id: Int, moves: Bool = false) throws {
        if moves { ports[id] = try Self.freePort() }
        try start(id, settings[id] ?? [])
    }

    /// Starts a node that was stopped with an empty disk.
    func startWithNewDisk(_ id: Int) throws {
        try FileManager.default.removeItem(atPath: directory / "data-\(id)")
        try startAgain(id)
    }

    private func port(_ id: Int) -> Int { ports[id] ?? 0 }

    func address(_ id: Int) -> String { "127.0.0.1:\(port(id))" }

    /// A port at which nothing listens, like the two behind it: nodes have to be told of each other before
    /// they do. It stays free while a node starts anew, as the kernel gives outgoing connections higher ones.
    static func freePort() throws -> Int {
        while true {
            let number = portCount.withLock { count in
                count += 1
                return Int(getpid()) + count
            }
            let first = 20_000 + number % 3_000 * 4
            let areFree = (first..<first + 3).allSatisfy { port in
                (try? withReservedPort(port) { _ in true }) ?? false
            }
            if areFree { return first }
        }
    }

    private static let portCount = Locked(0)

    /// Runs `body` with a port at which connections are refused: it is bound, but nothing listens.
    /// - Parameter port: 0: any.
    static func withReservedPort<Value>(_ port: Int = 0, _ body: (Int) throws -> Value) throws -> Value {
        let socket = socket(AF_INET, Int32(SOCK_STREAM.rawValue), 0)
        defer { close(socket) }
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_addr.s_addr = inet_addr("127.0.0.1")
        address.sin_port = UInt16(port).bigEndian
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        let result = withUnsafeMutablePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                bind(socket, $0, length) == 0 ? getsockname(socket, $0, &length) : -1
            }
        }
        guard result == 0 else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EADDRINUSE) }
        return try body(Int(UInt16(bigEndian: address.sin_port)))
    }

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

    /// Sends a signal to a node, such as SIGSTOP.
    func signal(_ id: Int, _ number: Int32) {
        if let process = processes[id] { kill(-process.processIdentifier, number) }
    }

    deinit { for id in processes.keys { stop(id) } }

    /// Runs `dmq` against one of the nodes.
    @discardableResult
    func dmq(_ arguments: String..., at id: Int) throws -> Finished {
        try Programs.run(
            Programs.built("dmq"), arguments, environment: ["DMQ_BOOTSTRAP": "127.0.0.1:\(port(id))"])
    }

    /// Asks until the answer is as it should be; each attempt is a program's run.
    func wait(_ what: String, at id: Int, _ arguments: String..., until isGood: (Finished) -> Bool) throws {
        var last: Finished?
        for _ in 0..<300 {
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
