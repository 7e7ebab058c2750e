internal import Base
package import ClusterMetadata
package import ClusterRules
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Reports the topics that break `dmq.topic.rules`. A worker looks at all topics after changes of the
/// metadata, because that takes too long for a lane.
package final class TopicRuleWatch: NodeWatch {
    private unowned let broker: BrokerLane
    package private(set) var findings: [Finding] = []
    private var isStale = false
    private var isBusy = false
    private var hasEnded = false
    /// Whether any broker has registered rules, which apply although this node's settings may have none.
    private var brokersHaveRules = false

    /// Collects the changes of a burst.
    private static let delayMilliseconds: Int64 = 500
    /// Bounds the response. Further topics are named when these are corrected.
    private static let topicLimit = 1_000

    package init(_ broker: BrokerLane) { self.broker = broker }

    package func serve() { noteChange(ofBrokers: true) }

    package func metadataChanged(_ delta: MetadataDelta) {
        noteChange(ofBrokers: !delta.changedBrokers.isEmpty)
    }

    package func end() { hasEnded = true }

    private func noteChange(ofBrokers: Bool = false) {
        if ofBrokers {
            brokersHaveRules = broker.core.metadata.comparedBrokers.contains {
                BrokerDefaults.registered($0.features)[BrokerSettings.topicRules.name]?.isEmpty == false
            }
        }
        let rules = broker.core.settings.text(BrokerSettings.topicRules.name) ?? ""
        if rules.isEmpty && findings.isEmpty && !brokersHaveRules { return }
        isStale = true
        if isBusy { return }
        isBusy = true
        broker.core.lane.schedule(afterMilliseconds: Self.delayMilliseconds) { [weak self] in self?.examine()
        }
    }

    private func examine() {
        if hasEnded { return }
        isStale = false
        guard broker.reportsForCluster else { return finish([]) }
        let (image, settings) = (broker.core.metadata, broker.core.settings)
        broker.awaitWorker(.listings, { Self.findings(image, settings) }) { [weak self] in self?.finish($0) }
    }

    private func finish(_ found: [Finding]) {
        (findings, isBusy) = (found, false)
        if isStale, !hasEnded { noteChange() }
    }

    private static func findings(_ image: MetadataImage, _ settings: SettingValues) -> [Finding] {
        guard let judge = TopicJudge(image, own: settings) else { return [] }
        var topics: NameDictionary<[TopicPartition]> = [:]
        var count = 0
        for topic in image.topics.visibleByName where count < topicLimit {
            for (rule, _) in judge.brokenRules(of: TopicShape(topic, image)) {
                topics[rule.text, default: []].append(TopicPartition(topic: topic.name, partition: 0))
                count += 1
            }
        }
        return topics.sorted { $0.key < $1.key }.map { Finding.ofBrokenRule($0.key, by: $0.value) }
    }
}
