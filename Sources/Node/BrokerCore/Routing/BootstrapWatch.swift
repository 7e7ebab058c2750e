package import Base
internal import SystemIO
internal import Transport

/// Detects clients that bootstrap from one address of a broker, learn the advertised address, and never
/// connect to that: the most common mistake in `advertised.listeners`, about which clients report little.
///
/// Only listeners with an advertised address are watched. A client is identified by its host and client ID;
/// it has arrived when it sends a request that clients send to the leaders of partitions only.
package final class BootstrapWatch: @unchecked Sendable {
    // @unchecked: on the first lane only.

    struct Client: Hashable, Sendable {
        let host: HostAddress
        let clientID: String
    }

    private struct Sighting {
        let since: UInt64
        var count = 0
        var hasCome = false
        var isTold = false
    }

    private var clients: [Client: Sighting] = [:]
    private let logger: Logger

    /// The clients that are remembered; beyond that all are forgotten.
    static let maximumCount = 1_000
    /// A client that requests metadata so often, over so long, does not reach the advertised address.
    static let suspiciousCount = 3
    static let suspiciousNanoseconds: UInt64 = 10_000_000_000

    package init(_ logger: Logger) { self.logger = logger }

    /// A client has reached the advertised address.
    func noteArrival(_ client: Client, now: UInt64) {
        update(client, now: now) { $0.hasCome = true }
    }

    /// A client was told the advertised address.
    ///
    /// - Parameters:
    ///   - used: the address of this node that the client has connected to.
    func noteMetadata(
        _ client: Client, listener: String, advertised: String, used: SocketAddress, now: UInt64
    ) {
        let sighting = update(client, now: now) { $0.count += 1 }
        guard !sighting.hasCome, !sighting.isTold, sighting.count >= Self.suspiciousCount,
            now >= sighting.since &+ Self.suspiciousNanoseconds
        else { return }
        update(client, now: now) { $0.isTold = true }
        logger.log(
            .warn, "a client does not reach the advertised address",
            [
                LogField("listener", listener), LogField("advertised", advertised),
                LogField("peer", client.host), LogField("client", client.clientID),
                LogField(
                    "reason",
                    "it connects to \(used), is told to go to \(advertised), and is not seen there"),
                LogField(
                    "help",
                    "set advertised.listeners to an address that clients can connect to, such as "
                        + "\(listener)://\(used)"),
            ])
    }

    @discardableResult
    private func update(_ client: Client, now: UInt64, _ change: (inout Sighting) -> Void) -> Sighting {
        if clients[client] == nil && clients.count >= Self.maximumCount { clients = [:] }
        var sighting = clients[client] ?? Sighting(since: now)
        change(&sighting)
        clients[client] = sighting
        return sighting
    }
}
