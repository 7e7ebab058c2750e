internal import KafkaProtocol
internal import NodeLinks

/// Failures that leave open whether a broker has carried out the request. Every list here names the failures
/// that prove it has not, so an error that is new to this client counts as uncertain.
extension ClientError {
    /// Whether the records, the transaction or the key of the failed call may have been written. Repeating
    /// the call could write them twice.
    public var mayBeWritten: Bool {
        switch self {
        case .deliveryTimedOut(_, _, let mayBeWritten, _): mayBeWritten
        case .uncertain, .transactionUncertain, .keyUncertain, .cancelled: true
        default: false
        }
    }

    /// The error that stands for several failed records: the first one, unless only this one says that
    /// records may have been written.
    package func reported(after earlier: ClientError?) -> ClientError {
        guard let earlier, earlier.mayBeWritten || !mayBeWritten else { return self }
        return earlier
    }

    /// Whether a request that ended with this error instead of a response may have reached the broker.
    var mayFollowRequest: Bool {
        switch self {
        case .link(.unreachable), .link(.unsupportedAPI), .link(.authenticationFailed), .link(.insecure):
            false
        default: true
        }
    }
}

extension ErrorCode {
    /// Whether a leader can return this code for a batch that it has appended, and that may be committed
    /// later.
    func mayFollowAppend(_ acknowledgement: Acknowledgement) -> Bool {
        switch self {
        case .corruptMessage, .messageTooLarge, .recordListTooLarge, .invalidRecord, .invalidTimestamp,
            .invalidTopicException, .invalidRequiredAcks, .invalidRequest, .notEnoughReplicas,
            .unknownTopicOrPartition, .unknownTopicID, .topicAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIDAuthorizationFailed, .unsupportedForMessageFormat, .unsupportedCompressionType,
            .unsupportedVersion, .policyViolation, .throttlingQuotaExceeded, .outOfOrderSequenceNumber,
            .unknownProducerID, .invalidProducerEpoch, .producerFenced, .invalidProducerIDMapping,
            .invalidTxnState, .concurrentTransactions, .transactionAbortable:
            false
        // Only with acks=all does a written batch wait for followers, while its leader may be replaced.
        case .notLeaderOrFollower: acknowledgement == .all
        default: true
        }
    }

    /// Whether a coordinator can return this code for a change that it has appended to its log.
    var mayFollowCoordinatorAppend: Bool {
        switch self {
        case .concurrentTransactions, .coordinatorLoadInProgress, .producerFenced, .invalidProducerEpoch,
            .invalidProducerIDMapping, .invalidTxnState, .transactionAbortable, .invalidRequest,
            .transactionalIDAuthorizationFailed, .unknownProducerID, .unsupportedVersion:
            false
        default: true
        }
    }
}
