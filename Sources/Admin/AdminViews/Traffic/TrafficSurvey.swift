internal import Base
public import KafkaProtocol

/// Readings of the traffic between racks.
public typealias TrafficSurvey = CounterSurvey<DescribeTrafficResponse>

extension DescribeTrafficResponse: CounterReading {
    public static var subject: String { "traffic" }
    public static var lostByRestart: String { "its traffic before that" }
    public func rack(registered: String?) -> String? { rack }
}

extension CounterSurvey<DescribeTrafficResponse> {
    public static let defaultTopicCount = 10

    /// The topics in the readings, with repetitions.
    public var topicNames: [String] { brokers.flatMap { $0.latest?.topics.map(\.name) ?? [] } }

    /// The sums of all brokers' differences.
    func flows() -> (cluster: TrafficFlows, topics: NameDictionary<TrafficFlows>) {
        var cluster = TrafficFlows()
        var topics: NameDictionary<TrafficFlows> = [:]
        for broker in brokers {
            guard let latest = broker.latest else { continue }
            let period = Period(rack: broker.rack, seconds: broker.seconds(atLeastMilliseconds: milliseconds))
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
