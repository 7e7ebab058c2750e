public import Security
internal import Settings
public import SystemIO
internal import Transport

/// Access to a node for other parts of its process.
extension BrokerNode {
    /// Whether clients have to authenticate at a listener.
    public func needsLogin(listener name: String) -> Bool {
        configuration.security.listeners[name] != nil
    }

    /// Where this process reaches its own node as a client; nil for a node without the role broker. With TLS
    /// it is the name that others use, because the certificate is for that.
    public var ownEndpoint: String? {
        guard let ownAddress else { return nil }
        let endpoints = configuration.endpoints(hostName: Machine.hostName) { name in
            listeners.first { $0.name == name }?.address.port
        }
        guard configuration.security.tls.brokers != nil,
            let told = endpoints.first(where: { $0.name == configuration.interBrokerListener })
        else { return "\(ownAddress)" }
        return "\(told.address)"
    }

    private var ownAddress: SocketAddress? {
        guard configuration.roles.contains(.broker),
            let address =
                (listeners.first { $0.name == configuration.interBrokerListener } ?? listeners.first)?
                .address
        else { return nil }
        guard address.host.bytes.allSatisfy({ $0 == 0 }) else { return address }
        return SocketAddress(address.host.isIPv4 ? .ipv4Loopback : .ipv6Loopback, port: address.port)
    }

    /// Whether clients need properties: for a login, or for TLS.
    public func needsProperties(listener name: String) -> Bool {
        needsLogin(listener: name) || configuration.security.tls.listeners[name] != nil
    }

    /// The mechanism for which a user has a credential; for an unknown one that of the others. Not from a
    /// lane.
    public func scramMechanism(of user: String) -> ScramMechanism {
        let users = authentication.users
        return BlockingCall.wait { done in
            let isSent = lanes.first.perform { done(users.mechanism(of: user, $0.core)) }
            if !isSent { done(.sha256) }
        }
    }

    /// Connects to this node without the network. Requests are handled, limited and counted like those of
    /// network clients.
    ///
    /// - Parameters:
    ///   - name: the listener that the connection counts as one of; the first where there is none of it.
    ///   - local: the address that the peer has reached this node at.
    ///   - peer: the client that the requests come from.
    ///   - peerSubject: the subject of its certificate, if it has shown one.
    /// - Returns: an end that blocks. The other comes to its end when the node stops, or where there may be
    ///   no more connections.
    public func connect(
        listener name: String, local: SocketAddress, peer: SocketAddress,
        peerSubject: CertificateSubject? = nil
    ) throws(IOError) -> Socket {
        let ends = try Socket.pair(local: local, peer: peer, peerSubject: peerSubject)
        let listener = listeners.first { $0.name == name } ?? listeners.first
        _ = listener?.take(ends.nonBlocking)
        return ends.blocking
    }
}
