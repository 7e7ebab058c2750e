import DMQClient
import KafkaProtocol

/// Why a tool ends early, apart from errors of the client.
enum ToolError: Error, CustomStringConvertible {
    /// The command line is wrong, or asks for something that dmq does not serve.
    case usage(String)
    case failed(String)
    case stopped(signal: String)

    var description: String {
        switch self {
        case .usage(let text), .failed(let text), .stopped(let text): text
        }
    }
}

extension ClientError {
    /// The exception of Java's client for this error. Scripts search the output for these names.
    var javaException: String? {
        let name: String? =
            switch self {
            case .refused(_, _, _, let code, _): Self.exceptions[code]
            case .link(.authenticationFailed): "SaslAuthentication"
            case .link(.insecure): "SslAuthentication"
            case .link(.unreachable), .link(.timedOut), .deliveryTimedOut: "Timeout"
            case .recordTooLarge: "RecordTooLarge"
            default: nil
            }
        return name.map { "org.apache.kafka.common.errors.\($0)Exception" }
    }

    private static let exceptions: [ErrorCode: String] = [
        .topicAlreadyExists: "TopicExists", .unknownTopicOrPartition: "UnknownTopicOrPartition",
        .invalidReplicationFactor: "InvalidReplicationFactor", .invalidPartitions: "InvalidPartitions",
        .invalidTopicException: "InvalidTopic", .messageTooLarge: "RecordTooLarge",
        .topicAuthorizationFailed: "TopicAuthorization", .groupAuthorizationFailed: "GroupAuthorization",
        .clusterAuthorizationFailed: "ClusterAuthorization", .securityDisabled: "SecurityDisabled",
        .groupIDNotFound: "GroupIdNotFound", .nonEmptyGroup: "GroupNotEmpty",
        .groupSubscribedToTopic: "GroupSubscribedToTopic",
    ]
}
