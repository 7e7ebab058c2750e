package import ClusterMetadata
package import Settings
package import SystemIO
package import Transport

/// The limits of connections that the listeners of a node share.
extension BrokerConfiguration {
    /// The listeners of controllers, and the one between brokers if clients have another.
    private var listenersOfNodes: Set<String> {
        let isShared = listeners.count { !$0.isController } == 1
        return Set(
            listeners.filter { $0.isController || ($0.name == interBrokerListener && !isShared) }.map(\.name))
    }

    /// The addresses of the voters on other machines, if nodes come in at a listener that clients can fill.
    /// At this machine's addresses, nodes cannot be told from local clients.
    private func addressesOfOtherVoters(_ addresses: (String) -> [HostAddress]) -> Set<HostAddress> {
        guard let interBrokerListener, !listenersOfNodes.contains(interBrokerListener) else { return [] }
        // A broker that is no voter may share its machine with one.
        let bound = listeners.map(\.bind).filter { !$0.isWildcard }
        let asVoter = voters.filter { $0.nodeID == nodeID }.map(\.address)
        let own = (bound + listeners.compactMap(\.advertised) + asVoter).flatMap {
            addresses($0.isWildcard ? Machine.hostName : $0.host)
        }
        let all = voters.flatMap { addresses($0.address.host) }
        return Set(all.filter { !$0.isLoopback }).subtracting(own)
    }

    /// The limits that follow from settings and from quotas of addresses.
    /// - Parameters:
    ///   - current: the node's settings, including those that are stored in the cluster.
    ///   - addresses: the known addresses of a host; see `HostLimits`.
    package func connectionLimits(
        _ current: SettingValues, _ quotas: ClientQuotasImage, addresses: (String) -> [HostAddress]
    ) -> ConnectionLimits.Settings {
        var result = ConnectionLimits.Settings(
            total: current[BrokerSettings.maximumConnections],
            perAddress: current[BrokerSettings.maximumConnectionsPerAddress])
        result.exemptListeners = listenersOfNodes
        result.spareCount = SpareConnections.count
        result.exemptAddresses = Set(current[BrokerSettings.exemptHosts].flatMap(addresses))
        for limit in current[BrokerSettings.connectionLimits] {
            for host in addresses(limit.host) { result.overrides[host] = limit.count }
        }
        let rate = current[BrokerSettings.maximumConnectionRate]
        if rate < Int(Int32.max) { result.rate = Double(rate) }
        for listener in listeners.map(\.name) {
            let total = current.own(BrokerSettings.maximumConnections, listener: listener)
            let rate = current.own(BrokerSettings.maximumConnectionRate, listener: listener)
            if total == nil, rate == nil { continue }
            result.listeners[listener] = .init(total: total, rate: rate.map { Double($0) })
        }
        // Without a limit no names are looked up.
        if result.total < Int(Int32.max) || result.rate != nil || !result.listeners.isEmpty {
            result.nodeAddresses = addressesOfOtherVoters(addresses)
        }
        let rateKey = "connection_creation_rate"
        guard quotas.hasQuota(rateKey) else { return result }
        for (entity, values) in quotas.all {
            guard let rate = values[rateKey], let part = entity.part(ClientQuotaEntity.address) else {
                continue
            }
            if let name = part.name {
                if let host = HostAddress(name) { result.addressRates[host] = rate }
            } else {
                result.ratePerAddress = rate
            }
        }
        return result
    }

    /// Replaces stored limits that admit no connection at all with the values from the node's own
    /// configuration: no request could remove them again.
    /// - Returns: the names of the settings that were replaced.
    package func preventLockOut(_ limits: inout ConnectionLimits.Settings) -> [String] {
        guard settings[BrokerSettings.exemptHosts].isEmpty else { return [] }
        var replaced: [String] = []
        let (total, perAddress) = (
            BrokerSettings.maximumConnections, BrokerSettings.maximumConnectionsPerAddress
        )
        let hasOpenListener = interBrokerListener.map(limits.exemptListeners.contains) ?? true
        if limits.total == 0, !hasOpenListener, settings[total] > 0 {
            limits.total = settings[total]
            replaced.append(total.descriptor.name)
        }
        if limits.perAddress == 0, limits.overrides.values.allSatisfy({ $0 == 0 }), settings[perAddress] > 0 {
            limits.perAddress = settings[perAddress]
            replaced.append(perAddress.descriptor.name)
        }
        for listener in listeners where listener.isController || listener.name == interBrokerListener {
            let configured = settings.own(total, listener: listener.name)
            guard limits.listeners[listener.name]?.total == 0, configured != 0 else { continue }
            limits.listeners[listener.name]?.total = configured
            replaced.append(ConnectionLimits.ListenerLimits.totalName(of: listener.name))
        }
        return replaced
    }
}

extension ConnectionLimits {
    /// How far the node and its listeners are from their limits.
    package var limitUses: [LimitUse] {
        let bounds = settings
        var uses = [LimitUse(count, of: bounds.total, "connections", setting: "max.connections")]
        for (listener, limits) in bounds.listeners {
            // A limit of 0 closes a listener on purpose.
            guard let total = limits.total, total > 0 else { continue }
            let setting = ListenerLimits.totalName(of: listener)
            uses.append(LimitUse(count(at: listener), of: total, "connections", setting: setting))
        }
        return uses
    }
}
