internal import Base
internal import ClusterRules
internal import KafkaProtocol
internal import RecordFormat

// Findings about the leaders, the clients and the replication of single topics.
extension TrafficAdvice {
    /// A topic whose settings are known.
    struct ConfiguredTopic {
        let name: String
        let flows: TrafficFlows
        let leaderRack: String
        let usesBucket: Bool
    }

    /// What one setting would save in several topics.
    private struct Saving {
        var topics: [String] = []
        var amount = TrafficAmount()

        mutating func add(_ more: TrafficAmount, of topic: ConfiguredTopic) {
            topics.append(topic.name)
            amount += more
        }

        var names: String { shortList(topics, limit: TrafficAdvice.shownNameCount) }
        var option: String { "--topic " + (topics.count == 1 ? topics[0] : "TOPIC") }
    }

    private static let leaderRackName = "dmq.leader.rack"
    private static let bucketName = "dmq.replica.bucket.enable"
    /// Each further topic has less than 1 % of the traffic between racks.
    private static let advisedTopicCount = 100
    /// Leaders in one rack load its brokers more, which is worth it if most of their clients are there.
    private static let leaderRackShare = 2.0 / 3
    /// A smaller share of a topic's traffic may cross racks just because a leader has moved.
    private static let strayShare = 0.1

    private static func advised(_ topics: [ClusterTraffic.Topic]) -> [ClusterTraffic.Topic] {
        topics.prefix(advisedTopicCount).filter { topic in
            let isInternal = topic.name.hasPrefix("__") || topic.name == SchemaTopic.name
            return !isInternal && topic.flows.total(.crossRack).byteCount > 0
        }
    }

    static func settingsRequest(for topics: [ClusterTraffic.Topic]) -> DescribeConfigsRequest {
        DescribeConfigsRequest(topics: advised(topics).map(\.name), keys: [leaderRackName, bucketName])
    }

    static func configure(
        _ topics: [ClusterTraffic.Topic], _ settings: DescribeConfigsResponse?
    ) -> (known: [ConfiguredTopic], unreadable: [String]) {
        let results = NameDictionary(grouping: settings?.results ?? [], by: \.resourceName)
        var known: [ConfiguredTopic] = []
        var unreadable: [String] = []
        for topic in advised(topics) {
            guard let result = results[topic.name]?.first, result.errorCode == .none else {
                unreadable.append(topic.name)
                continue
            }
            func value(_ name: String) -> String { result.configs.first { $0.name == name }?.value ?? "" }
            known.append(
                ConfiguredTopic(
                    name: topic.name, flows: topic.flows, leaderRack: value(leaderRackName),
                    usesBucket: value(bucketName).lowercased() == "true"))
        }
        return (known, unreadable)
    }

    // MARK: Leaders and their clients

    /// Leaders should go to their clients if most of those are in one rack, and otherwise the reverse.
    var leaderAndClientFindings: [TrafficFinding] {
        var leaders: [ExactName: Saving] = [:]
        var (producers, consumers) = (Saving(), Saving())
        for topic in topics {
            if let (rack, amount) = bestLeaderRack(topic.flows) {
                if rack.text != topic.leaderRack { leaders[rack, default: Saving()].add(amount, of: topic) }
                continue
            }
            if let amount = farReads(topic.flows) { consumers.add(amount, of: topic) }
            // With all leaders in one rack, producers have no choice of racks.
            if topic.leaderRack.isEmpty {
                let led = Set(topic.flows.routes(of: .producing).map(\.target))
                let amount = topic.flows.sum(.producing) { $0.reach == .crossRack && led.contains($0.source) }
                if amount.rate > topic.flows.sum(.producing).rate * Self.strayShare {
                    producers.add(amount, of: topic)
                }
            }
        }
        var found = leaders.sorted { $0.key < $1.key }.map { rack, saving in
            TrafficFinding(
                setting: Self.leaderRackName, value: rack.text, topics: saving.topics, amount: saving.amount,
                message:
                    "most clients of \(saving.names) are in \(rack.text), whose brokers could do all the "
                    + "work of the leaders",
                remedy: Self.command(saving.option, Self.leaderRackName, rack.text))
        }
        found.append(
            TrafficFinding(
                setting: "partitioner.rack.aware", value: "true", topics: producers.topics,
                amount: producers.amount,
                message: "producers of \(producers.names) write to leaders in other racks",
                remedy:
                    "for records without keys, give them partitioner.rack.aware=true and their client.rack"))
        found.append(
            TrafficFinding(
                setting: "client.rack", topics: consumers.topics, amount: consumers.amount,
                message:
                    "consumers of \(consumers.names) read in other racks, although their racks are known",
                remedy:
                    "check that each rack has a replica of each partition, and that the consumers "
                    + "support and have client.rack; queues always read from the leaders"))
        return found
    }

    /// Reads in other racks that the replica selector does not prevent; nil if there are few.
    private func farReads(_ flows: TrafficFlows) -> TrafficAmount? {
        guard readings.allSatisfy(\.hasRackReads) else { return nil }
        let amount = flows.sum(.consuming) { $0.reach == .crossRack && hasBroker(in: $0.target) }
        return amount.rate > flows.sum(.consuming).rate * Self.strayShare ? amount : nil
    }

    /// The rack with most of the traffic that only leaders serve, and what leaders there would save.
    private func bestLeaderRack(_ flows: TrafficFlows) -> (ExactName, TrafficAmount)? {
        let readsAtLeaders = farReads(flows) != nil
        func served(_ isChosen: (_ client: ExactName?, TrafficReach) -> Bool) -> TrafficAmount {
            let writes = flows.sum(.producing) { isChosen($0.source, $0.reach) }
            return readsAtLeaders ? writes + flows.sum(.consuming) { isChosen($0.target, $0.reach) } : writes
        }
        let all = served { _, _ in true }
        let now = served { _, reach in reach == .sameRack }
        for rack in racks {
            let then = served { client, _ in client == rack }
            let saved = TrafficAmount(byteCount: then.byteCount - now.byteCount, rate: then.rate - now.rate)
            if then.rate >= all.rate * Self.leaderRackShare, saved.rate > all.rate * Self.strayShare {
                return (rack, saved)
            }
        }
        return nil
    }

    // MARK: The bucket

    /// The rate between racks that costs twice as much as the requests of one broker's objects, at four
    /// objects a second and AWS's list prices: $5 and $0.40 for a million PUTs and GETs, and $0.02 a GiB.
    private var worthwhileRate: Double {
        let dollarsPerObject = (5 + 0.4 * Double(brokers.count - 1)) / 1e6
        let dollarsPerByte = 0.02 / Double(1 << 30)
        return 2 * 4 * dollarsPerObject / dollarsPerByte
    }

    var bucket: TrafficFinding? {
        // Kafka replicates directly.
        if brokers.contains(where: { $0.state == .unsupported }) { return nil }
        var saving = Saving()
        var sources = Set(flows.routes(of: .bucket).map(\.source))
        for topic in topics where !topic.usesBucket {
            var amount = topic.flows.sum(.replication, .crossRack)
            // Anything beyond the new records is for replicas that catch up, which never use the bucket.
            amount.rate = min(amount.rate, topic.flows.sum(.producing).rate * Double(brokers.count - 1))
            // A quiet topic would pay with its latency for nearly nothing.
            if amount.rate < worthwhileRate / 10 { continue }
            saving.add(amount, of: topic)
            sources.formUnion(topic.flows.routes(of: .replication).map(\.source))
        }
        let uploaderCount = brokers.count { sources.contains($0.rack.map(ExactName.init)) }
        let relayed = saving.amount + flows.sum(.bucket)
        if relayed.rate < worthwhileRate * Double(uploaderCount) { return nil }
        let first =
            readings.allSatisfy(\.hasReplicaBucket) ? "" : "give the brokers dmq.replica.bucket.url, and "
        return TrafficFinding(
            setting: Self.bucketName, value: "true", topics: saving.topics, amount: saving.amount,
            message: "the replication of \(saving.names) would cost less through a bucket",
            remedy: "if producers can wait up to a second, \(first)run "
                + Self.command(saving.option, Self.bucketName, "true"))
    }
}
