internal import Base
public import KafkaProtocol

/// Collects one or two readings of each broker's counters. It does no I/O: the command and REST ask for it.
public struct TrafficSurvey: Sendable {
    /// Whether the figures include a broker.
    public enum State: String, CaseIterable, Sendable {
        case counted, restarted, offline, silent, unsupported
    }

    /// A registered broker and its readings.
    public struct Broker: Sendable {
        public let id: Int32
        public fileprivate(set) var rack: String?
        public fileprivate(set) var state: State
        fileprivate var reason: String?
        fileprivate(set) var earlier: DescribeTrafficResponse?
        fileprivate(set) var latest: DescribeTrafficResponse?

        public init(id: Int32, rack: String?, isFenced: Bool) {
            self.id = id
            self.rack = rack
            state = isFenced ? .offline : .counted
        }

        /// What the figures lack; nil if nothing.
        public var detail: String? {
            let cause = reason.map { ": \($0)" } ?? ""
            return switch state {
            case .counted: nil
            case .restarted: "broker \(id) has restarted, and its traffic before that is missing"
            case .offline: "broker \(id) is offline, and is not counted"
            case .silent: "broker \(id) has not reported its traffic\(cause)"
            case .unsupported: "broker \(id) does not count its traffic: it runs Kafka or an earlier dmq"
            }
        }
    }

    public static let defaultMilliseconds: Int64 = 3_000
    public static let defaultTopicCount = 10

    /// The time between the two readings; 0 for a single one, which has all since each broker's start.
    public let milliseconds: Int64
    public private(set) var brokers: [Broker]

    public init(_ brokers: [Broker], milliseconds: Int64) {
        self.brokers = brokers.sorted { $0.id < $1.id }
        self.milliseconds = milliseconds
    }

    /// The brokers to ask. Without a first reading, a second one would say nothing.
    public var countedIDs: [Int32] { brokers.filter { $0.state == .counted }.map(\.id) }

    public var isComplete: Bool { brokers.allSatisfy { $0.state == .counted } }

    /// Takes the next reading of a broker.
    public mutating func add(_ reading: DescribeTrafficResponse, of id: Int32) {
        guard reading.errorCode == .none else {
            return exclude(id, .silent, reason: reading.errorMessage ?? "\(reading.errorCode)")
        }
        guard let index = brokers.firstIndex(where: { $0.id == id }) else { return }
        if let earlier = brokers[index].latest {
            let isSameRun =
                earlier.startTimeMilliseconds == reading.startTimeMilliseconds
                && earlier.elapsedMilliseconds <= reading.elapsedMilliseconds
            if isSameRun { brokers[index].earlier = earlier } else { brokers[index].state = .restarted }
        }
        brokers[index].latest = reading
        brokers[index].rack = reading.rack
    }

    /// Leaves out a broker that has given no reading.
    public mutating func exclude(_ id: Int32, _ state: State, reason: String? = nil) {
        guard let index = brokers.firstIndex(where: { $0.id == id }) else { return }
        brokers[index].state = state
        brokers[index].reason = reason
        brokers[index].latest = nil
    }

    /// The topics in the readings, with repetitions.
    public var topicNames: [String] { brokers.flatMap { $0.latest?.topics.map(\.name) ?? [] } }

    /// The sums of all brokers' differences.
    func flows() -> (cluster: TrafficFlows, topics: NameDictionary<TrafficFlows>) {
        var cluster = TrafficFlows()
        var topics: NameDictionary<TrafficFlows> = [:]
        for broker in brokers {
            guard let latest = broker.latest else { continue }
            let span = latest.elapsedMilliseconds.subtractingSaturated(
                broker.earlier?.elapsedMilliseconds ?? 0)
            // A broker that has restarted has run for only a part of the interval.
            let period = Period(rack: broker.rack, seconds: Double(max(span, milliseconds, 1)) / 1000)
            period.add(latest.totals, since: broker.earlier?.totals ?? [], to: &cluster)
            let earlier = NameDictionary(grouping: broker.earlier?.topics ?? [], by: \.name)
            for topic in latest.topics {
                let before = earlier[topic.name]?.first?.racks ?? []
                period.add(topic.racks, since: before, to: &topics[topic.name, default: TrafficFlows()])
            }
        }
        return (cluster, topics)
    }
}

/// The time between two readings of a broker.
private struct Period {
    typealias Counters = DescribeTrafficResponse.RackBytes

    let rack: String?
    let seconds: Double

    func add(_ latest: [Counters], since earlier: [Counters], to flows: inout TrafficFlows) {
        let own = rack.map(ExactName.init)
        let before = Dictionary(grouping: earlier) { $0.rack.map(ExactName.init) }
        for now in latest {
            let peer = now.rack.map(ExactName.init)
            let old = before[peer]?.first
            let inward = TrafficRoute(source: peer, target: own)
            let outward = TrafficRoute(source: own, target: peer)
            flows.add(growth(old?.producedBytes, now.producedBytes), .producing, inward)
            flows.add(growth(old?.replicatedBytes, now.replicatedBytes), .replication, inward)
            flows.add(growth(old?.relayedBytes, now.relayedBytes), .bucket, inward)
            flows.add(growth(old?.consumedBytes, now.consumedBytes), .consuming, outward)
        }
    }

    private func growth(_ old: Int64?, _ now: Int64) -> TrafficAmount {
        // The counters of a topic that was deleted and created again have begun anew.
        let start = old ?? 0
        let count = now < start ? now : now.subtractingSaturated(start)
        return TrafficAmount(byteCount: count, rate: Double(count) / seconds)
    }
}
