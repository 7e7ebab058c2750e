internal import Base
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// The `RememberedFetch` of each connection of a lane, within one limit for the node. A request that gets
/// none has all its partitions read.
package final class RememberedFetches: TimerHandler {
    /// Fewer partitions are read as quickly as they are remembered.
    static let smallestPartitionCount = 16
    /// The most topics and partitions on all lanes. Each takes about 500 bytes.
    private static let sizeLimit = 100_000
    /// No topic has a longer name, and a longer one would take more memory than it counts for.
    private static let nameByteCount = 249
    /// How often unused fetches are forgotten, and the others read in full. A replica does not wake readers
    /// for all that a response states, such as the log start of a follower or in tiered storage.
    private static let sweepMilliseconds: Int64 = 10_000

    private let lane: Lane
    /// By their connections, which they hold.
    private var sessions: [ObjectIdentifier: FetchSession] = [:]
    /// The sum of `RememberedFetch.size` on all lanes.
    private let nodeSize: Locked<Int>
    private var isSweepDue = false

    init(_ lane: Lane, sharingWith other: RememberedFetches?) {
        self.lane = lane
        nodeSize = other?.nodeSize ?? Locked(0)
    }

    package var partitionCount: Int { sessions.values.reduce(0) { $0 + $1.count } }

    /// The connection's session, with the partitions of a consumer's request; nil if it has to do without.
    func session(for request: FlatFetchRequest, readable: AllowedNames, _ context: RequestContext)
        -> FetchSession?
    {
        let connection = context.connection
        let key = ObjectIdentifier(connection)
        // A fetch that does not wait would miss a record whose notification is on its way from another lane.
        // An earlier fetch that still waits needs the session as it is.
        guard request.maxWaitMilliseconds > 0, request.minBytes > 0, sessions[key]?.fetch == nil,
            request.topics.allSatisfy({
                (1...Self.nameByteCount).contains($0.name.utf8.count) && readable.contains($0.name)
            })
        else { return nil }
        let size = request.topics.count + request.partitions.count
        if size > Self.sizeLimit { return nil }
        let reader = RememberedFetch.Reader(
            version: context.version, replicaID: request.replicaID, isolationLevel: request.isolationLevel,
            rack: request.rackID)
        if let known = sessions[key]?.remembered, known.reader != reader || known.size > 2 * size {
            remove(key)
        }
        guard let session = sessions[key] ?? make(reader, size: size, on: connection),
            let remembered = session.remembered
        else { return nil }
        let before = remembered.size
        let isTaken = remembered.takeRequest(request, into: session)
        guard grow(by: remembered.size - before), isTaken else {
            remove(key)
            return nil
        }
        session.lastUsed = lane.now
        if let span = context.span { for topic in request.topics { span.noteTopic(topic.name) } }
        return session
    }

    private func make(_ reader: RememberedFetch.Reader, size: Int, on connection: Connection) -> FetchSession?
    {
        guard nodeSize.withLock({ $0 + size <= Self.sizeLimit }) else { return nil }
        let session = FetchSession(
            id: 0, usesTopicIDs: reader.version >= RequestedTopic.firstVersionWithID, isPrivileged: false,
            now: lane.now, remembered: RememberedFetch(reader))
        session.connection = connection
        sessions[ObjectIdentifier(connection)] = session
        scheduleSweep()
        return session
    }

    /// Returns false if the growth exceeds the node's limit. It is counted anyway.
    private func grow(by size: Int) -> Bool {
        if size == 0 { return true }
        return nodeSize.withLock {
            $0 += size
            return $0 <= Self.sizeLimit
        }
    }

    private func remove(_ key: ObjectIdentifier) {
        guard let session = sessions.removeValue(forKey: key) else { return }
        _ = grow(by: -(session.remembered?.size ?? 0))
        session.close()
    }

    func connectionClosed(_ connection: Connection) { remove(ObjectIdentifier(connection)) }

    func removeAll() { for key in Array(sessions.keys) { remove(key) } }

    /// Has the next fetch of each connection read all its partitions.
    func markStale() { for session in sessions.values { session.remembered?.isStale = true } }

    private func scheduleSweep() {
        if isSweepDue || sessions.isEmpty { return }
        isSweepDue = true
        _ = lane.schedule(at: lane.moment(afterMilliseconds: Self.sweepMilliseconds), self)
    }

    package func timerFired(_ tag: UInt64) {
        isSweepDue = false
        for (key, session) in sessions where session.fetch == nil {
            if session.lastUsed.adding(milliseconds: Self.sweepMilliseconds) <= lane.now { remove(key) }
        }
        markStale()
        scheduleSweep()
    }
}
