public import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol

/// A cluster in which Kafka runs some of the nodes (decision 0059).
extension Controller {
    /// The ID of another voter or an unfenced broker that Kafka runs, according to the metadata.
    public var kafkaNode: Int32? {
        guard image.isAdoptedFromKafka else { return nil }
        let voters = voterIDs.filter { image.isKafkaController($0) }
        let brokers = image.kafkaBrokers.filter { !$0.isFenced }.map(\.id)
        return (voters + brokers).first { $0 != configuration.nodeID }
    }

    /// Lengthens the quorum's time-outs to Kafka's defaults, or restores them. With dmq's, a pause for
    /// garbage collection would cause an election, or end the download of a snapshot.
    public func allowForKafka(_ isPresent: Bool) {
        quorum.timeOuts.hasKafka = isPresent
    }

    /// Refuses a decision that Kafka's nodes would lose, or could not follow.
    func checkFitsKafka<Outcome>(_ decision: Decision<Outcome>) throws(CommandRefusal) {
        for case .configuration(let setting) in decision.records {
            // A broker that is stopped just now must be able to start again.
            guard let problem = KafkaBounds.problem(setting.name, setting.value),
                let node = kafkaNode ?? image.brokers.sorted.first(where: \.runsKafka)?.id
            else { continue }
            throw CommandRefusal(.invalidConfig, "\(problem), and node \(node) was last seen running Kafka")
        }
        guard decision.raisesKRaftVersion || !decision.records.isEmpty, let node = kafkaNode else { return }
        var changesLevels = decision.raisesKRaftVersion
        for record in decision.records {
            if case .featureLevel = record { changesLevels = true }
            if image.needsOwnControllers(record) {
                throw CommandRefusal(feature: "this feature", kafkaNode: node)
            }
        }
        if changesLevels { throw CommandRefusal(feature: "other feature levels", kafkaNode: node) }
    }
}

extension RegisterBroker {
    fileprivate static let ownMark = "dmq.broker"

    /// The features with which dmq registers. They always have the mark, because `runsKafka` takes a
    /// broker that names `group.version` without it for Kafka.
    public static let ownFeatures = ClusterFeature.supported.merging([ownMark: 0...1]) { $1 }
}

extension MetadataImage {
    var kafkaBrokers: [BrokerImage] { isAdoptedFromKafka ? brokers.sorted.filter(\.runsKafka) : [] }
}

extension BrokerImage {
    /// Whether its last registration is Kafka's. Kafka 3 supports older metadata versions than dmq, and
    /// Kafka 4 has features that dmq names only together with its mark.
    var runsKafka: Bool {
        let oldest: Int16 = features[MetadataVersion.featureName]?.lowerBound ?? .max
        if oldest < MetadataVersion.oldest.rawValue { return true }
        return features[RegisterBroker.ownMark] == nil
            && ClusterFeature.tolerated.keys.contains { features[$0] != nil }
    }
}

extension CommandRefusal {
    /// The refusal of a feature that needs dmq's controller.
    public init(feature: String, kafkaNode id: Int32) {
        self.init(
            .unsupportedVersion,
            "\(feature) cannot be used until all nodes run dmq; node \(id) was last seen running Kafka")
    }
}

/// Notes that dmq runs a controller that Kafka has run before. The outcome is whether that is news.
public struct ReplaceKafkaController: ControllerCommand {
    private let controllerID: Int32

    public init(controllerID: Int32) { self.controllerID = controllerID }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<Bool> {
        guard let record = image.replacement(ofKafkaController: controllerID) else { return Decision(false) }
        return Decision(true, records: [record])
    }
}
