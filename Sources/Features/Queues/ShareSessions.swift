internal import Base
internal import KafkaProtocol
public import RecordFormat

/// A partition as the requests of share groups name it.
public struct PartitionID: Hashable, Comparable, Sendable {
    public let topic: TopicID
    public let index: Int32

    public init(_ topic: TopicID, _ index: Int32) {
        self.topic = topic
        self.index = index
    }

    public static func < (left: PartitionID, right: PartitionID) -> Bool {
        (left.topic, left.index) < (right.topic, right.index)
    }
}

/// A member of a share group in one of its sessions.
public struct ShareMember: Equatable, Sendable {
    public let group: String
    public let id: String
    /// Grows with each session of the broker, so that the end of one leaves the locks of the next alone.
    public let session: Int
    /// False for a request with `ShareSessions.sessionlessEpoch`.
    public var hasSession = true
}

/// The share sessions of a broker (KIP-932): one for each group and member, with the partitions it fetches.
public struct ShareSessions: Sendable {
    private struct Key: Hashable {
        let group: ExactName
        let member: ExactName
    }

    private struct Session {
        let member: ShareMember
        let connection: Int
        var nextEpoch: Int32 = 1
        var partitions: [PartitionID] = []
    }

    public static let openingEpoch: Int32 = 0
    public static let closingEpoch: Int32 = -1
    /// dmq only: the request stands alone. Its locks outlast the connection, and no session is stored.
    public static let sessionlessEpoch = Int32.min

    private let sessionLimit: Int
    private let partitionLimit: Int
    private var sessions: [Key: Session] = [:]
    private var partitionCount = 0
    private var lastNumber = 0

    /// - Parameter partitionLimit: for all sessions together. A million take 24 MB.
    public init(sessionLimit: Int, partitionLimit: Int = 1_000_000) {
        self.sessionLimit = sessionLimit
        self.partitionLimit = partitionLimit
    }

    public var count: Int { sessions.count }

    /// A number that no connection or session has had.
    public mutating func makeNumber() -> Int {
        lastNumber += 1
        return lastNumber
    }

    /// Opens, continues or closes a session, as `epoch` says.
    /// - Returns: the member, and the partitions that it fetches now.
    public mutating func advance(
        group: String, member: String, epoch: Int32, connection: Int, adding: [PartitionID] = [],
        forgetting: [PartitionID] = []
    ) throws(QueueRefusal) -> (member: ShareMember, partitions: [PartitionID]) {
        if epoch == Self.sessionlessEpoch {
            let member = ShareMember(group: group, id: member, session: makeNumber(), hasSession: false)
            return (member, adding.sorted())
        }
        let key = Key(group: ExactName(group), member: ExactName(member))
        var session: Session
        if epoch == Self.openingEpoch {
            guard sessions.count < sessionLimit || sessions[key] != nil else {
                throw QueueRefusal(.shareSessionLimitReached)
            }
            let member = ShareMember(group: group, id: member, session: makeNumber())
            session = Session(member: member, connection: connection)
        } else {
            guard let known = sessions[key] else { throw QueueRefusal(.shareSessionNotFound) }
            if epoch == Self.closingEpoch {
                remove(key)
                return (known.member, [])
            }
            guard epoch == known.nextEpoch else { throw QueueRefusal(.invalidShareSessionEpoch) }
            session = known
            session.nextEpoch = SerialNumber.next(after: epoch)
        }
        // Most requests name only a few partitions that they acknowledge, which the session has already.
        if !forgetting.isEmpty || adding.count > 16 || !adding.allSatisfy(session.partitions.contains) {
            session.partitions = Set(session.partitions + adding).subtracting(forgetting).sorted()
        }
        let total = partitionCount + session.partitions.count - (sessions[key]?.partitions.count ?? 0)
        guard total <= partitionLimit else {
            throw QueueRefusal(
                .shareSessionLimitReached,
                "The broker's share sessions may have \(partitionLimit) partitions.")
        }
        partitionCount = total
        sessions[key] = session
        return (session.member, session.partitions)
    }

    /// Closes the sessions that a connection has opened, and returns their members.
    public mutating func close(connection: Int) -> [ShareMember] {
        let closed = sessions.filter { $0.value.connection == connection }
        for key in closed.keys { remove(key) }
        return closed.values.map(\.member)
    }

    private mutating func remove(_ key: Key) {
        partitionCount -= sessions.removeValue(forKey: key)?.partitions.count ?? 0
    }
}
