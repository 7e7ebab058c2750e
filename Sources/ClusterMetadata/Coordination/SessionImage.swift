public import RecordFormat

/// Names a session of a user: drawn when it begins, so that nobody comes upon that of another by counting.
public struct SessionID: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    public let rawValue: UniqueID

    public init(rawValue: UniqueID) { self.rawValue = rawValue }
    public init(_ value: UniqueID) { rawValue = value }

    /// Nil unless `text` is what `description` makes of an ID.
    public init?(_ text: some StringProtocol) {
        guard let value = UniqueID(text) else { return nil }
        rawValue = value
    }

    public static func < (left: SessionID, right: SessionID) -> Bool { left.rawValue < right.rawValue }

    public var description: String { rawValue.description }
}

/// A user's session: what is bound to it goes when it ends, which it does when nothing is heard of its user
/// for too long.
public struct SessionImage: Equatable, Sendable {
    /// For how long nothing may be heard of it.
    public let timeoutMilliseconds: Int64
    /// What its user calls it, for people who look; may be empty.
    public let name: String
    /// The leases that it holds.
    public internal(set) var leases: NameSet = []
    /// The keys that end with it.
    public internal(set) var keys: NameSet = []

    /// A session that has nothing yet.
    public init(timeoutMilliseconds: Int64, name: String) {
        self.timeoutMilliseconds = timeoutMilliseconds
        self.name = name
    }
}

/// A name that one session at a time may hold.
public struct LeaseImage: Equatable, Sendable {
    /// Who holds it.
    public let session: SessionID
    /// Greater than that of any holder before: whoever is given a greater one refuses this one from then on.
    public let token: Int64

    public init(session: SessionID, token: Int64) {
        self.session = session
        self.token = token
    }
}

/// A small value that is changed as a whole.
public struct KeyImage: Equatable, Sendable {
    public let value: String
    /// Greater with each change, also of one that was deleted in between.
    public let version: Int64
    /// The session that the key ends with; nil: it stays.
    public let session: SessionID?

    public init(value: String, version: Int64, session: SessionID?) {
        self.value = value
        self.version = version
        self.session = session
    }
}
