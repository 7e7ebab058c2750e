public import ClusterMetadata
internal import KafkaProtocol

/// A command on behalf of a session. Submitting it counts as a heartbeat of that session.
public protocol SessionCommand: ControllerCommand {
    var session: SessionID? { get }
}

extension SessionCommand {
    public var isLinearizable: Bool { true }
}

/// Begins a session. If the response is lost, the client begins another one, and the first times out.
public struct BeginSession: ControllerCommand {
    public var timeoutMilliseconds: Int64
    /// A label that the client chooses for the session; may be empty.
    public var name: String

    public var isLinearizable: Bool { true }

    public init(timeoutMilliseconds: Int64, name: String = "") {
        self.timeoutMilliseconds = timeoutMilliseconds
        self.name = name
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<SessionID> {
        let allowed = CoordinationLimits.timeoutMilliseconds
        guard allowed.contains(timeoutMilliseconds) else {
            throw CommandRefusal(
                .invalidSessionTimeout,
                "a session cannot have a time-out of \(timeoutMilliseconds) ms: it must be from "
                    + "\(allowed.lowerBound) to \(allowed.upperBound)")
        }
        if !name.isEmpty { try CoordinationLimits.check(name: name) }
        try CoordinationLimits.check(image.coordination.sessions.count, "sessions")
        var id = SessionID(context.newID())
        // An ID with a leading dash would look like an option on a command line.
        while image.coordination.sessions[id] != nil || id.description.hasPrefix("-") {
            id = SessionID(context.newID())
        }
        let session = SessionImage(timeoutMilliseconds: timeoutMilliseconds, name: name)
        return Decision(id, records: [CoordinationRecord.session(id, session).record])
    }
}

/// A session's heartbeat: restarts its time-out without writing a record.
public struct RenewSession: SessionCommand {
    public var session: SessionID?
    private let id: SessionID

    public init(_ id: SessionID) {
        self.id = id
        session = id
    }

    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<SessionImage> {
        Decision(try image.coordination.session(id))
    }
}

/// Ends a session, which releases its leases and deletes the keys that are bound to it.
public struct EndSession: ControllerCommand {
    private let id: SessionID

    public var isLinearizable: Bool { true }

    public init(_ id: SessionID) { self.id = id }

    /// The outcome is the session that was ended.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<SessionImage> {
        Decision(try image.coordination.session(id), records: [CoordinationRecord.sessionEnd(id).record])
    }
}
