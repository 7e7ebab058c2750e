internal import Base

/// A broker as clients of a listener see it.
struct ReachableBroker {
    let id: Int32
    let host: String
    let port: UInt16
    let rack: String?
    let isFenced: Bool
}

extension RequestContext {
    /// The brokers that can be reached by the listener that the request came in at.
    func reachableBrokers(includesFenced: Bool = false) -> [ReachableBroker] {
        let brokers = core.metadata.brokers
        return (includesFenced ? brokers.sorted : brokers.unfenced).compactMap { broker in
            guard let endpoint = broker.endpoints.first(where: { $0.name == listener }) else {
                return nil
            }
            var (host, port) = (endpoint.host, endpoint.port)
            if broker.id == core.nodeID,
                !core.configuration.isAdvertised(listener),
                let local = connection.localAddress
            {
                // Without a configured address, clients are told the one that this client has used.
                (host, port) = (local.host.description, local.port)
            }
            return ReachableBroker(
                id: broker.id, host: host, port: port, rack: broker.rack, isFenced: broker.isFenced)
        }
    }
}
