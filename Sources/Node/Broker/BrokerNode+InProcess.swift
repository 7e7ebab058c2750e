internal import BrokerCore
internal import ClusterMetadata
public import KafkaProtocol
internal import NodeLinks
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

    /// Whether HTTP clients of a listener can log in with a password, and not only with a token.
    public func takesPasswords(listener name: String) -> Bool {
        configuration.security.listeners[name]?.takesPasswords ?? true
    }

    /// The mechanism of a listener that checks the password of an HTTP user; nil if it has none. Not from a
    /// lane.
    public func passwordMechanism(of user: String, listener name: String) -> SaslMechanism? {
        let users = authentication.users
        let listener = SaslListener.withinProcess(of: configuration.security.listeners[name], nil)
        return BlockingCall.wait { done in
            let isSent = lanes.first.perform { lane in
                let credentials = users.credentials(lane.core).scramCredentials(of: user)
                done(
                    listener.passwordMechanism(
                        of: user, scram: users.mechanism(of: user, lane.core),
                        hasCredential: !credentials.isEmpty))
            }
            if !isSent { done(.scram(.sha256)) }
        }
    }

    /// Explains why a request was denied on a resource, for responses that have no message. Describe stands
    /// in for APIs that need no permission but to disclose details.
    public func explainDenial(of key: APIKey, to user: String, on type: ResourceType, _ resource: String)
        -> String
    {
        let permissions = lanes.apis[key.rawValue]?.access.alternatives ?? []
        let needed = permissions.last { $0.type == type } ?? permissions.last
        return denialText(user: user, operation: (needed?.operation ?? .describe).name, resource: resource)
    }

    /// Connects to this node without the network. Requests are handled, limited and counted like those of
    /// network clients, but the connection does not count towards `max.connections`.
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
        _ = listener?.acceptConnection(ends.nonBlocking)
        return ends.blocking
    }
}
