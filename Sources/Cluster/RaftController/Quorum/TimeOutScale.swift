internal import ClusterMetadata
internal import RaftConsensus

/// Lengthens the quorum's time-outs, at most to Kafka's defaults, while healthy voters can pause for longer
/// than they allow (decision 0075).
struct TimeOutScale {
    /// Kafka runs one of the nodes.
    var hasKafka = false
    /// The most partition replicas that a voter holds as a broker.
    private(set) var replicaCount = 0

    /// Kafka's default of `controller.quorum.fetch.timeout.ms`.
    private static let longest: Duration = .seconds(2)
    private static let replicasPerStep = 5_000

    mutating func countReplicas(of voters: [Int32], in image: MetadataImage) {
        replicaCount = voters.lazy.compactMap { image.topics.replicaCounts[$0]?.replicas }.max() ?? 0
    }

    func factor(of configuration: RaftConfiguration) -> Int {
        let room = Int(Self.longest / max(configuration.fetchTimeout, .milliseconds(1)))
        let limit = min(max(room, 1), RaftConfiguration.maximumBackoffFactor)
        return hasKafka ? limit : min(1 + replicaCount / Self.replicasPerStep, limit)
    }
}
