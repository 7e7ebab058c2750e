internal import Base
internal import KafkaProtocol

/// The state of dmq's coordination service for applications: sessions, leases and keys.
public struct CoordinationImage: Equatable, Sendable {
    public private(set) var sessions: [SessionID: SessionImage] = [:]
    public private(set) var leases = NamedTable<LeaseImage>()
    public private(set) var keys = NamedTable<KeyImage>()
    /// The total size in bytes of the names and values of all keys.
    public private(set) var keyByteCount = 0

    mutating func apply(
        _ record: CoordinationRecord, noting delta: inout CoordinationDelta
    ) throws(MetadataImageError) {
        switch record {
        case .session(let id, let session):
            // A second record for the same session ID is an error, because a session record is never updated.
            if sessions[id] != nil { throw .sessionExists("\(id)") }
            sessions[id] = session
            delta.sessions.insert(id)
        case .sessionEnd(let id): end(id, noting: &delta)
        case .lease(let name, let lease):
            guard sessions[lease.session] != nil else { throw .unknownSession("\(lease.session)") }
            release(name)
            leases.set(name, lease)
            sessions[lease.session]?.leases.insert(name)
            delta.leases.insert(name)
        case .leaseEnd(let recorded):
            let name = leases.removedName(recorded)
            release(name)
            leases.remove([name])
            delta.leases.insert(name)
        case .key(let name, let key):
            if let session = key.session, sessions[session] == nil { throw .unknownSession("\(session)") }
            forget(name)
            keys.set(name, key)
            keyByteCount += name.utf8.count + key.value.utf8.count
            if let session = key.session { sessions[session]?.keys.insert(name) }
            delta.keys.insert(name)
        case .keyEnd(let recorded):
            let name = keys.removedName(recorded)
            forget(name)
            keys.remove([name])
            delta.keys.insert(name)
        }
    }

    private mutating func end(_ id: SessionID, noting delta: inout CoordinationDelta) {
        guard let session = sessions[id] else { return }
        for name in session.keys { forget(name) }
        leases.remove(session.leases)
        keys.remove(session.keys)
        sessions[id] = nil
        delta.sessions.insert(id)
        delta.leases.formUnion(session.leases)
        delta.keys.formUnion(session.keys)
    }

    /// Removes a lease's name from the `leases` of the session that holds the lease.
    private mutating func release(_ name: String) {
        guard let lease = leases[name] else { return }
        sessions[lease.session]?.leases.remove(name)
    }

    /// Subtracts a key's size from `keyByteCount`. If the key belongs to a session, also removes the key's
    /// name from that session's `keys`.
    private mutating func forget(_ name: String) {
        guard let key = keys[name] else { return }
        keyByteCount -= name.utf8.count + key.value.utf8.count
        if let session = key.session { sessions[session]?.keys.remove(name) }
    }

    /// Appends the metadata records that recreate all sessions, leases and keys, in a deterministic order.
    /// Sessions come first, because leases and keys refer to them.
    func appendRecords(to records: inout [MetadataRecord]) {
        for (id, session) in sessions.sorted(by: { $0.key < $1.key }) {
            records.append(CoordinationRecord.session(id, session).record)
        }
        for name in leases.names(beginningWith: "") {
            if let lease = leases[name] { records.append(CoordinationRecord.lease(name, lease).record) }
        }
        for name in keys.names(beginningWith: "") {
            if let key = keys[name] { records.append(CoordinationRecord.key(name, key).record) }
        }
    }
}

/// The sessions that began or ended, and the leases and keys that were created, changed or removed.
public struct CoordinationDelta: Equatable, Sendable {
    public internal(set) var sessions: Set<SessionID> = []
    public internal(set) var leases: NameSet = []
    public internal(set) var keys: NameSet = []

    public var isEmpty: Bool { sessions.isEmpty && leases.isEmpty && keys.isEmpty }

    /// Creates an empty delta.
    init() {}

    /// Computes the difference between two images.
    init(from before: CoordinationImage, to after: CoordinationImage) {
        sessions = Set(before.sessions.keys).union(after.sessions.keys)
            .filter { (before.sessions[$0] == nil) != (after.sessions[$0] == nil) }
        leases = NameSet(before.leases.names(beginningWith: "")).union(after.leases.names(beginningWith: ""))
            .filter { before.leases[$0] != after.leases[$0] }
        keys = NameSet(before.keys.names(beginningWith: "")).union(after.keys.names(beginningWith: ""))
            .filter { before.keys[$0] != after.keys[$0] }
    }
}
