internal import Base

/// The rack of a client or broker, as an index by which all lanes of a node count its traffic.
package struct RackNumber: Equatable, Sendable {
    package let index: Int

    package static let unknown = RackNumber(index: 0)
    /// The rack of this broker.
    package static let own = RackNumber(index: 1)
    /// Racks above the limit, and those that only clients name: they can send any text.
    static let others = RackNumber(index: 2)
}

/// Numbers the racks of brokers and of `dmq.client.racks`. Lanes ask when these change, never for a request.
/// A rack keeps its number until the node stops, so that its counters never decrease.
package final class RackNumbers: Sendable {
    /// Other racks with numbers of their own. Each can take 32 bytes for every topic on every lane.
    static let limit = 32

    private let named = Locked<[String]>([])

    /// - Parameter rack: not that of this broker.
    func number(of rack: String) -> RackNumber {
        named.withLock { named in
            let place = named.firstIndex { $0 == rack } ?? named.count
            if place == Self.limit { return .others }
            if place == named.count { named.append(rack) }
            return RackNumber(index: RackNumber.others.index + 1 + place)
        }
    }

    /// The names by `RackNumber.index`.
    func names(own: String?) -> [String?] {
        let fixed: [String?] = [nil, own, TopicNumbers.nameOfOthers]
        return fixed + named.withLock { $0 }
    }
}
