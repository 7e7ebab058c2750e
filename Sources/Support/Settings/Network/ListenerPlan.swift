internal import Base

/// One listener of a node, with the address that it binds and the one that it advertises.
public struct Listener: Sendable, Equatable {
    /// The listener name in upper case.
    public let name: String
    public let securityProtocol: SecurityProtocol
    /// The address to bind.
    public let bind: HostAndPort
    /// The address published to clients, or to other nodes for a controller listener; nil if none is
    /// published. An empty host stands for the machine's name, and port 0 for the port that was bound.
    public let advertised: HostAndPort?
    /// Whether this is a controller listener, which only nodes use and which is not advertised to clients.
    public let isController: Bool
}

extension Listener {
    /// Whether the listener binds or advertises this port.
    public func hasPort(_ port: UInt16) -> Bool { port == bind.port || port == advertised?.port }

    /// Whether `server` certainly is this listener's address. Other names of this machine are not recognized.
    fileprivate func isReached(at server: HostAndPort) -> Bool {
        if server == advertised { return true }
        let isLocal = ["localhost", "127.0.0.1", "::1"].contains(server.host)
        let host: String = server.host == "localhost" ? "127.0.0.1" : server.host
        let isBound: Bool = bind.host == server.host || bind.host == host
        return server.port == bind.port && (isBound || isLocal && bind.isWildcard)
    }
}

/// The validated network configuration of a node, derived from `listeners` and related settings.
public struct ListenerPlan: Sendable, Equatable {
    /// All listeners, in the order of the setting `listeners`.
    public let listeners: [Listener]
    /// The name of the inter-broker listener; nil if the node is not a broker.
    public let interBroker: String?
    /// The listeners that this node publishes as a voter. It connects to the first of them on other nodes.
    public let quorumListeners: [String]
    /// The security protocol of the first of `quorumListeners`, on this node and on others.
    public let controllerSecurity: SecurityProtocol
    /// The configured voters; nil if the node is the only voter or finds the quorum through
    /// `bootstrapServers`.
    public let voters: [QuorumVoter]?
    /// The addresses through which the node finds the controllers if no voters are configured. Empty if the
    /// setting only names this node's own listener, as the sample file of Kafka 4 does.
    public let bootstrapServers: [HostAndPort]
    public let roles: Set<NodeRole>

    /// - Throws: all conflicts between the settings.
    public init(_ values: SettingValues) throws(SettingErrors) {
        var reader = ListenerPlanReader(values: values)
        let plan = reader.read()
        guard let plan, reader.errors.isEmpty else { throw SettingErrors(errors: reader.errors) }
        self = plan
    }

    fileprivate init(
        listeners: [Listener], interBroker: String?, quorumListeners: [String],
        controllerSecurity: SecurityProtocol, voters: [QuorumVoter]?, bootstrapServers: [HostAndPort],
        roles: Set<NodeRole>
    ) {
        self.quorumListeners = quorumListeners
        self.controllerSecurity = controllerSecurity
        self.bootstrapServers = bootstrapServers
        self.listeners = listeners
        self.interBroker = interBroker
        self.voters = voters
        self.roles = roles
    }
}

/// Builds a `ListenerPlan` from settings and collects all errors.
private struct ListenerPlanReader {
    let values: SettingValues
    var errors: [SettingError] = []

    mutating func read() -> ListenerPlan? {
        let roles = Set(values[BrokerSettings.processRoles])
        check(!roles.isEmpty, "process.roles is empty; set it to broker, controller or broker,controller")
        let addresses = values[BrokerSettings.listeners]
        let controllers = Set(values[BrokerSettings.controllerListenerNames].map(\.text))
        checkNames(addresses, controllers, roles)
        checkPorts(addresses)
        let advertised = advertisedAddresses(addresses)
        let listeners = addresses.map { address in
            Listener(
                name: address.name, securityProtocol: spoken(on: address.name, controllers),
                bind: address.address, advertised: advertised[address.name],
                isController: controllers.contains(address.name))
        }
        let interBroker = interBrokerListener(listeners, roles)
        let voters = quorum(roles, listeners)
        let names = quorumListeners(listeners)
        let controllerSecurity = names.first.map { name in
            listeners.first { $0.name == name }?.securityProtocol ?? spoken(on: name, controllers)
        }
        guard errors.isEmpty else { return nil }
        return ListenerPlan(
            listeners: listeners, interBroker: interBroker, quorumListeners: names,
            controllerSecurity: controllerSecurity ?? .plaintext, voters: voters,
            bootstrapServers: voters == nil ? otherServers(listeners) : [], roles: roles)
    }

    /// Returns `controller.quorum.bootstrap.servers`, or no servers if all of them are this node.
    private func otherServers(_ listeners: [Listener]) -> [HostAndPort] {
        let servers = values[BrokerSettings.quorumBootstrapServers]
        return servers.allSatisfy { server in listeners.contains { $0.isReached(at: server) } } ? [] : servers
    }

    private mutating func check(_ isGood: Bool, _ text: @autoclosure () -> String) {
        if !isGood { errors.append(.conflict(text())) }
    }

    private mutating func checkNames(
        _ addresses: [ListenerAddress], _ controllers: Set<String>, _ roles: Set<NodeRole>
    ) {
        let names = addresses.map(\.name)
        for name in Set(names).sorted() where names.count(where: { $0 == name }) > 1 {
            check(false, "listeners names \(name) twice; give each listener a name of its own")
        }
        if roles.contains(.broker) {
            check(
                names.contains { !controllers.contains($0) },
                "all listeners belong to the controller (controller.listener.names); add one for clients")
        }
        if roles == [.broker] {
            for name in names where controllers.contains(name) {
                check(
                    false,
                    "listeners has \(name), which belongs to the controller, but process.roles is broker;"
                        + " remove it from listeners")
            }
        }
    }

    /// Checks that listeners share a port only if their hosts differ and neither is a wildcard.
    private mutating func checkPorts(_ addresses: [ListenerAddress]) {
        for (place, one) in addresses.enumerated() where one.address.port != 0 {
            for other in addresses[(place + 1)...] where other.address.port == one.address.port {
                let apart =
                    !one.address.isWildcard && !other.address.isWildcard
                    && one.address.host != other.address.host
                check(
                    apart,
                    "listeners \(one.name) and \(other.name) both want port \(one.address.port); change one")
            }
        }
    }

    private mutating func spoken(on name: String, _ controllers: Set<String>) -> SecurityProtocol {
        let map = values[BrokerSettings.securityProtocolMap]
        // A listener named after a protocol uses that protocol even if a custom map has no entry for it.
        let found =
            map.first { $0.name == name }?.securityProtocol ?? SecurityProtocol(rawValue: name)
            ?? (controllers.contains(name) ? .plaintext : nil)
        guard let found else {
            check(
                false,
                "listener \(name) has no security protocol; add \(name):PLAINTEXT to"
                    + " listener.security.protocol.map")
            return .plaintext
        }
        return found
    }

    /// `controller.listener.names`, or else the inter-broker listener and the first one. Of these two, the
    /// one with the port of the configured controllers comes first: a cluster may use either.
    private func quorumListeners(_ listeners: [Listener]) -> [String] {
        let named = values[BrokerSettings.controllerListenerNames].map(\.text)
        guard named.isEmpty, let first = listeners.first else { return named }
        let wanted = values[BrokerSettings.interBrokerListenerName]?.text
        guard wanted != first.name, let nodes = listeners.first(where: { $0.name == wanted }) else {
            return [first.name]
        }
        let voters = values[BrokerSettings.quorumVoters]
        let own = voters.filter { $0.nodeID == values[BrokerSettings.nodeID] }
        let addresses =
            voters.isEmpty
            ? values[BrokerSettings.quorumBootstrapServers] : (own.isEmpty ? voters : own).map(\.address)
        let isFirstMeant = addresses.contains { first.hasPort($0.port) && !nodes.hasPort($0.port) }
        return isFirstMeant ? [first.name, nodes.name] : [nodes.name, first.name]
    }

    private mutating func advertisedAddresses(_ addresses: [ListenerAddress]) -> [String: HostAndPort] {
        var result: [String: HostAndPort] = [:]
        guard let advertised = values[BrokerSettings.advertisedListeners] else {
            for listener in addresses {
                let host = listener.address.isWildcard ? "" : listener.address.host
                result[listener.name] = HostAndPort(host: host, port: listener.address.port)
            }
            return result
        }
        for entry in advertised {
            check(
                addresses.contains { $0.name == entry.name },
                "advertised.listeners has \(entry.name), which is not among listeners; add it there")
            check(
                !entry.address.isWildcard || entry.address.host.isEmpty,
                "advertised.listeners has \(entry.address), to which no client can connect; name the machine")
            check(
                result[entry.name] == nil,
                "advertised.listeners names \(entry.name) twice; remove one of them")
            result[entry.name] = entry.address
        }
        return result
    }

    private mutating func interBrokerListener(
        _ listeners: [Listener], _ roles: Set<NodeRole>
    ) -> String? {
        guard roles.contains(.broker) else { return nil }
        let open = listeners.filter { !$0.isController }
        let advertised = open.filter { $0.advertised != nil }
        let wanted = values[BrokerSettings.interBrokerSecurity]
        guard let name = values[BrokerSettings.interBrokerListenerName]?.text else {
            check(
                !advertised.isEmpty || open.isEmpty,
                "no listener is advertised; add one to advertised.listeners")
            if let wanted {
                let first = advertised.first { $0.securityProtocol == wanted }
                check(
                    first != nil || advertised.isEmpty,
                    "security.inter.broker.protocol is \(wanted.rawValue), which no advertised listener of"
                        + " brokers speaks; add such a listener or change it")
                return first?.name
            }
            return (advertised.first { $0.securityProtocol == .plaintext } ?? advertised.first)?.name
        }
        check(
            open.contains { $0.name == name && $0.advertised != nil },
            "inter.broker.listener.name is \(name), which is not an advertised listener of brokers; name"
                + " one of"
                + " \(open.filter { $0.advertised != nil }.map(\.name).joined(separator: ", "))")
        return name
    }

    private mutating func quorum(_ roles: Set<NodeRole>, _ listeners: [Listener]) -> [QuorumVoter]? {
        let voters = values[BrokerSettings.quorumVoters]
        let nodeID = values[BrokerSettings.nodeID]
        let isVoter = voters.contains { $0.nodeID == nodeID }
        for voter in Set(voters.map(\.nodeID)).sorted()
        where voters.count(where: { $0.nodeID == voter }) > 1 {
            check(false, "controller.quorum.voters has node \(voter) twice; remove one of them")
        }
        let bootstrap = values[BrokerSettings.quorumBootstrapServers]
        if roles.contains(.controller) {
            check(
                voters.isEmpty || isVoter,
                "controller.quorum.voters does not have node.id \(nodeID), though process.roles has"
                    + " controller;"
                    + " add it or remove the role")
        } else {
            check(
                !voters.isEmpty || !bootstrap.isEmpty,
                "process.roles is broker, but nothing says where the controllers are; set"
                    + " controller.quorum.voters")
            check(
                !isVoter,
                "controller.quorum.voters has node.id \(nodeID), though process.roles has no controller;"
                    + " remove"
                    + " it or add the role")
        }
        return voters.isEmpty ? nil : voters
    }
}
