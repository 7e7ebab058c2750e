public import RecordFormat

/// The ID of a client's session. It is random, so that a client cannot guess the ID of another session.
public struct SessionID: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let rawValue: UniqueID

    public init(rawValue: UniqueID) { self.rawValue = rawValue }
    public init(_ value: UniqueID) { rawValue = value }

    /// Parses an ID in the format of `description`; nil if `text` is not valid.
    public init?(_ text: some StringProtocol) {
        guard let value = UniqueID(text) else { return nil }
        rawValue = value
    }

    public static func < (left: SessionID, right: SessionID) -> Bool { left.rawValue < right.rawValue }

    public var description: String { rawValue.description }
}

/// A client's session for leases and keys. It expires if the client does not renew it within the time-out,
/// and its leases and keys are then removed.
public struct SessionImage: Equatable, Sendable {
    /// The session expires if it is not renewed for this time.
    public let timeoutMilliseconds: Int64
    /// A label that the client chose, only for display; may be empty.
    public let name: String
    /// The names of the leases that the session holds.
    public internal(set) var leases: NameSet = []
    /// The names of the keys that are deleted when the session ends.
    public internal(set) var keys: NameSet = []

    /// Creates a session without leases or keys.
    public init(timeoutMilliseconds: Int64, name: String) {
        self.timeoutMilliseconds = timeoutMilliseconds
        self.name = name
    }
}

/// A lease: a named lock that at most one session holds at a time.
public struct LeaseImage: Equatable, Sendable {
    /// The session that holds the lease.
    public let session: SessionID
    /// The lease's fencing token, which is greater than the token of every earlier holder. The holder can
    /// send it to other services, which can then reject requests from earlier holders.
    public let token: Int64

    public init(session: SessionID, token: Int64) {
        self.session = session
        self.token = token
    }
}

/// An entry of the key-value store: a small value that is always replaced as a whole.
public struct KeyImage: Equatable, Sendable {
    public let value: String
    /// The key's version. It increases with each change, even if the key was deleted in between.
    public let version: Int64
    /// The session whose end deletes the key; nil for a persistent key.
    public let session: SessionID?

    public init(value: String, version: Int64, session: SessionID?) {
        self.value = value
        self.version = version
        self.session = session
    }
}
