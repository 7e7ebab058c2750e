internal import KafkaProtocol
internal import Security

/// What Kafka's error codes are in HTTP.
extension RequestRefusal {
    /// - Parameters:
    ///   - message: what the node says of it; nil: what the code means.
    ///   - subject: what was asked for: `topic events`.
    init(_ code: ErrorCode, _ message: String?, subject: String) {
        let words = message ?? code.message
        self.init(
            Self.status(code), code.name.lowercased(), "\(subject): \(words)", hint: Self.hint(code))
        guard words == code.message || words.isEmpty else { return }
        switch code {
        case .topicAuthorizationFailed:
            denied = (.topic, subject.hasPrefix("group ") ? "a topic of \(subject)" : subject)
        case .groupAuthorizationFailed: denied = (.group, subject)
        case .transactionalIDAuthorizationFailed: denied = (.transactionalID, subject)
        case .clusterAuthorizationFailed: denied = (.cluster, "the cluster")
        default: break
        }
    }

    private static let statuses: [(status: Int, codes: [ErrorCode])] = [
        (
            400,
            [
                .invalidTopicException, .invalidPartitions, .invalidReplicationFactor, .invalidConfig,
                .invalidRequest, .invalidRecord, .invalidTimestamp, .policyViolation, .offsetOutOfRange,
                .invalidGroupID, .corruptMessage, .invalidReplicaAssignment, .invalidSessionTimeout,
                .unsupportedCompressionType, .inconsistentClusterID, .unsupportedVersion,
                .unacceptableCredential,
            ]
        ),
        (
            403,
            [
                .topicDeletionDisabled, .topicAuthorizationFailed, .groupAuthorizationFailed,
                .clusterAuthorizationFailed, .transactionalIDAuthorizationFailed,
            ]
        ),
        (
            404,
            [
                .unknownTopicOrPartition, .unknownTopicID, .groupIDNotFound, .brokerIDNotRegistered,
                .transactionalIDNotFound, .resourceNotFound,
            ]
        ),
        (
            409,
            [
                .topicAlreadyExists, .duplicateBrokerRegistration, .staleBrokerEpoch, .securityDisabled,
                .reassignmentInProgress,
            ]
        ),
        (413, [.messageTooLarge, .recordListTooLarge]),
        (429, [.throttlingQuotaExceeded]),
        (
            503,
            [
                .notLeaderOrFollower, .leaderNotAvailable, .notController, .kafkaStorageError,
                .notEnoughReplicas, .notEnoughReplicasAfterAppend, .coordinatorNotAvailable,
                .coordinatorLoadInProgress, .notCoordinator, .brokerNotAvailable, .requestTimedOut,
                .fencedLeaderEpoch, .unknownLeaderEpoch, .replicaNotAvailable,
                .shareSessionLimitReached,
            ]
        ),
    ]

    private static func status(_ code: ErrorCode) -> Int {
        statuses.first { $0.codes.contains(code) }?.status ?? 500
    }

    private static func hint(_ code: ErrorCode) -> String {
        switch code {
        case .unknownTopicOrPartition:
            "GET /api/v1/metadata/topics lists what there is; POST there makes a topic."
        case .groupIDNotFound: "GET /api/v1/groups lists what there is."
        case .topicAlreadyExists: "Take another name, or use the topic that there is."
        case .offsetOutOfRange:
            "Without an offset the first record that there is comes first; with a timestamp the first since."
        case .messageTooLarge, .recordListTooLarge:
            "Send less at a time, or raise the topic's max.message.bytes."
        case .topicAuthorizationFailed, .groupAuthorizationFailed, .clusterAuthorizationFailed,
            .transactionalIDAuthorizationFailed:
            "Ask an administrator for the permission; dmq acl check explains the decision."
        case .topicDeletionDisabled: "delete.topic.enable=true lets topics be deleted."
        case .requestTimedOut: "It may take effect yet: look whether it did, then try again."
        case .throttlingQuotaExceeded: "Try again later, or have the quota raised."
        default:
            code.isRetriable
                ? "Try again in a moment. If it lasts, dmq cluster health names the cause."
                : "Change what the message names, then try again."
        }
    }

    /// Whether it stands for this error of Kafka's protocol.
    func has(_ error: ErrorCode) -> Bool { code == error.name.lowercased() }

    /// A request was sent, and its response has not come.
    static func unanswered(_ key: APIKey, _ message: String, hint: String) -> RequestRefusal {
        let refusal = unavailable(message, hint: hint)
        return key == .produce ? refusal.afterAppend : refusal
    }

    /// Throws unless the code says that it went well.
    static func check(_ code: ErrorCode, _ message: String? = nil, subject: String) throws(RequestRefusal) {
        if code != .none { throw RequestRefusal(code, message, subject: subject) }
    }
}
