public import KafkaProtocol
public import RecordFormat

/// Why a coordinator's records were not appended.
public enum CoordinatorLogError: Error, Hashable, Sendable {
    /// This broker no longer leads the partition, or its disk has failed.
    case notLeader
    /// The disk is full, too many files are open, or too few replicas are in sync. A retry may succeed.
    case unavailable
    /// The records exceed the topic's maximum batch size.
    case tooLarge
    /// The log rejects the producer's batch: the producer is fenced, or its transaction is unknown.
    case refused(ErrorCode)

    /// The error code for the client.
    public var code: ErrorCode {
        switch self {
        case .notLeader: .notCoordinator
        case .unavailable: .coordinatorNotAvailable
        case .tooLarge: .recordListTooLarge
        case .refused(let code): code
        }
    }
}

/// The log that a coordinator writes to: the leader replica of a partition of its topic, or a simulated log.
public protocol CoordinatorLog: AnyObject {
    /// The offset up to which the log is committed.
    var highWatermark: Offset { get }
    /// Whether the partition has replicas on other brokers. If so, another broker may have become the leader
    /// without this broker knowing.
    var isReplicated: Bool { get }

    /// Appends the records as one atomic batch. On return, the write is only queued.
    /// `CoordinatorRuntime.advance` is called once the batch is committed, and `CoordinatorRuntime.end` if it
    /// is lost.
    ///
    /// - Returns: the offset after the last record.
    func append(
        _ records: [CoordinatorRecordBytes], _ kind: CoordinatorBatchKind, at timestamp: Timestamp
    ) throws(CoordinatorLogError) -> Offset
}
