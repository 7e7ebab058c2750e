internal import ClusterMetadata
package import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// What became of a part.
package struct ProduceAnswer: Sendable {
    package var error = ErrorCode.none
    var baseOffset = Offset(-1)
    var logAppendTime = Timestamp.none
    var logStartOffset = Offset(-1)
    /// Apart, because few answers have one and each is copied on its way.
    private var explanation: Explanation?
    /// Whether another broker has answered, which leads the partition now.
    var isForwarded = false
    /// With NOT_LEADER_OR_FOLLOWER: no log has the records, see `NotAppendedField`.
    var isBeforeAppend = false

    /// What is said of an append that was refused.
    private final class Explanation: Sendable {
        let recordIndexes: [Int32]
        let message: String?

        init(recordIndexes: [Int32], message: String?) {
            self.recordIndexes = recordIndexes
            self.message = message
        }
    }

    /// The records to blame, where there are some.
    var recordIndexes: [Int32] { explanation?.recordIndexes ?? [] }
    var message: String? { explanation?.message }

    init() {}

    package init(_ error: ErrorCode, _ message: String? = nil, recordIndexes: [Int32] = []) {
        self.error = error
        if message != nil || !recordIndexes.isEmpty {
            explanation = Explanation(recordIndexes: recordIndexes, message: message)
        }
    }

    init(_ result: LogAppendResult, logStartOffset: Offset) {
        baseOffset = result.firstOffset
        logAppendTime = result.logAppendTime
        self.logStartOffset = logStartOffset
    }

    /// An append that was refused.
    /// - Parameter records: what was to be appended, where that is at hand.
    init(_ error: ReplicaError, in records: BufferSlice? = nil) {
        let code = ErrorMapping.code(error)
        if let faults = RecordFaults(error, in: records) {
            self.init(
                code, "record \(faults.indexes[0]): \(faults.message)", recordIndexes: faults.indexes)
        } else if case .log(_, let reason) = error {
            self.init(code, "\(reason)")
        } else {
            self.init(code, "\(error)")
        }
    }

    func response(
        partition: Int32, leader: PartitionImage?
    ) -> ProduceResponse.PartitionProduceResponse {
        ProduceResponse.PartitionProduceResponse(
            index: partition, errorCode: error, baseOffset: error == .none ? baseOffset : Offset(-1),
            logAppendTimeMilliseconds: logAppendTime.rawValue, logStartOffset: logStartOffset,
            recordErrors: recordIndexes.map {
                ProduceResponse.BatchIndexAndErrorMessage(batchIndex: $0, batchIndexErrorMessage: message)
            }, errorMessage: message,
            currentLeader: leader.map { .init(leaderID: $0.leader, leaderEpoch: $0.leaderEpoch) } ?? .init())
    }
}

extension ProduceAnswer {
    /// The answer for records that were appended, but will not be acknowledged.
    ///
    /// With acks=1 Kafka responds in the same step as it appends, so producers take NOT_LEADER_OR_FOLLOWER
    /// as proof that nothing was written. Here the leadership can end while the write is queued, and the
    /// records may stay in the log: REQUEST_TIMED_OUT says that the outcome is unknown.
    init(afterAppend error: ReplicaError, acks: RequiredAcks) {
        if acks == .leader && ErrorMapping.code(error) == .notLeaderOrFollower {
            self.init(.requestTimedOut, "the leadership has ended after the append")
        } else {
            self.init(error)
        }
    }
}
