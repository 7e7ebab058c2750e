internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// The last fetch of a consumer without a session. The differences to its next request drive a `FetchSession`
/// whose ID is never sent to the client. Idle partitions are answered with the offsets stored here.
///
/// Requests are compared by partition, because clients change the order with each request.
final class RememberedFetch {
    /// The fields of a request that affect the answers of all partitions.
    struct Reader: Equatable {
        let version: Int16
        let replicaID: Int32
        let isolationLevel: Int8
        let rack: String
    }

    /// A partition that some request has named. It holds no references, so idle ones cost no retains.
    private struct Entry {
        /// The index in `topics`.
        let topic: Int
        /// Nil if the last request has left the partition out.
        var asked: FlatFetchRequest.Partition?
        let partition: Int32
        /// The index in `order`; outdated unless that element names this entry.
        var rank = 0
        var highWatermark = Offset(-1)
        var lastStableOffset = Offset(-1)
        var logStartOffset = Offset(-1)
    }

    let reader: Reader
    /// Has the next fetch read all partitions.
    var isStale = false
    private var topics: [(name: String, id: TopicID)] = []
    private var topicIndexes = NameDictionary<Int>()
    private var entries: [Entry] = []
    /// By the topic's index in the upper half, and the partition in the lower.
    private var entryIndexes: [Int: Int] = [:]
    /// The indexes of the entries, in the order of the last request.
    private var order: [Int] = []

    init(_ reader: Reader) { self.reader = reader }

    /// The topics and partitions that take memory.
    var size: Int { topics.count + entries.count }

    // MARK: A request

    /// Gives the session the partitions of the request, and activates those that the client asks differently.
    /// - Returns: false if a name means another topic than before. The object is then of no further use.
    func takeRequest(_ request: FlatFetchRequest, into session: FetchSession) -> Bool {
        order.removeAll(keepingCapacity: true)
        var index = -1
        for requested in request.topics where !requested.partitions.isEmpty {
            let topic = topicIndex(requested)
            guard topics[topic].id == requested.topicID else { return false }
            for number in requested.partitions {
                let asked = request.partitions[number]
                index = entryIndex(topic, asked.index, guess: index + 1)
                if isNamed(index) { continue }
                entries[index].rank = order.count
                order.append(index)
                if entries[index].asked == asked && !isStale { continue }
                entries[index].asked = asked
                session.set(part(topic, asked), entryIndex: index)
            }
        }
        isStale = false
        if session.count > order.count { removeUnnamed(from: session) }
        session.sortActive { entries[$0.entryIndex].rank }
        return true
    }

    /// Whether the current request has named the entry.
    @inline(__always)
    private func isNamed(_ index: Int) -> Bool {
        entries[index].rank < order.count && order[entries[index].rank] == index
    }

    private func part(_ topic: Int, _ asked: FlatFetchRequest.Partition) -> FetchPart {
        FetchPart(topic: topics[topic].name, topicID: topics[topic].id, asked: asked)
    }

    private func topicIndex(_ topic: RequestedTopic) -> Int {
        if let known = topicIndexes[topic.name] { return known }
        topicIndexes[topic.name] = topics.count
        topics.append((topic.name, topic.topicID))
        return topics.count - 1
    }

    /// - Parameter guess: saves the hashing for a client that keeps or rotates its order.
    @inline(__always)
    private func entryIndex(_ topic: Int, _ partition: Int32, guess: Int) -> Int {
        if guess < entries.count, entries[guess].topic == topic, entries[guess].partition == partition {
            return guess
        }
        let key = topic << 32 | Int(UInt32(bitPattern: partition))
        if let known = entryIndexes[key] { return known }
        entryIndexes[key] = entries.count
        entries.append(Entry(topic: topic, partition: partition))
        return entries.count - 1
    }

    private func removeUnnamed(from session: FetchSession) {
        var keys: [FetchSessionKey] = []
        for index in entries.indices where !isNamed(index) {
            guard let asked = entries[index].asked.take() else { continue }
            keys.append(
                FetchSession.key(part(entries[index].topic, asked), usesTopicIDs: session.usesTopicIDs))
        }
        session.remove(keys)
    }

    // MARK: The response

    /// Keeps the offsets that were read, for the responses in which these partitions are idle.
    /// Sorts the items into the order of the request.
    func takeAnswers(_ items: inout [FetchItem]) {
        for item in items {
            let index = entryIndex(of: item)
            entries[index].highWatermark = item.answer.highWatermark
            entries[index].lastStableOffset = item.answer.lastStableOffset
            entries[index].logStartOffset = item.answer.logStartOffset
        }
        items.sort { rank(of: $0) < rank(of: $1) }
    }

    /// Appends the idle partitions that the request has before `item`, or before its end if that is nil.
    func appendIdle(before item: FetchItem?, to response: inout FetchedPartitions, wantsAborted: Bool) {
        let (entries, order) = (entries, order)
        response.idlePartitions.reserveCapacity(order.count)
        for next in response.partitions.count
            + response.idlePartitions.count..<(item.map(rank) ?? order.count)
        {
            let entry = entries[order[next]]
            var idle = FetchedPartitions.IdlePartition(index: entry.partition)
            idle.highWatermark = entry.highWatermark
            idle.lastStableOffset = entry.lastStableOffset
            idle.logStartOffset = entry.logStartOffset
            idle.listsAborted = wantsAborted
            if next > 0, entries[order[next - 1]].topic == entry.topic {
                response.idlePartitions.append(idle)
                response.partitions[response.partitions.count - 1].idleCount += 1
            } else {
                let (name, id) = topics[entry.topic]
                response.partitions.append(.init(idle, topic: name, topicID: id))
            }
        }
    }

    private func rank(of item: FetchItem) -> Int { entries[entryIndex(of: item)].rank }

    private func entryIndex(of item: FetchItem) -> Int {
        guard let part = item.sessionPart else { invariantFailed("a remembered fetch has no session") }
        return part.entryIndex
    }
}
