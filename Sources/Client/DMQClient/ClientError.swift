public import KafkaProtocol
public import NodeLinks
public import RecordFormat
public import SystemIO
internal import TextFormats

/// Why a call to a cluster failed. Each description names what failed and where, and `remedy` what to do.
public enum ClientError: Error, Sendable, CustomStringConvertible {
    /// A setting of the client has an invalid value; `reason` is half a sentence.
    case configuration(setting: String, value: String, reason: String)
    /// Keys or certificates of the client cannot be used.
    case tls(TLSConfigurationError)
    /// `text` is not `host:port`.
    case badAddress(String)
    /// A request got no response.
    case link(LinkError)
    /// The broker returned an error. `subject` is a topic, a partition, a group or another resource.
    case refused(broker: String, api: APIKey, subject: String, code: ErrorCode, message: String?)
    /// The topic does not exist, or has no such partition.
    case unknownPartition(topic: String, partition: Int32?, reason: String)
    /// The partition has no leader, or its leader does not respond.
    case unavailable(TopicPartition, reason: String)
    /// The broker is offline according to the cluster.
    case offline(broker: Int32)
    /// A record was not acknowledged in time. With `mayBeWritten` it may be in the log.
    case deliveryTimedOut(TopicPartition, milliseconds: Int64, mayBeWritten: Bool, lastError: String?)
    /// A record was not acknowledged, but may be in the log, so that sending it again could duplicate it.
    case uncertain(TopicPartition, lastError: String?)
    /// A record is larger than a request may be.
    case recordTooLarge(topic: String, byteCount: Int, limit: Int)
    /// The records of a batch could not be compressed.
    case compression(TopicPartition, CompressionError)
    /// The batch at an offset is damaged.
    case corrupt(TopicPartition, Offset, RecordBatchError)
    /// The offset is not in the log, or a new leader lacks records before it that the consumer has read. Only
    /// for consumers without a `resetPosition`.
    case positionOutOfRange(TopicPartition, Offset)
    /// The member does not have its partitions any more, so that offsets cannot be committed. The records
    /// since the last commit are read again by another member.
    case membershipLost(group: String, reason: String)
    /// Another member of the group has the same `instanceID`.
    case memberReplaced(group: String, instanceID: String)
    /// The transaction was aborted. It can be repeated as a whole.
    case transactionAborted(transactionalID: String, reason: String)
    /// The coordinator's response to the commit is missing: the transaction may be committed or aborted.
    case transactionUncertain(transactionalID: String, lastError: String)
    /// Another producer has taken the transactional ID over, or the coordinator has ended a transaction that
    /// took too long. This producer cannot continue.
    case producerFenced(transactionalID: String)
    /// The coordination session has ended, or could not be renewed for its time-out. Its leases and keys are
    /// lost.
    case sessionEnded(UniqueID)
    /// The key does not have the expected version.
    case versionConflict(key: String)
    /// The response to a change of a key was lost: the key may be changed or not.
    case keyUncertain(key: String, lastError: String)
    /// The task was cancelled. A record that was enqueued, or a request that was sent, may still take effect.
    case cancelled
    /// The client was closed.
    case closed
    /// The operating system refused descriptors, threads or memory.
    case system(String)

    init(_ error: LinkError) {
        self = error == .closed ? .closed : .link(error)
    }

    static func unreachable(attempts: [String]) -> ClientError { .link(.unreachable(attempts: attempts)) }

    /// The metadata have no address for this broker.
    static func absent(_ broker: BrokerChoice) -> ClientError {
        .unreachable(attempts: ["\(broker) is offline, or not part of the cluster"])
    }

    static func malformed(node: String, api: APIKey, reason: String) -> ClientError {
        .link(.malformed(node: node, api: api, reason: reason))
    }

    /// The error of a topic in a Metadata response, which has only a code.
    static func refusedTopic(_ name: String, _ code: ErrorCode, broker: String) -> ClientError {
        var message: String?
        if code == .invalidTopicException {
            message =
                isPossibleName(name)
                ? "the name collides with that of another topic, because metrics cannot tell '.' from '_'"
                : "a name has at most 249 letters, digits, dots, dashes and underscores"
        }
        return .refused(
            broker: broker, api: .metadata, subject: "topic \(name)", code: code, message: message)
    }

    static func isPossibleName(_ name: String) -> Bool {
        let isKnown = { (byte: UInt8) in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "_"),
                UInt8(ascii: "-"):
                true
            default: false
            }
        }
        return (1...249).contains(name.utf8.count) && name != "." && name != ".."
            && name.utf8.allSatisfy(isKnown)
    }

    /// The error of a partition whose leader did not respond; other errors stay as they are.
    func concerning(_ partition: TopicPartition) -> ClientError {
        guard case .link(let error) = self, error.isRetriable else { return self }
        if case .unreachable(let attempts) = error {
            return .unavailable(
                partition, reason: "its leader cannot be reached: broker \(attempts.joined(separator: ", "))")
        }
        return .unavailable(partition, reason: "\(error)")
    }

    public var description: String {
        let remedy = remedy
        return remedy.isEmpty ? fact : "\(fact); \(remedy)"
    }

    /// The error code of the broker's response.
    public var code: ErrorCode? {
        if case .refused(_, _, _, let code, _) = self { return code }
        return nil
    }

    /// The partition that the error is about; nil if it concerns more, or less.
    public var partition: TopicPartition? {
        switch self {
        case .unavailable(let partition, _), .deliveryTimedOut(let partition, _, _, _),
            .uncertain(let partition, _), .compression(let partition, _), .corrupt(let partition, _, _),
            .positionOutOfRange(let partition, _):
            partition
        case .unknownPartition(let topic, let partition?, _):
            TopicPartition(topic: topic, partition: partition)
        default: nil
        }
    }

    /// What failed, without the remedy and without the partition that is not available.
    public var cause: String {
        if case .unavailable(_, let reason) = self { return reason }
        return fact
    }

    /// What failed, without the remedy.
    public var fact: String {
        switch self {
        case .configuration(let setting, let value, let reason):
            "\(setting) cannot be \(SecretText.shown(value)): \(reason)"
        case .tls(let error): "\(error)"
        case .badAddress(let text): "\"\(SecretText.shown(text))\" is not the address of a broker"
        case .link(let error): "\(error)"
        case .refused(let broker, let api, let subject, let code, _):
            "\(api.name) of \(subject) at broker \(broker) failed with \(code.name): "
                + (refusalReason ?? "")
        case .unknownPartition(let topic, let partition, let reason):
            "there is no " + (partition.map { "partition \($0) of " } ?? "") + "topic \(topic): \(reason)"
        case .unavailable(let partition, let reason): "\(partition) is not available: \(reason)"
        case .offline(let broker): "broker \(broker) is offline"
        case .deliveryTimedOut(let partition, let milliseconds, let mayBeWritten, let last):
            "records to \(partition) were not acknowledged within \(milliseconds) ms"
                + (last.map { " (last: \($0))" } ?? "") + (mayBeWritten ? ", but may have been written" : "")
        case .uncertain(let partition, let last):
            "records to \(partition) were not acknowledged, but may have been written"
                + (last.map { " (last: \($0))" } ?? "")
        case .recordTooLarge(let topic, let byteCount, let limit):
            "a record of \(byteCount) bytes for \(topic) is larger than a request may be (\(limit) bytes)"
        case .compression(let partition, let error): "a batch for \(partition) cannot be compressed: \(error)"
        case .corrupt(let partition, let offset, let error):
            "the batch at offset \(offset) of \(partition) cannot be read: \(error)"
        case .positionOutOfRange(let partition, let offset):
            "offset \(offset) is not in the log of \(partition)"
        case .membershipLost(let group, let reason):
            "offsets of group \(group) cannot be committed: \(reason)"
        case .memberReplaced(let group, let instanceID):
            "another member of group \(group) has the instance ID \(instanceID)"
        case .transactionAborted(let id, let reason): "the transaction of \(id) was aborted: \(reason)"
        case .transactionUncertain(let id, let lastError):
            "the transaction of \(id) may be committed or aborted (last: \(lastError))"
        case .producerFenced(let id):
            "another producer has taken the transactional ID \(id) over, or its transaction took too long"
        case .sessionEnded(let id): "session \(id) has ended"
        case .versionConflict(let key): "key \(key) does not have the expected version"
        case .keyUncertain(let key, let last): "key \(key) may or may not have been changed (last: \(last))"
        case .cancelled: "the task was cancelled"
        case .closed: "the client was closed"
        case .system(let reason): reason
        }
    }

    /// Why the broker has refused the request; nil for other errors.
    public var refusalReason: String? {
        guard case .refused(_, let api, let subject, let code, let message) = self else { return nil }
        if let message, !message.isEmpty, message != code.message { return Self.trimmed(message) }
        return MissingPermission.text(api, code, subject: subject) ?? Self.trimmed(code.message)
    }

    private static func trimmed(_ text: String) -> String {
        text.hasSuffix(".") ? String(text.dropLast()) : text
    }

    /// What to do about it, as half a sentence; may be empty.
    public var remedy: String {
        switch self {
        case .badAddress: "write host:port, as in 127.0.0.1:9092 or [::1]:9092"
        case .link(let error): ErrorRemedy.text(error)
        case .unknownPartition: "create the topic, or check its name"
        case .unavailable, .offline: "start its broker, or see dmq cluster health"
        case .deliveryTimedOut(_, _, let mayBeWritten, _):
            mayBeWritten
                ? "look into the topic before sending them again"
                : "see dmq cluster health, or allow more time"
        case .uncertain: "look into the topic before sending them again"
        case .recordTooLarge: "raise the producer's request size and the topic's max.message.bytes"
        case .corrupt(_, _, .decompressionFailed(_, .notBuilt)): ""
        case .corrupt: "check the broker's disk with dmq-dump-log --verify, or go on behind the batch"
        case .positionOutOfRange: "begin at the earliest or the latest offset"
        // The broker has named its policy, and a guess at it would mislead.
        case .refused(_, _, _, .policyViolation, let message?) where !message.isEmpty: ""
        case .refused(_, _, _, let code, _): ErrorRemedy.text(code)
        case .membershipLost: "go on reading: the member joins the group again"
        case .transactionAborted: "repeat it as a whole"
        case .transactionUncertain: "look into the topics before repeating it"
        case .producerFenced: "make sure that one program has the ID, and make a new producer"
        case .memberReplaced: "give each member an instance ID of its own"
        case .sessionEnded: "begin a new session, and take its leases again"
        case .versionConflict, .keyUncertain: "read the key, and decide again"
        case .configuration, .tls, .compression, .cancelled, .closed, .system: ""
        }
    }

    /// What a program can do about it.
    public var recovery: ErrorRecovery {
        switch self {
        case .refused(_, _, _, let code, _) where code.abortsTransaction: .abortTransaction
        case .membershipLost, .transactionAborted: .abortTransaction
        default: isRetriable ? .retry : .giveUp
        }
    }

    /// Whether a later attempt may succeed.
    package var isRetriable: Bool {
        switch self {
        case .link(let error): error.isRetriable
        case .refused(_, _, _, let code, _): code.isRetriable
        case .unavailable: true
        default: false
        }
    }
}
