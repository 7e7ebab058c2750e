// `quorum-state`, in the metadata log's folder: a node's epoch and vote (KIP-595, KIP-853). One line of JSON:
//
//   field             meaning
//   leaderId          node ID of the leader of the epoch, -1: not known
//   leaderEpoch       the largest epoch that this node has seen
//   votedId           the candidate that this node voted for in that epoch, -1: no vote
//   votedDirectoryId  that candidate's directory ID, 22 characters of base64url
//   data_version      1; version 0 has clusterId, appliedOffset and currentVoters, and no votedDirectoryId
//
// It has no checksum, and is replaced as a whole. `StoredElectionState` checks it against a copy.

public import LogStorage
public import RecordFormat
public import SystemIO
internal import TextFormats

/// The Raft state that must survive a restart: the epoch, its leader, and this node's vote.
public struct QuorumState: Hashable, Sendable {
    /// The leader of `leaderEpoch`; nil while none is known.
    public var leaderID: Int32?
    public var leaderEpoch: LeaderEpoch
    /// The candidate that this node voted for in `leaderEpoch`; nil if it has not voted.
    public var votedID: Int32?
    public var votedDirectoryID: DirectoryID?
    /// The voters listed in version 0 of the file; nil in version 1, which keeps them in the log.
    public var voters: [Int32]?

    public init(
        leaderID: Int32? = nil, leaderEpoch: LeaderEpoch, votedID: Int32? = nil,
        votedDirectoryID: DirectoryID? = nil, voters: [Int32]? = nil
    ) {
        self.leaderID = leaderID
        self.leaderEpoch = leaderEpoch
        self.votedID = votedID
        self.votedDirectoryID = votedDirectoryID
        self.voters = voters
    }
}

/// Reads and replaces `quorum-state`.
public struct QuorumStateFile: Sendable {
    public static let name = "quorum-state"
    /// The size limit for reading. A valid file has about 130 bytes, plus 20 for each voter in version 0.
    static let maximumByteCount = 64 << 10
    private static let nobody: Int32 = -1
    private static let remedy =
        "restore the file from a copy; without it this node could vote twice in one epoch"

    public let path: String
    private let fileSystem: any FileSystem

    /// Refers to the file without opening it.
    /// - Parameter directory: the folder of the metadata log.
    public init(directory: String, _ fileSystem: any FileSystem) {
        path = LogLayout.path(directory, Self.name)
        self.fileSystem = fileSystem
    }

    /// Reads and parses the file. Returns nil if it does not exist.
    public func read() throws(StateFileError) -> QuorumState? {
        guard
            let bytes = try AtomicFile.read(path, maximumByteCount: Self.maximumByteCount, fileSystem)
        else { return nil }
        return try Self.parse(bytes, path: path)
    }

    /// Replaces the file atomically and syncs it. Messages that depend on the new state, such as a vote, may
    /// be sent only after this returns. Otherwise a crash could make the node vote twice in one epoch.
    public func write(_ state: QuorumState) throws(StateFileError) {
        try AtomicFile.replace(path, with: Self.encode(state), fileSystem)
    }

    /// Encodes `state` as the content of the file, in version 1.
    public static func encode(_ state: QuorumState) -> [UInt8] {
        var json = JSONText()
        json.object { json in
            json.field("leaderId", state.leaderID ?? nobody)
            json.field("leaderEpoch", state.leaderEpoch.rawValue)
            json.field("votedId", state.votedID ?? nobody)
            json.field("votedDirectoryId", (state.votedDirectoryID ?? .unassigned).description)
            json.field("data_version", 1)
        }
        return json.bytes
    }

    /// Whether the file has the fields that `parse` can do without, but that Kafka and dmq always write.
    static func hasAllFields(_ bytes: [UInt8]) -> Bool {
        guard let value = OrderedJSON(parsing: bytes) else { return false }
        let hasDirectory = value["votedDirectoryId"]?.text != nil || value["data_version"]?.integer == 0
        return hasDirectory && value["leaderId"]?.integer != nil && value["votedId"]?.integer != nil
    }

    /// Parses the content of the file, in version 0 or 1.
    /// - Parameter path: the file's path, for error messages.
    public static func parse(_ bytes: [UInt8], path: String) throws(StateFileError) -> QuorumState {
        func malformed(_ reason: String) -> StateFileError {
            .malformed(path: path, line: nil, reason: "\(reason); \(remedy)")
        }
        guard let value = OrderedJSON(parsing: bytes) else { throw malformed("it is not JSON") }
        guard let version = value["data_version"]?.integer, version == 0 || version == 1 else {
            throw malformed("its data_version is neither 0 nor 1")
        }
        guard let epoch = value["leaderEpoch"]?.integer.flatMap({ Int32(exactly: $0) }), epoch >= 0 else {
            throw malformed("it has no leaderEpoch of 0 or more")
        }
        func node(_ key: String) throws(StateFileError) -> Int32? {
            guard let number = value[key]?.integer else { return nil }
            guard let id = Int32(exactly: number), id >= nobody else {
                throw malformed("\(key) is \(number), which is not a node ID")
            }
            return id == nobody ? nil : id
        }
        var state = QuorumState(
            leaderID: try node("leaderId"), leaderEpoch: LeaderEpoch(epoch), votedID: try node("votedId"))
        if let text = value["votedDirectoryId"]?.text {
            guard let id = DirectoryID(text) else { throw malformed("votedDirectoryId is not a valid ID") }
            state.votedDirectoryID = id == .unassigned ? nil : id
        }
        if version == 0, let voters = value["currentVoters"]?.array {
            state.voters = voters.compactMap { $0["voterId"]?.integer.flatMap { Int32(exactly: $0) } }
        }
        return state
    }
}
