/// The topics in which a cluster of Kafka or dmq keeps its own state.
public enum InternalTopic: CaseIterable, Sendable {
    case consumerOffsets
    case transactionState
    case shareGroupState
    /// The metadata log. Only the requests of the quorum name it; it is not among the cluster's topics.
    case clusterMetadata

    /// Nil for the name of any other topic.
    public init?(name: String) {
        guard let topic = Self.allCases.first(where: { $0.name == name }) else { return nil }
        self = topic
    }

    /// The name of the topic.
    @inlinable public var name: String {
        switch self {
        case .consumerOffsets: "__consumer_offsets"
        case .transactionState: "__transaction_state"
        case .shareGroupState: "__share_group_state"
        case .clusterMetadata: "__cluster_metadata"
        }
    }

    /// What the topic stores, for messages to users.
    public var contents: String {
        switch self {
        case .consumerOffsets: "the committed offsets of all consumer groups"
        case .transactionState: "the state of all transactions"
        case .shareGroupState: "the state of all share groups"
        case .clusterMetadata: "the metadata of the cluster"
        }
    }
}
