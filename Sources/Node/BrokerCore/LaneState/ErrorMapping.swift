internal import Base
package import KafkaProtocol
package import LogStorage
internal import RecordFormat
package import Replication

/// The one place where operating errors become codes of the protocol.
package enum ErrorMapping {
    package static func code(_ error: ReplicaError) -> ErrorCode {
        switch error {
        case .unknownPartition: .unknownTopicOrPartition
        case .offline: .kafkaStorageError
        case .mirrored: .policyViolation
        case .fencedLeaderEpoch: .fencedLeaderEpoch
        case .unknownLeaderEpoch: .unknownLeaderEpoch
        case .notEnoughReplicas: .notEnoughReplicas
        case .notEnoughReplicasAfterAppend: .notEnoughReplicasAfterAppend
        case .unknownReplica: .unknownLeaderEpoch
        case .staleBrokerEpoch, .notLeader: .notLeaderOrFollower
        case .log(_, let error): code(error)
        }
    }

    package static func code(_ error: LogError) -> ErrorCode {
        switch error {
        case .io, .directoryOffline, .noSpace, .tooManyOpenFiles, .stateFile, .awaitsFileWork, .awaitsRepair,
            .diskHangs:
            .kafkaStorageError
        case .offsetOutOfRange: .offsetOutOfRange
        case .batch(let error, _): code(error)
        case .batchTooLarge: .messageTooLarge
        case .appendTooLarge: .recordListTooLarge
        case .emptyAppend, .moreThanOneBatch, .controlBatchFromClient: .invalidRecord
        case .timestampOutOfRange: .invalidTimestamp
        case .producer(let error): code(error)
        case .unexpectedOffset, .unexpectedLeaderEpoch: .unknownServerError
        case .corrupt: .corruptMessage
        case .closed: .notLeaderOrFollower
        case .notInMemory: .kafkaStorageError
        }
    }

    static func code(_ error: RecordBatchError) -> ErrorCode {
        switch error {
        case .truncated, .invalidLength, .trailingBytes, .checksumMismatch, .decompressionFailed:
            .corruptMessage
        case .unknownCodec: .unsupportedCompressionType
        case .decompressedTooLarge: .messageTooLarge
        case .invalidBaseOffset, .negativeRecordCount, .negativeLastOffsetDelta, .recordCountMismatch,
            .refusedFromProducer, .malformedRecord, .bytesAfterRecords, .unsupportedMagic:
            .invalidRecord
        }
    }

    package static func code(_ error: ProducerStateError) -> ErrorCode {
        switch error {
        case .outOfOrderSequence: .outOfOrderSequenceNumber
        case .repeatedSequence: .unknownProducerID
        case .unknownPredecessor: .notEnoughReplicas
        case .missingSequence: .invalidRecord
        case .fencedEpoch: .invalidProducerEpoch
        case .staleCoordinatorEpoch: .transactionCoordinatorFenced
        case .invalidTransactionState, .unverifiedTransaction: .invalidTxnState
        }
    }

    /// The level of a refused fetch in the log. Brokers learn of new leaders and topics at different moments,
    /// so followers ask too early or too late, for many partitions at once.
    static func fetchLogLevel(_ code: ErrorCode, isFollower: Bool) -> LogLevel {
        if isBrokersFault(code) || code == .corruptMessage { return .error }
        let followsMetadata: [ErrorCode] = [
            .notLeaderOrFollower, .unknownLeaderEpoch, .fencedLeaderEpoch, .unknownTopicID,
            .unknownTopicOrPartition,
        ]
        return isFollower && followsMetadata.contains(code) ? .debug : .info
    }

    /// Whether the broker is to blame rather than the client: worth a line in the log at a higher level.
    static func isBrokersFault(_ code: ErrorCode) -> Bool {
        code == .kafkaStorageError || code == .unknownServerError
    }
}
