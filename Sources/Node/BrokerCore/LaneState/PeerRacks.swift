internal import Base
internal import ClusterMetadata
package import Settings
package import SystemIO

/// What a connection remembers about the rack of its client, so that requests look nothing up.
struct ClientRack {
    /// The rack in ApiVersions.
    var announced = "" { didSet { caller = nil } }
    /// The rack in the latest Fetch.
    fileprivate var named = ""
    /// The caller and the `PeerRacks.generation` for which the values below were found.
    fileprivate var caller: Caller?
    fileprivate var generation = 0
    /// When the client is next noted as unknown, on the lane's clock.
    fileprivate var nextNote = UInt64.max
    fileprivate(set) var number = RackNumber.unknown
    /// The other rack to whose replicas its fetches are sent; nil if they stay here.
    fileprivate(set) var readRack: String?

    init() {}

    /// The rack that the client itself has named; empty if there is none.
    fileprivate var stated: String { named.isEmpty ? announced : named }
}

/// A client that is in no rack of a broker or of `dmq.client.racks`.
package struct UnplacedClient: Sendable {
    /// They are examples that help to complete the table.
    static let limit = 8

    package let host: HostAddress
    /// The beginning of the rack that it names; empty if it names none.
    package let rack: String
    /// When it was noted, on the lanes' clock.
    package let time: UInt64

    /// Puts the client first in a list of at most `limit` different ones.
    package func insert(into list: inout [UnplacedClient]) {
        list.removeAll { $0.host == host && $0.rack == rack }
        if list.count == Self.limit { list.removeLast() }
        list.insert(self, at: 0)
    }
}

/// The racks of clients and other brokers, as one lane knows them.
package final class PeerRacks {
    /// An unknown client is noted this often while it sends requests, and reported for a minute afterwards.
    private static let noteNanoseconds: UInt64 = 10_000_000_000
    private static let reportNanoseconds: UInt64 = 60_000_000_000
    private static let notedNameByteCount = 64

    /// `broker.rack`. Without it no traffic can be called near or far, so all peers count as unknown.
    package let own: String?
    private let shared: RackNumbers
    package private(set) var table = ClientRackTable()
    private var tableText: String?
    package private(set) var selector = ReplicaSelector.leader
    private var brokerRacks: [Int32: String] = [:]
    private var brokerNumbers: [Int32: RackNumber] = [:]
    private var numbers = NameDictionary<RackNumber>()
    /// Grows with each change that may put a client into another rack.
    private var generation = 0
    private var unplaced: [UnplacedClient] = []

    init(own: String?, _ shared: RackNumbers) {
        self.own = own
        self.shared = shared
    }

    /// Whether any broker has a rack.
    var hasRacks: Bool { !brokerRacks.isEmpty }

    /// The names by `RackNumber.index`. Any thread may ask.
    package var names: [String?] { shared.names(own: own) }

    package func number(ofBroker id: Int32) -> RackNumber { brokerNumbers[id] ?? .unknown }

    package func unplacedClients(now: UInt64) -> [UnplacedClient] {
        unplaced.filter { now.subtractingSaturated($0.time) < Self.reportNanoseconds }
    }

    /// Follows a change of settings or brokers.
    func update(_ settings: SettingValues, _ metadata: MetadataImage) {
        var chosen: ReplicaSelector = metadata.hasRackReads ? .rackAware : .leader
        if settings.isSet(BrokerSettings.replicaSelector) {
            chosen = ReplicaSelector(className: settings[BrokerSettings.replicaSelector]) ?? .leader
        }
        let brokers = metadata.brokers.sorted.filter { $0.rack?.isEmpty == false }
        let racks = Dictionary(uniqueKeysWithValues: brokers.map { ($0.id, $0.rack ?? "") })
        let text = settings.text(BrokerSettings.clientRacks.name)
        if chosen == selector, racks == brokerRacks, text == tableText { return }
        if text != tableText { (table, tableText) = (settings[BrokerSettings.clientRacks], text) }
        (selector, brokerRacks, unplaced) = (chosen, racks, [])
        generation += 1
        guard let own else { return }
        numbers = NameDictionary()
        numbers[own] = .own
        for rack in brokers.compactMap(\.rack) + table.racks where numbers[rack] == nil {
            numbers[rack] = shared.number(of: rack)
        }
        brokerNumbers = racks.compactMapValues { numbers[$0] }
    }

    /// Brings what a connection remembers up to date.
    /// - Parameter named: the rack in a Fetch request; nil for other requests.
    func refresh(_ client: inout ClientRack, of caller: Caller, named: String?, now: UInt64) {
        if let named, named != client.named { (client.named, client.caller) = (named, nil) }
        if client.caller !== caller || client.generation != generation { locate(&client, caller) }
        if now < client.nextNote { return }
        client.nextNote = now + Self.noteNanoseconds
        let shown = String(decoding: client.stated.utf8.prefix(Self.notedNameByteCount), as: UTF8.self)
        UnplacedClient(host: caller.host, rack: shown, time: now).insert(into: &unplaced)
    }

    private func locate(_ client: inout ClientRack, _ caller: Caller) {
        (client.caller, client.generation) = (caller, generation)
        (client.number, client.readRack, client.nextNote) = (.unknown, nil, .max)
        if let node = caller.nodeID {
            client.number = number(ofBroker: node)
            return
        }
        let rack = client.stated.isEmpty ? table.rack(of: caller.host) : client.stated
        // Mirrors compare their copy with the leader's log, and ignore a preferred replica.
        if let rack, selector == .rackAware, rack != own, !caller.isMirror,
            brokerRacks.values.contains(where: { $0 == rack })
        {
            client.readRack = rack
        }
        if own == nil { return }
        let known = rack.flatMap { numbers[$0] }
        client.number = known ?? (rack == nil ? .unknown : .others)
        if known == nil { client.nextNote = 0 }
    }
}
