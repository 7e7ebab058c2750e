internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import TextFormats

/// Traffic that a setting would keep within racks, or would assign to racks.
public struct TrafficFinding: Sendable {
    public let setting: String
    /// Nil if only the operator knows it.
    public var value: String?
    /// Empty if the finding is not about certain topics.
    public var topics: [String] = []
    /// The most that the setting can change.
    public let amount: TrafficAmount
    /// Clauses without a full stop.
    public let message: String
    public let remedy: String
}

/// Derives findings from the traffic. This file has those about brokers and clients.
struct TrafficAdvice {
    /// Less than this share of all traffic is not worth a change.
    private static let leastShare = 0.01
    static let shownNameCount = 3
    /// What brokers call the racks that only clients name.
    private static let otherRacks = ExactName("(other)")

    let flows: TrafficFlows
    let brokers: [TrafficSurvey.Broker]
    let readings: [DescribeTrafficResponse]
    /// Those of the brokers that are not offline, in order.
    let racks: [ExactName]
    let topics: [ConfiguredTopic]
    let unreadableTopics: [String]

    init(_ traffic: ClusterTraffic, _ settings: DescribeConfigsResponse?) {
        flows = traffic.flows
        brokers = traffic.survey.brokers
        readings = brokers.compactMap(\.latest)
        let live = brokers.filter { $0.state != .offline }
        racks = Set(live.compactMap(\.rack).map(ExactName.init)).sorted()
        (topics, unreadableTopics) = Self.configure(traffic.topics, settings)
    }

    var findings: [TrafficFinding] {
        let whole = TrafficKind.allCases.reduce(0.0) { $0 + flows.sum($1).rate }
        let single: [TrafficFinding?] = [
            unplacedClients, unplacedConsumers, strayClients, strayNetworks, readsAtLeaders, bucket,
        ]
        var found = single.compactMap(\.self) + leaderAndClientFindings
        found.removeAll { $0.amount.rate <= whole * Self.leastShare }
        found.sort { $0.amount.rate > $1.amount.rate }
        if let unplacedBrokers { found.insert(unplacedBrokers, at: 0) }
        return found
    }

    func hasBroker(in rack: ExactName?) -> Bool { rack.map(racks.contains) ?? false }

    private var unplacedBrokers: TrafficFinding? {
        let ids = brokers.filter { $0.rack == nil }.map(\.id)
        if ids.isEmpty { return nil }
        var amount = flows.sum(.replication, .unknownRack)
        amount += flows.sum(.producing) { $0.target == nil }
        amount += flows.sum(.consuming) { $0.source == nil }
        return TrafficFinding(
            setting: "broker.rack", amount: amount,
            message: "the rack of \(brokerList(ids)) is not known",
            remedy: "if you use several zones, start each broker with broker.rack=ZONE")
    }

    /// A broker without a rack knows that of no client, whatever the client does.
    private var unplacedReads: TrafficAmount {
        flows.sum(.consuming) { $0.source != nil && $0.target == nil }
    }

    private var unknownClients: [DescribeTrafficResponse.UnknownClient] {
        readings.filter { $0.rack != nil }.flatMap(\.unknownClients)
    }

    private var unplacedClients: TrafficFinding {
        let writes = flows.sum(.producing) { $0.source == nil && $0.target != nil }
        let hosts = NameSet(unknownClients.filter { $0.rack == nil }.map(\.host)).sorted()
        let examples =
            hosts.isEmpty ? "" : ", such as those at \(shortList(hosts, limit: Self.shownNameCount)),"
        let table = rackNames.map { "NETWORK/BITS=\($0)" }.joined(separator: ",")
        return TrafficFinding(
            setting: "dmq.client.racks", amount: writes + unplacedReads,
            message: "some clients\(examples) are in no known rack",
            remedy: readings.contains(where: \.hasClientRacks)
                ? "add their networks to dmq.client.racks"
                : Self.command("--broker all", "dmq.client.racks", table))
    }

    private var unplacedConsumers: TrafficFinding? {
        if rackNames.count < 2 { return nil }
        return TrafficFinding(
            setting: "client.rack", amount: unplacedReads,
            message: "consumers without a rack read from the leaders, wherever these are",
            remedy: "give each consumer its client.rack; the racks are \(rackList)")
    }

    /// Clients stay in their racks while the brokers there are offline.
    private var rackNames: [String] { NameSet(brokers.compactMap(\.rack)).sorted() }

    private var rackList: String { shortList(rackNames, limit: 2 * Self.shownNameCount) }

    /// Clients that name a rack which the cluster does not know.
    private var strayClients: TrafficFinding? {
        let strays = unknownClients.filter { $0.rack != nil }
        guard let first = strays.first, let name = first.rack else { return nil }
        let (amount, value) = (trafficOfClients { $0 == Self.otherRacks }, rack(like: name))
        return TrafficFinding(
            setting: "client.rack", value: value, amount: amount,
            message: "clients name a rack that no broker has, such as \(quotedText(name)) at \(first.host)",
            remedy: value.map { "give that client client.rack=\($0)" }
                ?? "if that is a mistake, correct their client.rack; the racks are \(rackList)")
    }

    /// Racks that brokers count by name although none of them is there come from the table of networks.
    private var strayNetworks: TrafficFinding? {
        guard readings.contains(where: \.hasClientRacks) else { return nil }
        var strays = Set(flows.routes(of: .producing).compactMap(\.source))
        strays.formUnion(flows.routes(of: .consuming).compactMap(\.target))
        strays.subtract(rackNames.map(ExactName.init) + [Self.otherRacks])
        let names = shortList(strays.sorted().map { quotedText($0.text) }, limit: Self.shownNameCount)
        return TrafficFinding(
            setting: "dmq.client.racks", amount: trafficOfClients { strays.contains($0) },
            message: "the table of networks puts clients in \(names), where no broker is",
            remedy: "if that is a mistake, correct dmq.client.racks; the racks are \(rackList)")
    }

    private func trafficOfClients(in isChosen: (ExactName) -> Bool) -> TrafficAmount {
        let writes = flows.sum(.producing) { $0.source.map(isChosen) ?? false }
        return writes + flows.sum(.consuming) { $0.target.map(isChosen) ?? false }
    }

    /// The names of zones differ in one letter, so the nearest spelling would be a guess.
    private func rack(like name: String) -> String? {
        let alike = rackNames.filter { Self.letters($0) == Self.letters(name) }
        return alike.count == 1 ? alike[0] : nil
    }

    private static func letters(_ name: String) -> String {
        name.lowercased().filter { $0.isLetter || $0.isNumber }
    }

    private var readsAtLeaders: TrafficFinding {
        let sources = Set(readings.filter { !$0.hasRackReads }.map { $0.rack.map(ExactName.init) })
        let amount = flows.sum(.consuming) {
            $0.reach == .crossRack && sources.contains($0.source) && hasBroker(in: $0.target)
        }
        let setting = "replica.selector.class"
        let value = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
        return TrafficFinding(
            setting: setting, value: value, amount: amount,
            message: "consumers read from leaders in other racks",
            remedy: Self.command("--broker all", setting, value))
    }

    /// A line for a shell. The name of a rack may have any characters.
    static func command(_ target: String, _ setting: String, _ value: String) -> String {
        "dmq config set \(target) " + shellWord("\(setting)=\(value)")
    }
}
