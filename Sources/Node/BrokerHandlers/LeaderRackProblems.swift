internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Security

/// Finds the topics whose `dmq.leader.rack` cannot lead them, for health.
enum LeaderRackProblems {
    /// They name only topics that the caller may describe.
    static func fields(_ context: RequestContext) -> [UnknownTaggedField] {
        let image = context.core.metadata
        if image.configurations.leaderRacks.isEmpty { return [] }
        let members = NameDictionary(grouping: image.brokers.sorted) { $0.rack ?? "" }
            .mapValues { $0.map(\.id) }
        let open = NameSet(image.openBrokers.compactMap(\.rack))
        var (unknown, unused): ([String], [String]) = ([], [])
        for (name, rack) in image.configurations.leaderRacks {
            guard let topic = image.topics[name] else { continue }
            let brokers = members[rack.name] ?? []
            let isOpen = open.contains(rack.name)
            if (isOpen ? unused : unknown).count == UnreadableSettings.lineLimit { continue }
            // A cordoned broker keeps the leaderships that it has, and gets no others.
            let count = topic.partitions.count {
                !$0.replicas.prefix(isOpen ? .max : 1).contains(where: brokers.contains)
            }
            guard count > 0, context.allows(.describe, .topic, name, isNoted: false) else { continue }
            let shown = quotedText(rack.name)
            if brokers.isEmpty {
                unknown.append("\(shown) of topic \(name)")
            } else if !isOpen {
                unknown.append("\(shown) of topic \(name) (only cordoned ones: see dmq broker uncordon)")
            } else {
                unused.append("\(count) of topic \(name) in \(shown)")
            }
        }
        return [
            UnknownLeaderRacksField.make(text: unknown.sorted().joined(separator: "\n")),
            UnusedLeaderRacksField.make(text: unused.sorted().joined(separator: "\n")),
        ]
    }
}
