internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import Transport

/// Names a partition within a session: by the topic's ID where the client knows it, else by its name.
struct FetchSessionKey: Hashable {
    let topic: String
    let topicID: TopicID
    let partition: Int32
}

/// A client's partitions, remembered between its fetches. On the lane of the connection.
///
/// A fetch reads only the active partitions, so that its cost does not grow with the idle ones
/// (docs/decisions/0022-fetches.md).
///
/// | a partition is | until |
/// | --- | --- |
/// | active: each fetch reads it | a response leaves the client with all its records and offsets |
/// | idle: it waits at its replica | the replica changes, or a request names it |
final class FetchSession {
    /// What decides whether a client has all records, and what it has to wait for.
    struct Reader: Equatable {
        /// Of a follower.
        let nodeID: Int32?
        let brokerEpoch: Int64?
        let isolationLevel: Int8
    }

    let id: Int32
    let usesTopicIDs: Bool
    /// Of a follower: is not given up for a client.
    let isPrivileged: Bool
    let createdAt: UInt64
    /// Set if the client fetches without a session, and does not know of this one.
    let remembered: RememberedFetch?
    var lastUsed: UInt64
    /// The connection on which it began.
    var connection: Connection?
    /// Of the next request.
    var epoch: Int32 = 1
    /// In the order in which they get room in a response. While a fetch is under way they are only added to.
    private(set) var active: [FetchSessionPart] = []
    /// The fetch that is under way.
    private(set) var fetch: FetchOperation?
    private var parts: [FetchSessionKey: FetchSessionPart] = [:]
    private var reader: Reader?

    init(id: Int32, usesTopicIDs: Bool, isPrivileged: Bool, now: UInt64, remembered: RememberedFetch? = nil) {
        self.remembered = remembered
        self.id = id
        self.usesTopicIDs = usesTopicIDs
        self.isPrivileged = isPrivileged
        createdAt = now
        lastUsed = now
    }

    var count: Int { parts.count }

    static func key(_ part: FetchPart, usesTopicIDs: Bool) -> FetchSessionKey {
        FetchSessionKey(
            topic: usesTopicIDs ? "" : part.topic, topicID: usesTopicIDs ? part.topicID : .none,
            partition: part.asked.index)
    }

    /// The epoch after one: 1 follows the largest, as 0 begins a session.
    static func next(_ epoch: Int32) -> Int32 { SerialNumber.next(after: epoch) }

    // MARK: What a request changes

    /// A request has arrived. With another reader than before, all partitions are read and told again.
    func takeRequest(of reader: Reader) {
        fetch.take()?.expire()
        if reader == self.reader { return }
        self.reader = reader
        let known = active + parts.values.filter { !$0.isActive }
        removeAll()
        for old in known { set(old.part) }
    }

    func forgetReader() { reader = nil }

    /// Adds a partition, or replaces what is wanted of it.
    func set(_ part: FetchPart, entryIndex: Int = 0) {
        let key = Self.key(part, usesTopicIDs: usesTopicIDs)
        if let known = parts[key] {
            known.part = part
            activate(known)
        } else {
            let added = FetchSessionPart(part, of: self)
            added.entryIndex = entryIndex
            parts[key] = added
            active.append(added)
        }
    }

    /// Sets the order in which the partitions get room. No fetch may be under way.
    func sortActive(by rank: (FetchSessionPart) -> Int) { active.sort { rank($0) < rank($1) } }

    func remove(_ keys: [FetchSessionKey]) {
        for key in keys { parts.removeValue(forKey: key)?.leave() }
        active.removeAll { !$0.isActive }
    }

    /// The session is given up. Its partitions hold it until then.
    func close() {
        fetch.take()?.expire()
        removeAll()
        connection = nil
    }

    private func removeAll() {
        for part in parts.values { part.leave() }
        parts = [:]
        active = []
    }

    private func activate(_ part: FetchSessionPart) {
        if part.isActive { return }
        part.isActive = true
        active.append(part)
    }

    // MARK: A fetch

    func begin(_ fetch: FetchOperation) { self.fetch = fetch }

    /// A partition may have more to read.
    func noteChange(of part: FetchSessionPart) {
        if part.isActive && !part.hasChanges { fetch?.noteChange(ofItem: part.itemIndex) }
        part.hasChanges = true
        activate(part)
        fetch?.wake()
    }

    /// The fetch under way has told the client of `items`. Partitions with nothing left to tell become idle.
    /// If the size of the response has kept records back, those that were served go last, so that none is
    /// left out for ever.
    func noteResponse(_ items: [FetchItem]) {
        let takeTurns = items.contains { $0.answer.isCrowdedOut }
        var served: [FetchSessionPart] = []
        for item in items {
            guard let part = item.sessionPart else { continue }
            if item.answer.isComplete && !part.hasChanges {
                part.isActive = false
            } else if takeTurns && item.answer.byteCount > 0 {
                part.isActive = false
                served.append(part)
            }
        }
        active.removeAll { !$0.isActive }
        for part in served { activate(part) }
    }

    func end(_ fetch: FetchOperation) { if self.fetch === fetch { self.fetch = nil } }
}
