/// The ID of a metadata log directory. A node that returns with a different ID has lost its disk (KIP-853).
public struct RaftDirectoryID: Hashable, Sendable, CustomStringConvertible {
    public let high: UInt64
    public let low: UInt64

    public init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    public var description: String { String(high, radix: 16) + "-" + String(low, radix: 16) }
}

/// Identifies a replica of the metadata log by node ID and directory ID.
public struct ReplicaKey: Hashable, Sendable, CustomStringConvertible {
    public var id: Int32
    /// Nil if unknown: with kraft.version 0, voters have only node IDs.
    public var directoryID: RaftDirectoryID?

    public init(id: Int32, directoryID: RaftDirectoryID? = nil) {
        self.id = id
        self.directoryID = directoryID
    }

    public var description: String { directoryID.map { "\(id)/\($0)" } ?? String(id) }
}

/// Where a voter can be reached.
public struct VoterEndpoint: Hashable, Sendable {
    public var name: String
    public var host: String
    public var port: UInt16

    public init(name: String, host: String, port: UInt16) {
        self.name = name
        self.host = host
        self.port = port
    }
}

/// A member of the voter set: its identity, endpoints and supported versions.
public struct Voter: Hashable, Sendable {
    public var key: ReplicaKey
    public var endpoints: [VoterEndpoint]
    /// The range of kraft.version that the voter supports.
    public var supportedVersions: ClosedRange<Int16>

    public init(
        key: ReplicaKey, endpoints: [VoterEndpoint] = [], supportedVersions: ClosedRange<Int16> = 0...1
    ) {
        self.key = key
        self.endpoints = endpoints
        self.supportedVersions = supportedVersions
    }

    /// Whether `replica` is this voter: the node IDs are equal, and the directory IDs too if the voter has
    /// one.
    public func matches(_ replica: ReplicaKey) -> Bool {
        key.id == replica.id && (key.directoryID == nil || key.directoryID == replica.directoryID)
    }
}
