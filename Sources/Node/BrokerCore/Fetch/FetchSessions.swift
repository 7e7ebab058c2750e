internal import Base
internal import Transport

/// The fetch sessions of one lane. If the node's slots are taken, the one that is missed least makes room.
package final class FetchSessions {
    private var sessions: [Int32: FetchSession] = [:]
    private let slotCount: Int
    /// A lane cannot evict the sessions of others, so it may always fill its even share of the slots.
    private let ownSlotCount: Int
    /// The number of sessions on all lanes.
    let nodeCount: Locked<Int>
    private var generator: SeededGenerator

    /// A session that was not used for so long makes room for any other, in nanoseconds; as in Kafka.
    static let evictionNanoseconds: UInt64 = 120_000_000_000

    init(slotCount: Int, laneCount: Int = 1, sharingWith other: FetchSessions? = nil, seed: UInt64) {
        ownSlotCount = slotCount / laneCount
        nodeCount = other?.nodeCount ?? Locked(0)
        self.slotCount = slotCount
        generator = SeededGenerator(seed: seed)
    }

    package var count: Int { sessions.count }

    subscript(id: Int32) -> FetchSession? { sessions[id] }

    func remove(_ id: Int32) {
        guard let session = sessions.removeValue(forKey: id) else { return }
        nodeCount.withLock { $0 -= 1 }
        session.close()
    }

    func removeAll() { for id in Array(sessions.keys) { remove(id) } }

    /// Has the next fetch of each session read all its partitions, as permissions may have changed.
    func forgetReaders() { for session in sessions.values { session.forgetReader() } }

    /// Creates a fetch session.
    /// - Returns: nil if the cache is full and no session can be evicted.
    func make(partCount: Int, usesTopicIDs: Bool, isPrivileged: Bool, on connection: Connection?, now: UInt64)
        -> FetchSession?
    {
        removeAbandoned(beginningOn: connection, now: now)
        guard makeRoom(partCount: partCount, isPrivileged: isPrivileged, now: now) else { return nil }
        var id: Int32
        repeat {
            id = Int32(truncatingIfNeeded: generator.next() & 0x7FFF_FFFF)
        } while id == 0 || sessions[id] != nil
        let session = FetchSession(
            id: id, usesTopicIDs: usesTopicIDs, isPrivileged: isPrivileged, now: now)
        session.connection = connection
        sessions[id] = session
        nodeCount.withLock { $0 += 1 }
        return session
    }

    private func resting(at now: UInt64) -> [FetchSession] {
        sessions.values.filter { now > $0.lastUsed &+ Self.evictionNanoseconds }
    }

    /// Clients that die, and those that begin again without naming their session, leave it behind with all
    /// its partitions.
    private func removeAbandoned(beginningOn connection: Connection?, now: UInt64) {
        for session in resting(at: now) {
            if let own = session.connection, own.isClosed || own === connection { remove(session.id) }
        }
    }

    private func makeRoom(partCount: Int, isPrivileged: Bool, now: UInt64) -> Bool {
        if sessions.count < ownSlotCount || nodeCount.withLock({ $0 < slotCount }) { return true }
        if let oldest = resting(at: now).min(by: { $0.lastUsed < $1.lastUsed }) {
            remove(oldest.id)
            return true
        }
        // Else the smallest, if it had its time and is worth less: of a client where a follower asks, or of
        // fewer partitions.
        let candidates = sessions.values.filter { !$0.isPrivileged || isPrivileged }
        guard let least = candidates.min(by: { rank($0) < rank($1) }) else { return false }
        let isWorthLess = (isPrivileged && !least.isPrivileged) || least.count < partCount
        guard isWorthLess, now > least.createdAt &+ Self.evictionNanoseconds || isPrivileged else {
            return false
        }
        remove(least.id)
        return true
    }

    private func rank(_ session: FetchSession) -> (Int, Int, UInt64) {
        (session.isPrivileged ? 1 : 0, session.count, session.lastUsed)
    }
}
