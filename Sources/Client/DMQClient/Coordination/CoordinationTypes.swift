internal import KafkaProtocol
public import RecordFormat

/// A running program, as the cluster knows it. It ends when it is not renewed for its time-out.
public struct CoordinationSession: Hashable, Sendable, Identifiable {
    public let id: UniqueID
    public let name: String
    public let timeoutMilliseconds: Int32
    /// The names of the leases that it held when it was read.
    public let leases: [String]
    /// The names of the keys that were bound to it when it was read.
    public let keys: [String]

    init(_ found: CoordinateResponse.Session) {
        id = found.sessionID
        name = found.name
        timeoutMilliseconds = found.timeoutMilliseconds
        leases = found.leases
        keys = found.keys
    }
}

/// A lock that one session holds.
public struct CoordinationLease: Hashable, Sendable {
    public let name: String
    public let sessionID: UniqueID
    /// The fencing token, greater than that of every earlier holder. Send it with each write that the lease
    /// protects.
    public let token: Int64

    init(_ found: CoordinateResponse.Lease) {
        name = found.name
        sessionID = found.sessionID
        token = found.token
    }
}

/// A small value with a version.
public struct CoordinationKey: Hashable, Sendable {
    public let name: String
    public let value: String
    /// Grows with each change, also when the key is deleted and created again.
    public let version: Int64
    /// The session with which the key is deleted; nil for a permanent key.
    public let sessionID: UniqueID?

    init(_ found: CoordinateResponse.Key) {
        name = found.name
        value = found.value
        version = found.version
        sessionID = found.sessionID == .zero ? nil : found.sessionID
    }
}
