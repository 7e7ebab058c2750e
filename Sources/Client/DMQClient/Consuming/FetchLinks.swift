internal import NodeLinks

/// The connections over which one consumer fetches. Brokers answer the requests of a connection in order, so
/// that a fetch that waits for records would delay all other requests of the client. On the client's lane.
final class FetchLinks {
    private let core: ClientCore
    private var links: [Int32: NodeLink] = [:]

    init(_ core: ClientCore) { self.core = core }

    /// The connection to a broker; nil if the metadata contains no such broker.
    func link(to node: Int32) -> NodeLink? {
        guard let address = core.metadata.brokers[node] else {
            links.removeValue(forKey: node)?.discard()
            return nil
        }
        if let known = links[node] {
            known.move(to: address)
            return known
        }
        let made = core.makeConnection(address, nodeID: node)
        links[node] = made
        return made
    }

    /// When a throttled broker accepts the next fetch; 0 if it is not throttled.
    func throttleEnd(of node: Int32) -> UInt64 { links[node]?.throttleEnd ?? 0 }

    func close() {
        for link in links.values { link.close() }
        links = [:]
    }
}
