internal import ClusterMetadata
internal import KafkaProtocol

/// The limits on sessions, leases and keys. Every node holds all of them in memory, and they share the log
/// with the cluster's metadata. Applications that need more should use a topic or a database.
enum CoordinationLimits {
    /// The maximum number of sessions, of leases and of keys, each counted separately.
    static let count = 10_000
    /// The maximum total size of the names and values of all keys.
    static let keyByteCount = 32 << 20
    /// The maximum size of a value. It is stored in one string of a record, which Kafka limits to 32767
    /// bytes.
    static let valueByteCount = 16 << 10
    static let nameByteCount = 255
    /// The range of allowed session time-outs. A shorter time-out could expire during a controller failover,
    /// which takes about a second. A longer one would keep the leases and keys of a dead client for hours.
    static let timeoutMilliseconds: ClosedRange<Int64> = 1_000...3_600_000

    /// Refuses names that are empty, too long, or not printable ASCII without spaces. Names appear in URL
    /// paths and log lines, and are compared by their bytes.
    static func check(name: String) throws(CommandRefusal) {
        let isPlain = name.utf8.allSatisfy { $0 > UInt8(ascii: " ") && $0 < 0x7f }
        if !name.isEmpty, name.utf8.count <= nameByteCount, isPlain { return }
        throw CommandRefusal(
            .invalidRequest,
            "\(TopicName.quoted(name)) cannot be a name: it must have 1 to \(nameByteCount) letters, digits "
                + "and signs of ASCII, without spaces")
    }

    static func check(value: String) throws(CommandRefusal) {
        guard value.utf8.count > valueByteCount else { return }
        throw CommandRefusal(
            .policyViolation,
            "a value of \(value.utf8.count) bytes is too long: \(valueByteCount) are allowed; keep larger "
                + "ones in a topic, and their offset here")
    }

    /// Throws if `count` sessions, leases or keys already reach the limit. `kind` names them in the message.
    static func check(_ count: Int, _ kind: String) throws(CommandRefusal) {
        guard count >= Self.count else { return }
        throw CommandRefusal(
            .policyViolation, "there are \(count) \(kind), and no more are allowed; remove some")
    }
}

extension CoordinationImage {
    /// Looks up a session. Throws UNKNOWN_MEMBER_ID if it has ended or never existed.
    func session(_ id: SessionID) throws(CommandRefusal) -> SessionImage {
        if let session = sessions[id] { return session }
        throw CommandRefusal(
            .unknownMemberID,
            "there is no session \(id): it has ended with its leases and keys; begin another")
    }
}
