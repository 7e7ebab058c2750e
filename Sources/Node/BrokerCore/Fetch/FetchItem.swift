internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication

/// What a lane has found in a partition, except for the records. It holds no references, so copying it
/// retains nothing.
struct FetchAnswer: Sendable {
    var error = ErrorCode.none
    var highWatermark = Offset(-1)
    var lastStableOffset = Offset(-1)
    var logStartOffset = Offset(-1)
    /// The size of the records.
    fileprivate(set) var byteCount = 0
    /// The size of records that were measured and not read, within the partition's limit.
    var measuredByteCount = 0
    /// Waiting would not make the partition's records more, although the log has more.
    var isBehind = false
    /// The partition might have got more records into the response had it come first.
    var isCrowdedOut = false
    /// It has no records yet, because they are not in the page cache.
    var isCold = false
    /// See `LogSlice.isBackfill`.
    var isBackfill = false
    /// Its records count for `leader.replication.throttled.rate`.
    var isThrottled = false
    /// Set if the follower gets no records because that rate is exceeded: the time until it may have more.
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
    /// Where the client's log diverges from this one.
    var divergingEpoch: DivergingEpoch?

    @inline(__always)
    init(_ error: ErrorCode) { self.error = error }

    /// Without records.
    init(_ log: PartitionLog) {
        highWatermark = log.highWatermark
        lastStableOffset = log.lastStableOffset
        logStartOffset = log.logStartOffset
    }

    /// Without records, for a consumer, whose log starts in tiered storage.
    init(forConsumerOf log: PartitionLog) {
        self.init(log)
        logStartOffset = log.earliestOffset
    }

    /// The reader has records that this log does not have.
    init(_ diverging: DivergingEpoch, _ log: PartitionLog) {
        self.init(log)
        divergingEpoch = diverging
    }

    /// Whether it needs a response now, regardless of `fetch.min.bytes`.
    @inline(__always)
    var isUrgent: Bool { error != .none || divergingEpoch != nil || preferredReplica != nil || hasDeletion }
}

/// A partition of one fetch: what is requested, and what was found. A class, because copying its many fields
/// would cost more than the rest of a small fetch. The object is reused, see `RequestMemory`.
final class FetchItem: @unchecked Sendable {
    // @unchecked: the partition's lane uses it during a read, and the connection's lane at all other times.

    /// The values of one fetch. `retire` replaces them together, so none is left for the next fetch.
    private struct Values {
        var topicPartition = TopicPartition(topic: "", partition: 0)
        var topicID = TopicID.none
        var asked = FlatFetchRequest.Partition(index: 0)
        var sessionPart: FetchSessionPart?
        var answer = FetchAnswer(.none)
        var slice: LogSlice?
        var abortedTransactions: [FetchResponse.AbortedTransaction]?
        var reason: String?
        var room: FetchRoom?
        var laneIndex = -1
        var indexInBatch = 0
    }

    /// The approximate size of the object.
    static let memoryByteCount = 368

    /// Accessed one field at a time: a copy of the whole would retain all its references.
    private var values = Values()

    var topicPartition: TopicPartition { values.topicPartition }
    var topicID: TopicID { values.topicID }
    var asked: FlatFetchRequest.Partition { values.asked }
    /// Nil without a session.
    var sessionPart: FetchSessionPart? { values.sessionPart }
    var slice: LogSlice? { values.slice }

    var answer: FetchAnswer {
        @inline(__always) get { values.answer }
        @inline(__always) _modify { yield &values.answer }
    }

    /// The room that the response has for the partition's measured records; nil if it was given none.
    var room: FetchRoom? {
        get { values.room }
        set { values.room = newValue }
    }

    /// The lane of its `FetchLaneBatch`, and its index there. The lane is -1 for a refused partition.
    var seat: (lane: Int, index: Int) {
        get { (values.laneIndex, values.indexInBatch) }
        set { (values.laneIndex, values.indexInBatch) = newValue }
    }

    /// Nil with `read_uncommitted`.
    var abortedTransactions: [FetchResponse.AbortedTransaction]? {
        get { values.abortedTransactions }
        set { values.abortedTransactions = newValue }
    }

    /// For the log, if the answer is an error.
    var reason: String? {
        get { values.reason }
        set { values.reason = newValue }
    }

    /// Sets the partition of a new or retired item.
    @inline(__always)
    func begin(_ part: FetchPart, of sessionPart: FetchSessionPart?) {
        values.topicPartition = part.topicPartition
        values.topicID = part.topicID
        values.asked = part.asked
        values.sessionPart = sessionPart
    }

    /// Replaces all that was found with an answer without records.
    func setAnswer(_ answer: FetchAnswer) {
        self.answer = answer
        values.slice = nil
        abortedTransactions = nil
    }

    /// Replaces all that was found with the result of a read.
    @inline(__always)
    func setReadResult(_ read: consuming LogReadResult) {
        answer = FetchAnswer(.none)
        answer.highWatermark = read.highWatermark
        answer.lastStableOffset = read.lastStableOffset
        answer.logStartOffset = read.logStartOffset
        answer.byteCount = read.slice?.byteCount ?? 0
        answer.isBackfill = read.slice?.isBackfill ?? false
        values.slice = read.slice
    }

    /// Replaces all that was found with records from tiered storage.
    func setRemoteRecords(_ slice: LogSlice?, of log: PartitionLog) {
        setAnswer(FetchAnswer(forConsumerOf: log))
        answer.byteCount = slice?.byteCount ?? 0
        values.slice = slice
    }

    /// The response has no room for the records.
    func dropRecords() {
        values.slice = nil
        answer.byteCount = 0
        answer.isCrowdedOut = true
        if abortedTransactions != nil { abortedTransactions = [] }
    }

    /// The partition in the response, without the location of its records.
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

    /// Returns the item to the lane's memory. Its slice must not keep a deleted segment open there.
    func retire(_ service: FetchService) {
        values = Values()
        service.items.keep(self, byteCount: Self.memoryByteCount)
    }
}
