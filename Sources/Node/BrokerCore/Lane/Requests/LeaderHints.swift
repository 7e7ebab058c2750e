package import ClusterMetadata
package import KafkaProtocol
package import RecordFormat

/// The current leaders of partitions that a request has asked the wrong broker for (KIP-951): the client goes
/// there at once, without asking for metadata.
package struct LeaderHints {
    private let context: RequestContext
    private let isSupported: Bool
    private var leaders: Set<Int32> = []

    /// - Parameter version: the first version of the response that has room for them.
    package init(_ context: RequestContext, since version: Int16) {
        self.context = context
        isSupported = context.version >= version
    }

    /// The leader of a partition, if `error` means that the client does not know it.
    package mutating func leader(of partition: TopicPartition, after error: ErrorCode) -> PartitionImage? {
        error == .notLeaderOrFollower || error == .fencedLeaderEpoch ? leader(of: partition) : nil
    }

    /// The leader of a partition that the client takes for led here.
    mutating func leader(of partition: TopicPartition) -> PartitionImage? {
        guard isSupported, let image = context.core.image(of: partition),
            context.core.advertisedLeader(of: image) >= 0
        else { return nil }
        leaders.insert(image.leader)
        return image
    }

    /// The addresses of the leaders given so far, for the listener of the request.
    package var endpoints: [ReachableBroker] {
        leaders.isEmpty ? [] : context.reachableBrokers().filter { leaders.contains($0.id) }
    }
}
