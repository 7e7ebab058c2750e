public import ClusterMetadata
internal import KafkaProtocol

/// Acquires a lease for a session if it is free. The command is idempotent, so a client can retry it after a
/// lost response.
public struct AcquireLease: SessionCommand {
    public var name: String
    public var session: SessionID?
    private let holder: SessionID

    public init(_ name: String, for session: SessionID) {
        self.name = name
        self.session = session
        holder = session
    }

    /// The outcome is the lease after the command. It is held by another session if it was not free.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<LeaseImage> {
        try CoordinationLimits.check(name: name)
        _ = try image.coordination.session(holder)
        if let held = image.coordination.leases[name] { return Decision(held) }
        try CoordinationLimits.check(image.coordination.leases.count, "leases")
        let lease = LeaseImage(session: holder, token: context.nextOffset.rawValue)
        return Decision(lease, records: [CoordinationRecord.lease(name, lease).record])
    }
}

/// Releases a lease that the session holds.
public struct ReleaseLease: SessionCommand {
    public var name: String
    public var session: SessionID?
    private let holder: SessionID

    public init(_ name: String, of session: SessionID) {
        self.name = name
        self.session = session
        holder = session
    }

    /// Releases the lease if the holder's session has it, and returns the lease as it was.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<LeaseImage> {
        guard let lease = image.coordination.leases[name], lease.session == holder else {
            throw CommandRefusal(
                .resourceNotFound,
                "session \(holder) does not hold the lease \(TopicName.quoted(name)); it may have given it "
                    + "back before, or have ended")
        }
        return Decision(lease, records: [CoordinationRecord.leaseEnd(name).record])
    }
}
