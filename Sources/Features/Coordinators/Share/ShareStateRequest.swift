public import KafkaProtocol
public import Queues
public import RecordFormat

/// What can be done with the stored state of one share partition: Kafka's APIs 83 to 87.
public enum ShareStateOperation: Sendable {
    /// Replaces the state, and fences the leader that has read it.
    case initialize(stateEpoch: Int32, startOffset: Offset)
    /// Fences earlier leaders, and creates the state if there is none. With `page`, returns at most
    /// `StoredState.pageLimit` state batches from that offset on.
    case read(LeaderEpoch, page: Offset?)
    /// Without changes it only confirms that the sender is not fenced.
    case write(stateEpoch: Int32, LeaderEpoch, StoredState)
    case delete
    case summarize
}

/// A request to the share coordinator of one partition of `__share_group_state`.
public enum ShareStateRequest: CoordinatorRequest {
    case partition(SharePartitionKey, ShareStateOperation)
    /// Deletes the state in topics that were deleted.
    case forgetTopics(Set<TopicID>)
    /// Writes the next snapshots of a round. After the last ones, the log before the round is not needed.
    case writeSnapshots(isFirst: Bool)

    public func refusal(_ code: ErrorCode) -> ShareStateResponse { ShareStateResponse(code) }
}

/// The response to a `ShareStateRequest`.
public struct ShareStateResponse: Sendable {
    public let code: ErrorCode
    public var stateEpoch: Int32 = 0
    /// Of the leader that has read the state; none after it was replaced.
    public var leaderEpoch = LeaderEpoch.none
    /// Has state batches only for a read.
    public var state = StoredState()
    /// Whether a round of snapshots goes on.
    public var hasMore = false

    public init(_ code: ErrorCode = .none) { self.code = code }
}
