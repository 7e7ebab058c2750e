public import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// Creates a key in the cluster's key-value store, or replaces its value.
public struct PutKey: SessionCommand {
    public var name: String
    public var value: String
    /// The version that the key must have (compare-and-set): 0 if it must not exist, nil for no check.
    public var expectedVersion: Int64?
    /// The session whose end deletes the key. For an existing key it may be omitted, but cannot be changed.
    public var session: SessionID?

    public init(_ name: String, _ value: String, expectedVersion: Int64? = nil, session: SessionID? = nil) {
        self.name = name
        self.value = value
        self.expectedVersion = expectedVersion
        self.session = session
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<KeyImage> {
        let coordination = image.coordination
        try CoordinationLimits.check(name: name)
        try CoordinationLimits.check(value: value)
        if let session {
            try checkRemovable(name)
            _ = try coordination.session(session)
        }
        let known = coordination.keys[name]
        try known.check(name, expectedVersion)
        if let known, let session, known.session != session {
            let words = known.session.map { "ends with session \($0)" } ?? "is bound to no session"
            throw CommandRefusal(
                .duplicateResource,
                "the key \(TopicName.quoted(name)) \(words), not with \(session); leave the session out, or "
                    + "delete the key first")
        }
        if known == nil { try CoordinationLimits.check(coordination.keys.count, "keys") }
        let replaced = known.map { name.utf8.count + $0.value.utf8.count } ?? 0
        let byteCount = coordination.keyByteCount - replaced + name.utf8.count + value.utf8.count
        guard byteCount <= CoordinationLimits.keyByteCount else {
            throw CommandRefusal(
                .policyViolation,
                "all keys together would take \(byteCount) bytes, more than the "
                    + "\(CoordinationLimits.keyByteCount) that are allowed; delete some")
        }
        let key = KeyImage(
            value: value, version: context.nextOffset.rawValue, session: known?.session ?? session)
        return Decision(key, records: [CoordinationRecord.key(name, key).record])
    }
}

/// Deletes a key.
public struct DeleteKey: ControllerCommand {
    public var name: String
    /// The version that the key must have; nil for no check.
    public var expectedVersion: Int64?

    public var isLinearizable: Bool { true }

    public init(_ name: String, expectedVersion: Int64? = nil) {
        self.name = name
        self.expectedVersion = expectedVersion
    }

    /// The outcome is the deleted key.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<KeyImage> {
        guard let known = image.coordination.keys[name] else {
            throw CommandRefusal(.resourceNotFound, "there is no key \(TopicName.quoted(name))")
        }
        try checkRemovable(name)
        try Optional(known).check(name, expectedVersion)
        return Decision(known, records: [CoordinationRecord.keyEnd(name).record])
    }
}

/// Throws for the key that neither a request nor the end of a session may delete.
private func checkRemovable(_ name: String) throws(CommandRefusal) {
    guard name == SchemaTopic.highestIDKey else { return }
    throw CommandRefusal(
        .policyViolation,
        "the key \(TopicName.quoted(name)) cannot be deleted or end with a session: it keeps the IDs of "
            + "schemas unique")
}

extension KeyImage? {
    /// Throws unless the key has the `expected` version. A missing key has version 0, and nil skips the
    /// check.
    fileprivate func check(_ name: String, _ expected: Int64?) throws(CommandRefusal) {
        let version = self?.version ?? 0
        guard let expected, expected != version else { return }
        let words = version == 0 ? "is not there" : "has version \(version)"
        throw CommandRefusal(
            .invalidUpdateVersion,
            "the key \(TopicName.quoted(name)) \(words), and \(expected) was expected; read it again")
    }
}
