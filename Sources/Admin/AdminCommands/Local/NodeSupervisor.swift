import Base
internal import CommandSupport
import SystemIO

/// Runs the nodes of a local cluster as processes, and starts again those that are killed.
final class NodeSupervisor: @unchecked Sendable {
    // @unchecked: mutable state is behind a lock.

    private let cluster: Locked<LocalCluster>
    private let isStopping = Locked(false)
    private let failure = Locked<String?>(nil)
    private let isServing = Locked(false)
    private let settings: [String]
    private let restartNanoseconds: UInt64
    /// Before a node that was killed starts again.
    private let restartPause = Pause()
    private let threads: WorkerThreads
    private let program = "/proc/self/exe"

    /// - Parameter settings: `KEY=VALUE`, for all nodes.
    init(_ cluster: LocalCluster, settings: [String], restartMilliseconds: Int64) {
        self.cluster = Locked(cluster)
        self.settings = settings
        restartNanoseconds = .nanoseconds(milliseconds: restartMilliseconds)
        threads = WorkerThreads(limit: cluster.nodes.count, name: "dmq-node")
    }

    /// Why the first node has ended that did so by itself: it is not started again.
    var firstFailure: String? { failure.withLock { $0 } }

    func start(_ nodes: [LocalCluster.Node]) throws {
        for node in nodes { _ = try threads.submit { [self] in keepRunning(node) } }
    }

    /// The cluster serves clients: from now on the end of a node is a message, and does not end the others.
    func noteServing() { isServing.withLock { $0 = true } }

    /// Collects the ended children that are not nodes, which the first process of a container inherits.
    func collectOrphans() {
        // Nodes are started under this lock, so each has its ID in the list by now.
        cluster.withLock { cluster in
            ChildProcess.collectOrphans { id in cluster.nodes.contains { $0.processID == id } }
        }
    }

    /// Ends all nodes in order, and returns when they have ended.
    func stop() {
        isStopping.withLock { $0 = true }
        restartPause.end()
        for node in cluster.withLock({ $0.nodes }) where node.processID > 0 {
            // A paused process cannot end.
            try? ChildProcess.send(.resume, to: node.processID)
            try? ChildProcess.send(.terminate, to: node.processID)
        }
        threads.finish()
        try? cluster.withLock { cluster in
            for index in cluster.nodes.indices { cluster.nodes[index].processID = 0 }
            try cluster.save()
        }
    }

    /// Runs a node until it ends by itself or `stop` is called.
    private func keepRunning(_ node: LocalCluster.Node) {
        let logPath = cluster.withLock { $0.logPath(node.id) }
        while !isStopping.withLock({ $0 }) {
            do {
                let logStart = LogTail.byteCount(logPath)
                guard let end = try launch(node)?.wait() else { return }
                if isStopping.withLock({ $0 }) { return }
                // One that cannot start will not do so the next time either.
                if case .exited = end {
                    let reason = LogTail.reason(logPath, from: logStart) ?? "\(end)"
                    return fail("node \(node.id) has ended: \(reason) (its log: \(logPath))")
                }
                say("node \(node.id) \(end)")
            } catch {
                return fail("node \(node.id) cannot be started: \(error)")
            }
            restartPause.wait(nanoseconds: restartNanoseconds)
            if !isStopping.withLock({ $0 }) { say("node \(node.id) starts again") }
        }
    }

    private func fail(_ reason: String) {
        failure.withLock { $0 = $0 ?? reason }
        if isServing.withLock({ $0 }) { say(reason) }
    }

    /// - Returns: nil if the cluster is being stopped: `stop` ends the processes that it finds under the
    ///   lock.
    private func launch(_ node: LocalCluster.Node) throws -> ChildProcess? {
        try cluster.withLock { cluster in
            if isStopping.withLock({ $0 }) { return nil }
            let own = cluster.settings(of: node)
            let child = try ChildProcess(
                program,
                ["server", "--listen", "127.0.0.1:\(node.port)", "--data-dir", cluster.dataPath(node.id)]
                    + ["--\(Subcommand.ignoreEnvironment)"] + (own + settings).flatMap { ["--set", $0] },
                logPath: cluster.logPath(node.id))
            for index in cluster.nodes.indices where cluster.nodes[index].id == node.id {
                cluster.nodes[index].processID = child.id
            }
            try cluster.save()
            return child
        }
    }

    private func say(_ text: String) { _ = try? StandardStream.output.write("\(text)\n") }
}

/// The end of a node's log file.
private enum LogTail {
    private static let maximumByteCount = 16 << 10

    static func byteCount(_ path: String) -> Int64 {
        (try? PosixFileSystem().attributes(of: path)?.byteCount).flatMap { $0 } ?? 0
    }

    /// The message with which a program has ended, else its last line; nil where it has written nothing.
    /// - Parameter start: where the log was when the program was started.
    static func reason(_ path: String, from start: Int64) -> String? {
        guard let file = try? PosixFileSystem().open(path, .read), let end = try? file.byteCount(),
            end > start
        else { return nil }
        let first = max(start, end - Int64(maximumByteCount))
        let buffer = IOBuffer(byteCount: maximumByteCount)
        guard let count = try? file.read(into: buffer, 0..<Int(end - first), at: first) else { return nil }
        let text = String(decoding: [UInt8](copying: buffer.bytes.extracting(0..<count)), as: UTF8.self)
        let lines = text.split(separator: "\n")
        let prefix = "dmq: "
        return lines.last { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }
            ?? lines.last.map(String.init)
    }
}
