internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication

/// What a lane has found in a partition, but for the records. It holds no references, so that a copy
/// counts none.
struct FetchAnswer: Sendable {
    var error = ErrorCode.none
    var highWatermark = Offset(-1)
    var lastStableOffset = Offset(-1)
    var logStartOffset = Offset(-1)
    /// Of the records.
    fileprivate(set) var byteCount = 0
    /// The partition might have got more records into the response had it come first.
    var isCrowdedOut = false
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

    /// Has to be told now, whatever the client would wait for.
    @inline(__always)
    var isUrgent: Bool { error != .none || divergingEpoch != nil || preferredReplica != nil || hasDeletion }
}

/// A partition of one fetch: what is wanted, and what was found. An object, because copies of its many
/// fields cost more than all else that is done for a small fetch.
final class FetchItem: @unchecked Sendable {
    // @unchecked: the lane's that reads the partition until that has finished, then the connection's.

    /// About the memory that one takes.
    static let memoryByteCount = 320

    // The fields of a `FetchPart`, apart: reading one of a structure with a string copies all.
    private(set) var topicPartition = TopicPartition(topic: "", partition: 0)
    private(set) var topicID = TopicID.none
    private(set) var asked = FlatFetchRequest.Partition(index: 0)
    /// Nil without a session.
    private(set) var sessionPart: FetchSessionPart?

    var answer = FetchAnswer(.none)
    private(set) var slice: LogSlice?
    /// Nil with `read_uncommitted`.
    var abortedTransactions: [FetchResponse.AbortedTransaction]?
    /// For the log, if the answer is an error.
    var reason: String?

    /// Takes up a partition, with nothing found yet.
    @inline(__always)
    func begin(_ part: FetchPart, of sessionPart: FetchSessionPart?) {
        topicPartition = part.topicPartition
        topicID = part.topicID
        asked = part.asked
        self.sessionPart = sessionPart
    }

    /// Replaces all that was found with an answer without records.
    func take(_ answer: FetchAnswer) {
        self.answer = answer
        slice = nil
        abortedTransactions = nil
    }

    /// Replaces all that was found with the result of a read.
    @inline(__always)
    func take(_ read: consuming LogReadResult) {
        answer = FetchAnswer(.none)
        answer.highWatermark = read.highWatermark
        answer.lastStableOffset = read.lastStableOffset
        answer.logStartOffset = read.logStartOffset
        answer.byteCount = read.slice?.byteCount ?? 0
        slice = read.slice
    }

    /// The response has no room for the records.
    func dropRecords() {
        slice = nil
        answer.byteCount = 0
        answer.isCrowdedOut = true
        if abortedTransactions != nil { abortedTransactions = [] }
    }

    /// What the client is told, but for where the records are.
    @inline(__always)
    var told: FetchedPartitions.Partition {
        var told = FetchedPartitions.Partition(
            topic: topicPartition.topic, topicID: topicID, index: asked.index)
        told.errorCode = answer.error
        told.highWatermark = answer.highWatermark
        told.lastStableOffset = answer.lastStableOffset
        told.logStartOffset = answer.logStartOffset
        told.abortedTransactions = abortedTransactions
        told.preferredReadReplica = answer.preferredReplica ?? -1
        if let diverging = answer.divergingEpoch {
            told.divergingEpoch = FetchResponse.EpochEndOffset(
                epoch: diverging.epoch.rawValue, endOffset: diverging.endOffset)
        }
        return told
    }

    /// Leaves the item to a later fetch. It must not keep a deleted segment open meanwhile.
    func retire(_ memory: RequestMemory) {
        sessionPart = nil
        reason = nil
        take(FetchAnswer(.none))
        memory.fetchItems.keep(self, byteCount: Self.memoryByteCount)
    }
}
