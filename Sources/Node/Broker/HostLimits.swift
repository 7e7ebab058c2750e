internal import Base
internal import NodeLinks
internal import SystemIO
internal import Transport

/// Resolves the host names in the settings for connection limits, because connections have addresses only.
/// Names are looked up again from time to time, because nodes come late and move. On the first lane.
final class HostLimits {
    private let lane: Lane
    private let resolver: NameResolver
    private let logger: Logger
    /// The result of the last look-up; empty if it has failed.
    private var known: [String: [HostAddress]] = [:]
    /// Names whose look-up is under way or recent.
    private var current: Set<String> = []

    private static let refreshMilliseconds: Int64 = 10_000

    /// - Parameter lane: the first one.
    init(_ lane: Lane, _ resolver: NameResolver, _ logger: Logger) {
        self.lane = lane
        self.resolver = resolver
        self.logger = logger
    }

    /// The addresses of a host, as far as they are known.
    /// - Parameter found: called when the name is resolved, and when that is due again: call this again.
    func addresses(of name: String, found: @escaping () -> Void) -> [HostAddress] {
        if let host = HostAddress(name) { return [host] }
        if current.insert(name).inserted {
            resolver.resolve(NodeAddress(host: name, port: 0), lane) { [weak self] result in
                self?.takeResult(result, of: name, found)
            }
        }
        return known[name] ?? []
    }

    private func takeResult(
        _ result: Result<[SocketAddress], IOError>, of name: String, _ found: @escaping () -> Void
    ) {
        if case .failure(let error) = result, known[name]?.isEmpty != true {
            logger.log(
                .warn, "host in a setting for connection limits not resolved, its entry has no effect",
                [LogField("host", name), LogField("reason", error)])
        }
        known[name] = (try? result.get())?.map(\.host) ?? []
        lane.schedule(afterMilliseconds: Self.refreshMilliseconds) { [weak self] in
            self?.current.remove(name)
            found()
        }
        found()
    }
}
