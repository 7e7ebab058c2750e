internal import Base
internal import BrokerCore
internal import Settings
internal import SystemIO

/// Cuts this node off from others, as if the network between them had failed, to test how a cluster reacts.
/// The file `dmq.isolation.file` names the nodes and is read ten times a second: `2` cuts both directions,
/// `>2` only the requests of this node to node 2.
final class Isolation {
    private unowned let lanes: BrokerLanes
    private let path: String
    private let fileSystem: any FileSystem

    private static let lookMilliseconds: Int64 = 100
    private static let maximumByteCount = 4096

    /// Nil if no such file is set.
    init?(_ lanes: BrokerLanes, _ fileSystem: any FileSystem) {
        guard let path = lanes.first.core.settings[BrokerSettings.isolationFile] else { return nil }
        self.lanes = lanes
        self.path = path
        self.fileSystem = fileSystem
    }

    /// Reads the file from now on. On the first lane.
    func start() {
        let words = read().split { !$0.isNumber && $0 != ">" }
        let ignored = Set(words.compactMap { Int32($0) })
        let unreachable = Set(words.compactMap { Int32($0.drop { $0 == ">" }) })
        for lane in lanes.all { lane.perform { $0.core.peers.isolate(from: unreachable, ignoring: ignored) } }
        lanes.first.core.lane.schedule(afterMilliseconds: Self.lookMilliseconds) { [weak self] in
            self?.start()
        }
    }

    /// A file that cannot be read isolates no node.
    private func read() -> String {
        guard let file = try? fileSystem.open(path, .read), let size = try? file.byteCount() else {
            return ""
        }
        let byteCount = min(Int(size), Self.maximumByteCount)
        let buffer = IOBuffer(byteCount: max(byteCount, 1))
        guard let count = try? file.read(into: buffer, 0..<byteCount, at: 0) else { return "" }
        return String(decoding: (0..<count).map { buffer.byte(at: $0) }, as: UTF8.self)
    }
}
