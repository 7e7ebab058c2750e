internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Security

/// What a client wants to read of a partition.
struct FetchPart: Sendable {
    let topic: String
    let topicID: TopicID
    let partition: Int32
    var fetchOffset: Offset
    var byteLimit: Int
    /// That the client believes in; none asks nothing.
    var leaderEpoch: LeaderEpoch
    /// Of the last record that it has; none asks nothing (KIP-595).
    var lastFetchedEpoch: LeaderEpoch
    /// Of a follower.
    var logStartOffset: Offset
    /// Of a follower that reports it.
    var syncedEndOffset: Offset?

    init(_ asked: FetchRequest.FetchPartition, topic: String, topicID: TopicID) {
        self.topic = topic
        self.topicID = topicID
        partition = asked.partition
        fetchOffset = asked.fetchOffset
        byteLimit = Int(asked.partitionMaxBytes)
        leaderEpoch = asked.currentLeaderEpoch
        lastFetchedEpoch = asked.lastFetchedEpoch
        logStartOffset = asked.logStartOffset
        syncedEndOffset = SyncedEndOffsetField.read(asked.unknownTaggedFields)
    }

    /// The same of a topic whose name is known now.
    func named(_ name: String) -> FetchPart {
        FetchPart(self, topic: name)
    }

    private init(_ other: FetchPart, topic: String) {
        self.topic = topic
        topicID = other.topicID
        partition = other.partition
        fetchOffset = other.fetchOffset
        byteLimit = other.byteLimit
        leaderEpoch = other.leaderEpoch
        lastFetchedEpoch = other.lastFetchedEpoch
        logStartOffset = other.logStartOffset
        syncedEndOffset = other.syncedEndOffset
    }

    var topicPartition: TopicPartition { TopicPartition(topic: topic, partition: partition) }
}

/// What there is to read of it.
struct FetchAnswer: Sendable {
    var error = ErrorCode.none
    var highWatermark = Offset(-1)
    var lastStableOffset = Offset(-1)
    var logStartOffset = Offset(-1)
    private(set) var slice: LogSlice?
    /// Of the records.
    private(set) var byteCount = 0
    /// The partition might have got more records into the response had it come first.
    var isCrowdedOut = false
    /// Nil with `read_uncommitted`.
    var abortedTransactions: [FetchResponse.AbortedTransaction]?
    /// Its records count for `leader.replication.throttled.rate`.
    var isThrottled = false
    /// There are no records because that rate is exceeded for so long.
    var throttlePause: Duration?
    /// Node ID of the replica that the consumer is to ask instead of the leader (KIP-392).
    var preferredReplica: Int32?
    /// The follower has records that were deleted here.
    var hasDeletion = false
    /// The reader has all records, and if it is a follower, the leader knows so and has it in sync. Another
    /// read finds the same until the replica wakes its waiters.
    var isComplete = false
    /// See `PartitionAssignment.topicNumber`.
    var topicNumber = 0
    /// Where the client's log and this one part ways.
    var divergingEpoch: DivergingEpoch?

    @inline(__always)
    init(_ error: ErrorCode) { self.error = error }

    /// Replaces the answer in place: a new one would be copied several times on its way here.
    @inline(__always)
    mutating func take(_ read: consuming LogReadResult) {
        self = FetchAnswer(.none)
        highWatermark = read.highWatermark
        lastStableOffset = read.lastStableOffset
        logStartOffset = read.logStartOffset
        byteCount = read.slice?.byteCount ?? 0
        slice = read.slice
    }

    /// Without records.
    init(_ log: PartitionLog) {
        highWatermark = log.highWatermark
        lastStableOffset = log.lastStableOffset
        logStartOffset = log.logStartOffset
    }

    /// The reader has records that this log does not have.
    init(_ diverging: DivergingEpoch, _ log: PartitionLog) {
        self.init(log)
        divergingEpoch = diverging
    }

    mutating func dropRecords() {
        slice = nil
        byteCount = 0
        isCrowdedOut = true
    }

    // Inlined, because a call copies all fields first.

    /// Has to be told now, whatever the client would wait for.
    @inline(__always)
    var isUrgent: Bool { error != .none || divergingEpoch != nil || preferredReplica != nil || hasDeletion }

    /// Tells the client all but where the records are.
    @inline(__always)
    func fill(_ partition: inout FetchedPartitions.Partition) {
        partition.errorCode = error
        partition.highWatermark = highWatermark
        partition.lastStableOffset = lastStableOffset
        partition.logStartOffset = logStartOffset
        partition.abortedTransactions = abortedTransactions
        partition.preferredReadReplica = preferredReplica ?? -1
        if let divergingEpoch {
            partition.divergingEpoch = FetchResponse.EpochEndOffset(
                epoch: divergingEpoch.epoch.rawValue, endOffset: divergingEpoch.endOffset)
        }
    }
}

/// A partition of one fetch: what is wanted, and what was found. An object, because copies of its many
/// fields cost more than all else that is done for a small fetch.
final class FetchItem: @unchecked Sendable {
    // @unchecked: `answer` and `reason` are the lane's that reads the partition until that has finished, then
    // the connection's; `isWatched` is always the former's.

    let part: FetchPart
    /// Nil without a session.
    let sessionPart: FetchSessionPart?
    /// Refused before any lane was asked.
    let isRefused: Bool
    var answer: FetchAnswer
    /// For the log, if the answer is an error. Not in the answer, which is copied.
    var reason: String?
    /// The partition tells the group when it has more.
    var isWatched = false

    /// - Parameter readable: see `FetchTerms.readable`.
    init(_ part: FetchPart, of sessionPart: FetchSessionPart? = nil, readable: AllowedNames) {
        let refusal: ErrorCode =
            part.topic.isEmpty
            ? .unknownTopicID : readable.contains(part.topic) ? .none : .topicAuthorizationFailed
        self.part = part
        self.sessionPart = sessionPart
        isRefused = refusal != .none
        answer = FetchAnswer(refusal)
    }
}

/// The broker that fetches as a follower.
struct FetchingReplica: Sendable {
    let nodeID: Int32
    /// The epoch of its registration.
    let brokerEpoch: Int64
    /// See `FetchNumberField`.
    let requestNumber: UInt64?
}

/// How a fetch reads, whatever the partition.
struct FetchTerms: Sendable {
    /// Nil for consumers.
    let replica: FetchingReplica?
    /// Of a consumer that may read from followers; nil for all others.
    let consumer: ConsumerPlace?
    let isolation: ReadLimit
    let minimumByteCount: Int
    let maximumByteCount: Int

    var wantsAborted: Bool {
        if case .lastStableOffset = isolation { true } else { false }
    }

    /// The topics that the caller may read. Followers read all, or none.
    func readable(_ topics: @autoclosure () -> [String], _ context: RequestContext) -> AllowedNames {
        guard context.broker.isAuthorizing else { return .all }
        if replica != nil { return context.allowsOnCluster(.clusterAction) ? .all : .some([]) }
        return context.allowed(.read, .topic, topics().filter { !$0.isEmpty })
    }
}
