internal import Base
internal import NodeLinks
internal import SystemIO
internal import Transport

/// Resolves the host names in the settings for connection limits, because connections have addresses only.
/// Each name is looked up once. On the first lane.
final class HostLimits {
    private let lane: Lane
    private let resolver: NameResolver
    private let logger: Logger
    /// Empty while a look-up is under way, or if it has failed.
    private var known: [String: [HostAddress]] = [:]

    /// - Parameter lane: the first one.
    init(_ lane: Lane, _ resolver: NameResolver, _ logger: Logger) {
        self.lane = lane
        self.resolver = resolver
        self.logger = logger
    }

    /// The addresses of a host, as far as they are known.
    /// - Parameter found: called when the name is resolved: call this again.
    func addresses(of name: String, found: @escaping () -> Void) -> [HostAddress] {
        if let host = HostAddress(name) { return [host] }
        if let hosts = known[name] { return hosts }
        known[name] = []
        resolver.resolve(NodeAddress(host: name, port: 0), lane) { [weak self, logger] result in
            switch result {
            case .success(let addresses):
                self?.known[name] = addresses.map(\.host)
                found()
            case .failure(let error):
                logger.log(
                    .warn, "host in a setting for connection limits not resolved, its entry has no effect",
                    [LogField("host", name), LogField("reason", error)])
            }
        }
        return []
    }
}
