import CBaseline
internal import CommandLineKit

/// The baseline of small batches: nodes in C that check, journal, replicate and write them. Processes and
/// files are gone with this object.
final class BareCluster {
    let ports: [Int32]
    private(set) var children: [OpaquePointer] = []
    private let path: String
    private let directory: WorkDirectory

    /// Returns once every node has reached all others.
    init(nodeCount: Int, partitionCount: Int, _ directory: WorkDirectory) throws {
        self.directory = directory
        path = try directory.makeDirectory("bare")
        ports = try TestedCluster.freePorts(nodeCount)
        for port in ports {
            let ownFirst = [port] + ports.filter { $0 != port }
            let command = [
                String(cString: dmq_own_path()), "broker", "bare-node", "--partitions", "\(partitionCount)",
                "--directory", try directory.makeDirectory("bare/\(port)"),
                "--ports", ownFirst.map { "\($0)" }.joined(separator: ","),
            ]
            children.append(try TestedServer.start(command))
        }
        guard children.map({ dmq_child_port($0) }) == ports else {
            throw BenchmarkError.baselineFailed("a bare node did not start")
        }
    }

    deinit {
        for child in children { _ = dmq_child_end(child, 1) }
        try? directory.remove(path)
    }

    /// `dmq-bench broker bare-node`: turns this process into one node.
    static func serveNode(_ command: ParsedCommand) throws -> Never {
        let words = (command.textIfGiven("ports") ?? "").split(separator: ",")
        let ports = words.map { Int32(UInt16($0) ?? 0) }
        guard !ports.isEmpty, !ports.contains(0) else {
            throw BenchmarkError.wrongOptions("--ports must list ports from 1 to 65535")
        }
        dmq_bare_serve(
            command.text("directory"), Int32(command.integer("partitions")), ports, Int32(ports.count))
    }
}
