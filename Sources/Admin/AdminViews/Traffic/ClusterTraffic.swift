internal import Base
public import KafkaProtocol
public import TextFormats

/// The traffic between the racks of a cluster, as `dmq cluster traffic` and REST show it.
public struct ClusterTraffic: Sendable {
    /// A topic with traffic that leaves its rack, or may do so.
    public struct Topic: Sendable {
        public let name: String
        public let flows: TrafficFlows
    }

    public let survey: TrafficSurvey
    public let flows: TrafficFlows
    /// Those with most traffic between racks first.
    public let topics: [Topic]
    /// The largest first. Empty before `advise`.
    public private(set) var findings: [TrafficFinding] = []
    /// Topics that get no advice, because the caller cannot read their settings.
    public private(set) var unadvisedTopics: [String] = []

    /// - Parameter isVisible: whether the caller may describe a topic.
    public init(_ survey: TrafficSurvey, isVisible: (String) -> Bool = { _ in true }) {
        let sums = survey.flows()
        var ranked: [(topic: Topic, weight: (Double, Double))] = []
        for (name, flows) in sums.topics where isVisible(name) {
            let crossing = flows.total(.crossRack).rate
            let others = flows.total(.unknownRack).rate + flows.sum(.bucket).rate
            if crossing + others > 0 { ranked.append((Topic(name: name, flows: flows), (crossing, others))) }
        }
        ranked.sort { left, right in
            if left.weight == right.weight { return left.topic.name < right.topic.name }
            return left.weight > right.weight
        }
        self.survey = survey
        flows = sums.cluster
        topics = ranked.map(\.topic)
    }

    /// Asks for the settings of topics that `advise` needs.
    public var settingsRequest: DescribeConfigsRequest { TrafficAdvice.settingsRequest(for: topics) }

    /// - Parameter settings: the response to `settingsRequest`; nil if there is none.
    public mutating func advise(_ settings: DescribeConfigsResponse?) {
        let advice = TrafficAdvice(self, settings)
        findings = advice.findings
        unadvisedTopics = advice.unreadableTopics
    }

    /// The bytes between racks of all but the first `count` topics, including those that are hidden from the
    /// caller, deleted, or without counters of their own.
    public func crossingByteCount(beyond count: Int) -> Int64 {
        var rest = flows.total(.crossRack).byteCount
        for topic in topics.prefix(count) { rest = max(rest - topic.flows.total(.crossRack).byteCount, 0) }
        return rest
    }

    // MARK: JSON

    /// Writes the fields of the object.
    public func write(_ json: inout JSONText, topicCount: Int) {
        json.field("intervalMs", survey.milliseconds)
        json.field("isComplete", survey.isComplete)
        Self.write(flows, &json)
        json.objects("flows", flows.routes) { route, json in
            json.field("from", route.source?.text)
            json.field("to", route.target?.text)
            for kind in TrafficKind.allCases {
                Self.write(kind.rawValue, flows.amount(kind, on: route), &json)
            }
        }
        json.objects("topics", Array(topics.prefix(topicCount))) { topic, json in
            json.field("topic", topic.name)
            Self.write(topic.flows, &json)
        }
        json.field("unlistedCrossRackBytes", crossingByteCount(beyond: topicCount))
        json.objects("brokers", survey.brokers) { broker, json in
            json.field("brokerId", broker.id)
            json.field("rack", broker.rack)
            json.field("state", broker.state.rawValue)
            json.field("detail", broker.detail)
        }
        json.objects("findings", findings) { finding, json in
            json.field("setting", finding.setting)
            json.field("value", finding.value)
            json.array("topics") { json in for name in finding.topics { json.value(name) } }
            json.field("bytes", finding.amount.byteCount)
            json.field("bytesPerSecond", finding.amount.bytesPerSecond)
            json.field("message", finding.message)
            json.field("remedy", finding.remedy)
        }
        json.array("unadvisedTopics") { json in for name in unadvisedTopics { json.value(name) } }
    }

    private static func write(_ flows: TrafficFlows, _ json: inout JSONText) {
        for kind in TrafficKind.direct {
            json.object(kind.rawValue) { json in
                for reach in TrafficReach.allCases { write(reach.rawValue, flows.sum(kind, reach), &json) }
            }
        }
        write(TrafficKind.bucket.rawValue, flows.sum(.bucket), &json)
    }

    private static func write(_ key: String, _ amount: TrafficAmount, _ json: inout JSONText) {
        json.object(key) { json in
            json.field("bytes", amount.byteCount)
            json.field("bytesPerSecond", amount.bytesPerSecond)
        }
    }
}
