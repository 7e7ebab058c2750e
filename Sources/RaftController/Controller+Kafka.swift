public import ClusterMetadata
internal import KafkaProtocol
internal import RaftConsensus

/// A quorum in which Kafka runs some of the voters (decision 0059).
extension Controller {
    /// Kafka's default of `controller.quorum.fetch.timeout.ms`.
    private static let kafkaFetchMilliseconds: Int64 = 2_000

    /// The node IDs of the other voters that Kafka runs, according to the metadata.
    public var kafkaVoters: [Int32] {
        guard image.isAdoptedFromKafka else { return [] }
        return voterIDs.filter { $0 != configuration.nodeID && image.isKafkaController($0) }
    }

    /// Lengthens the quorum's time-outs to Kafka's defaults, or restores them. With dmq's, a pause for
    /// garbage collection would cause an election, or end the download of a snapshot.
    public func allowForKafka(_ isPresent: Bool) {
        let factor = Int(Self.kafkaFetchMilliseconds / max(configuration.times.fetch, 1))
        quorum.minimumBackoffFactor =
            isPresent ? min(max(factor, 1), RaftConfiguration.maximumBackoffFactor) : 1
    }

    /// Refuses records that would be lost when one of Kafka's voters leads.
    func checkFitsKafka(_ records: [MetadataRecord]) throws(CommandRefusal) {
        guard let voter = kafkaVoters.first, records.contains(where: { image.needsOwnControllers($0) })
        else { return }
        throw CommandRefusal(feature: "this feature", kafkaController: voter)
    }
}

extension CommandRefusal {
    /// The refusal of a feature that needs dmq's controller.
    public init(feature: String, kafkaController id: Int32) {
        self.init(
            .unsupportedVersion,
            "\(feature) cannot be used until all controllers run dmq; controller \(id) runs Kafka")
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
