/// What a `CoordinateRequest` asks for.
public enum CoordinateOperation: Int8, Sendable, CaseIterable {
    case beginSession = 0
    case renewSession = 1
    case endSession = 2
    /// The session that is named; without one, all.
    case readSessions = 3
    case acquireLease = 4
    case releaseLease = 5
    case readLease = 6
    /// All whose names begin with the given one.
    case readLeases = 7
    case putKey = 8
    case deleteKey = 9
    case readKey = 10
    /// All whose names begin with the given one.
    case readKeys = 11
    /// Up to which offset the metadata are committed, when the question came or later. The node that a client
    /// asks answers when it has them.
    case readMetadataOffset = 12
}

extension CoordinateOperation {
    /// Whether the operation is idempotent, so that it may be retried when its outcome is unknown.
    public var mayBeRepeated: Bool {
        switch self {
        case .beginSession, .renewSession, .readSessions, .acquireLease, .readLease, .readLeases, .readKey,
            .readKeys, .readMetadataOffset:
            true
        case .endSession, .releaseLease, .putKey, .deleteKey: false
        }
    }
}
