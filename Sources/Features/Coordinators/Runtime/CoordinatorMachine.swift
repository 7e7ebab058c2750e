public import Base
public import KafkaProtocol
public import RecordFormat

/// A record of a coordinator's topic as bytes. Without a value it is a tombstone.
public struct CoordinatorRecordBytes: Hashable, Sendable {
    public let key: [UInt8]
    public let value: [UInt8]?

    public init(key: [UInt8], value: [UInt8]?) {
        self.key = key
        self.value = value
    }
}

/// The ID and epoch of a transactional producer.
public struct CoordinatorProducer: Hashable, Sendable {
    public let id: ProducerID
    public let epoch: ProducerEpoch

    public init(id: ProducerID, epoch: ProducerEpoch) {
        self.id = id
        self.epoch = epoch
    }
}

/// The kind of record batch in which a coordinator's record is written.
public enum CoordinatorBatchKind: Hashable, Sendable {
    case plain
    /// A transactional batch, whose records take effect when the producer's transaction commits.
    case transactional(CoordinatorProducer)
    /// A control batch with the marker that ends a transaction. With `transactionVersion` 2 (KIP-890), the
    /// marker must have a higher producer epoch than the records of the open transaction.
    case marker(CoordinatorProducer, transactionVersion: Int16)
}

/// A record of a coordinator's topic in decoded form.
public protocol CoordinatorRecord: Sendable {
    /// The kind of batch that the record needs. Records of different kinds are appended in separate batches.
    var batchKind: CoordinatorBatchKind { get }

    /// Encodes the record's key and value.
    /// - Throws: if a field is too long for its encoding.
    func encoded() throws(ProtocolError) -> CoordinatorRecordBytes
}

extension CoordinatorRecord {
    public var batchKind: CoordinatorBatchKind { .plain }
}

/// A request that a coordinator's state machine handles.
public protocol CoordinatorRequest: Sendable {
    associatedtype Response: Sendable

    /// Returns the error response to this request with the given code.
    func refusal(_ code: ErrorCode) -> Response
}

/// The current time, which is passed to the coordinators' state machines because they read no clock.
public struct CoordinatorMoment: Hashable, Sendable {
    /// Milliseconds since an arbitrary start, for time-outs.
    public var monotonicMilliseconds: Int64
    /// Milliseconds since the Unix epoch, for timestamps in records.
    public var wallClockMilliseconds: Int64
    /// Nil if the node is alone.
    private let cluster: ClusterTime?

    public init(monotonicMilliseconds: Int64, wallClockMilliseconds: Int64, cluster: ClusterTime? = nil) {
        self.cluster = cluster
        self.monotonicMilliseconds = monotonicMilliseconds
        self.wallClockMilliseconds = wallClockMilliseconds
    }

    /// The monotonic time `milliseconds` from now.
    func deadline(after milliseconds: Int64) -> Int64 { monotonicMilliseconds.addingSaturated(milliseconds) }

    /// The milliseconds since a wall clock timestamp; negative if it is in the future.
    func age(of timestamp: Int64) -> Int64 { wallClockMilliseconds.subtractingSaturated(timestamp) }

    /// The timestamp for something that is deleted when it gets old.
    var retentionStart: Int64 { cluster?.latest ?? wallClockMilliseconds }

    /// The timestamp for the coordinator's records.
    var recordTimestamp: Timestamp { Timestamp(cluster?.forRecords ?? wallClockMilliseconds) }

    /// The milliseconds that have passed since a timestamp by the clocks of all nodes; negative if it is in
    /// the future for one of them.
    func leastAge(of timestamp: Int64) -> Int64 {
        (cluster?.forExpiry ?? wallClockMilliseconds).subtractingSaturated(timestamp)
    }

    /// Whether so many milliseconds have passed since a timestamp by the clocks of all nodes.
    func hasExpired(_ timestamp: Int64, after milliseconds: Int64 = 0) -> Bool {
        leastAge(of: timestamp) >= milliseconds
    }
}

/// A handle for a request that waits for its response. The coordinator's state machine passes it back with
/// the response, to say which request is answered. No value is used twice.
public struct ReplyToken: Hashable, Sendable {
    public let rawValue: UInt64

    public init(_ rawValue: UInt64) { self.rawValue = rawValue }
}

/// The output of one step of a coordinator's state machine: records to append, responses to send, and tasks
/// for the broker (`orders`). The responses and tasks wait until these records and all earlier ones are
/// committed.
public struct CoordinatorEffects<Record: CoordinatorRecord, Response: Sendable, Order: Sendable> {
    public var records: [Record] = []
    public var answers: [(token: ReplyToken, response: Response)] = []
    /// Tasks for the broker, such as writing transaction markers. They are dropped if `records` cannot be
    /// appended.
    public var orders: [Order] = []
    /// Whether the records must be appended atomically. If false, they may be split into several batches.
    public var isAtomic = true

    public init() {}

    /// Adds the response to a request. It is sent once all records up to this point are committed.
    public mutating func answer(_ token: ReplyToken, _ response: Response) {
        answers.append((token, response))
    }
}

/// The state machine of a group or transaction coordinator, for one partition of the coordinator's internal
/// topic. It is deterministic: time and randomness are arguments, and it does no input or output.
///
/// All persistent state is in the partition's records, and replaying them in order restores it. Other state,
/// such as waiting requests and timers, starts afresh after loading.
public protocol CoordinatorMachine: AnyObject, SendableMetatype {
    associatedtype Request: CoordinatorRequest
    associatedtype Record: CoordinatorRecord
    /// The type of the tasks that the state machine hands to the broker, such as writing transaction markers.
    associatedtype Order: Sendable
    typealias Effects = CoordinatorEffects<Record, Request.Response, Order>

    /// How many groups, offsets, partitions or similar items the machine's long loops have visited so far.
    var workCount: Int { get }

    // MARK: Loading

    /// Applies a record during loading. Called in log order.
    ///
    /// - Parameters:
    ///   - producer: the producer of a transactional record; nil for a record that applies at once.
    ///   - timestamp: when the record was written.
    /// - Throws: if a record of a known type is malformed.
    func replay(key: RawSpan, value: RawSpan?, by producer: CoordinatorProducer?, at timestamp: Timestamp)
        throws(ProtocolError)

    /// Applies a transaction marker during loading. Called in log order.
    func replayMarker(by producer: CoordinatorProducer, isCommit: Bool)

    /// Called when the whole log has been replayed, to start timers and resume unfinished work.
    func loaded(_ now: CoordinatorMoment, _ effects: inout Effects)

    // MARK: Running

    /// Whether the work for a request may be much larger than the request. A burst of such requests is spread
    /// over several turns of the lane.
    func isCostly(_ request: Request) -> Bool

    /// Handles a request by adding records, responses and orders to `effects`.
    ///
    /// - Parameter random: 128 random bits for unique names, such as member IDs.
    func handle(
        _ request: Request, _ token: ReplyToken, random: UniqueID, _ now: CoordinatorMoment,
        _ effects: inout Effects)

    /// Returns a no-op record that must be committed before `response` is sent, or nil if none is needed.
    /// Only the partition's current leader can commit a record, so the commit proves that this coordinator
    /// has not been replaced. Return a record for responses that would do harm if based on outdated state.
    func proofOfLeadership(for response: Request.Response, to request: Request) -> Record?

    /// Applies records that were appended to the log. They may not be committed yet.
    func appended(_ records: [Record], _ now: CoordinatorMoment)

    /// Called when the log refused the records. The runtime has already sent errors to their requests.
    func refused(_ records: [Record], _ now: CoordinatorMoment, _ effects: inout Effects)

    // MARK: Time

    /// When `expire` must next be called, in monotonic milliseconds; nil if there is no timer.
    var nextDeadline: Int64? { get }

    /// Handles one expired timer or one piece of deferred work.
    /// - Returns: false if nothing was due.
    func expire(_ now: CoordinatorMoment, _ effects: inout Effects) -> Bool
}

extension CoordinatorMachine {
    /// Replays a record that is not part of a transaction, and has no timestamp.
    public func replay(key: RawSpan, value: RawSpan?) throws(ProtocolError) {
        try replay(key: key, value: value, by: nil, at: .none)
    }
}
