internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication

/// Finds how far behind the groups are whose coordinators are on this node: idle groups too, as their
/// offsets are kept. A service of the first lane.
///
/// The coordinator has the committed offsets, and the leader of a partition knows its log. Leaders on this
/// node are asked on their lanes, others with ListOffsets requests (`UnreadRecordsField`). The calling thread
/// goes through the offsets; lanes see each distinct offset of a partition once, and few in one turn.
package final class ConsumerLagReader: LaneService, @unchecked Sendable {
    // @unchecked: `known` has a lock, and the state of `broker` is touched on its lane only.

    private unowned let broker: BrokerLane
    /// What the last call has found. Where a group does not move, its next record is not looked for again.
    private let known = Locked<[LagPlace: UnreadRecords.RecordPlace]>([:])

    /// Partitions that a lane looks at before it serves other requests.
    private static let partitionsAtOnce = 200
    /// For how long further requests are sent to other brokers. Prometheus waits for 10 s by default.
    private static let totalMilliseconds: Int64 = 5_000
    /// How long other brokers may take for one request.
    private static let timeoutMilliseconds: Int64 = 1_000
    /// The first versions in which responses have tagged fields.
    private static let version: Int16 = 7

    init?(_ broker: BrokerLane) {
        guard broker.index == 0 else { return nil }
        self.broker = broker
    }

    /// Not from a lane.
    /// - Returns: nil if the node is stopping.
    func read() -> ConsumerLags? {
        let found = broker.siblings.gatherAndWait {
            ($0.service(GroupService.self).offsets, $0.core.metadata.topics)
        }
        guard let found, let topics = found.first?.1 else { return nil }
        let offsets: [OffsetSnapshot] = found.flatMap { $0.0 }
        let question = LagQuestion(offsets, topics, known: known.withLock { $0 })
        let isAnswered = BlockingCall.wait { (done: @escaping @Sendable (Bool) -> Void) in
            question.done = { done(true) }
            if !broker.perform({ [self] _ in ask(question) }) { done(false) }
        }
        if !isAnswered { return nil }
        defer { question.removeAll() }
        let firsts = question.numbers.compactMapValues { question.unread[$0]?.first }
        known.withLock { $0 = firsts }
        let positions = offsets.positions.lazy.compactMap { position -> GroupPosition? in
            guard let number = question.numbers[LagPlace(position)] else { return nil }
            var position = position
            position.unread = question.unread[number]
            return position
        }
        return ConsumerLags(positions, now: Timestamp(broker.core.lane.timeSource.wallClockMilliseconds()))
    }

    private func ask(_ question: LagQuestion) {
        let deadline = broker.core.lane.moment(afterMilliseconds: Self.totalMilliseconds)
        question.pendingCount = 1 + question.byLeader.count
        for (leader, numbers) in question.byLeader {
            if leader == broker.core.nodeID {
                askHere(numbers[...], question)
            } else {
                ask(leader, numbers[...], question, until: deadline)
            }
        }
        question.finishOne()
    }

    // MARK: Leaders on this node

    private func askHere(_ numbers: ArraySlice<Int>, _ question: LagQuestion) {
        let some = numbers.prefix(Self.partitionsAtOnce)
        let parts = some.map { (question.places[$0], question.known[question.places[$0]]) }
        broker.gatherFromLogs(
            parts, partition: { $0.0.partition }, failed: { _ in UnreadRecords?.none },
            work: { lane, part, access throws(ReplicaError) in
                try Self.unread(part.0, known: part.1, on: lane, access)
            }
        ) { [self] answers in
            for (number, answer) in zip(some, answers) { question.unread[number] = answer }
            let rest = numbers.dropFirst(some.count)
            if rest.isEmpty { return question.finishOne() }
            if !broker.core.lane.submit({ [self] in askHere(rest, question) }) { question.finishOne() }
        }
    }

    private static func unread(
        _ position: LagPlace, known: UnreadRecords.RecordPlace?, on lane: BrokerLane,
        _ access: DiskAccess
    ) throws(ReplicaError) -> UnreadRecords? {
        let log = try lane.core.leader(of: position.partition).log
        do throws(LogError) {
            return try log.search.unreadRecords(from: position.committed, known: known, access: access)
        } catch {
            throw .log(position.partition, error)
        }
    }

    // MARK: Leaders on other nodes

    private func ask(
        _ leader: Int32, _ numbers: ArraySlice<Int>, _ question: LagQuestion, until deadline: UInt64
    ) {
        guard !numbers.isEmpty, broker.core.lane.now < deadline, let peer = broker.core.peer(leader) else {
            return question.finishOne()
        }
        // The leader answers a request in one turn.
        let some = numbers.prefix(UnreadRecordsField.limit)
        let asked = Dictionary(grouping: some) { question.places[$0].partition }
        let request = ListOffsetsRequest(
            replicaID: -1, isolationLevel: 1,
            topics: NameDictionary(grouping: asked.keys, by: \.topic).map { topic, partitions in
                .init(
                    name: topic,
                    partitions: partitions.map { partition in
                        var one = ListOffsetsRequest.ListOffsetsPartition(
                            partitionIndex: partition.partition, currentLeaderEpoch: .none, timestamp: -1)
                        let offsets = (asked[partition] ?? []).map { question.places[$0].committed }
                        one.unknownTaggedFields = [UnreadRecordsField.make(offsets)]
                        return one
                    })
            })
        broker.core.peers.askWaiting(
            request, version: Self.version, of: peer, milliseconds: Self.timeoutMilliseconds
        ) { [self] answer in
            guard let topics = (try? answer.get())?.body.topics else { return question.finishOne() }
            for topic in topics {
                for found in topic.partitions where found.errorCode == .none {
                    let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                    question.recordUnread(found, for: asked[partition] ?? [])
                }
            }
            ask(leader, numbers.dropFirst(some.count), question, until: deadline)
        }
    }
}

/// An offset that one or more groups have committed.
private struct LagPlace: Hashable {
    let partition: TopicPartition
    let committed: Offset

    init(_ position: GroupPosition) { (partition, committed) = (position.partition, position.committed) }
}

/// The positions of groups while leaders are asked about them.
private final class LagQuestion: @unchecked Sendable {
    // @unchecked: the first lane touches it only while the thread that made it waits for `done`.
    private(set) var places: [LagPlace] = []
    /// Indexes of `places` and `unread`.
    private(set) var numbers: [LagPlace: Int] = [:]
    private(set) var byLeader: [Int32: [Int]] = [:]
    private(set) var known: [LagPlace: UnreadRecords.RecordPlace]
    var unread: [UnreadRecords?] = []
    var pendingCount = 0
    var done: () -> Void = {}

    init(_ offsets: [OffsetSnapshot], _ topics: TopicsImage, known: [LagPlace: UnreadRecords.RecordPlace]) {
        self.known = known
        for position in offsets.positions {
            let place = LagPlace(position)
            // Offsets outlive partitions for a moment.
            guard numbers[place] == nil, let id = topics[visible: place.partition.topic]?.id,
                let leader = topics[id, place.partition.partition]?.leader
            else { continue }
            numbers[place] = places.count
            byLeader[leader, default: []].append(places.count)
            places.append(place)
            unread.append(nil)
        }
    }

    /// Frees the large tables on this thread, because the lane may hold the last reference.
    func removeAll() { (places, numbers, known) = ([], [:], [:]) }

    func recordUnread(_ found: ListOffsetsResponse.ListOffsetsPartitionResponse, for numbers: [Int]) {
        let records = UnreadRecordsField.readRecords(found.unknownTaggedFields)
        for (place, number) in numbers.enumerated() {
            if let records, place < records.count {
                unread[number] = records[place]
            } else {
                // Another release of dmq: only the end of the log is known.
                let count = GroupLag.recordCount(committed: places[number].committed, end: found.offset)
                unread[number] = UnreadRecords(count: count, first: nil)
            }
        }
    }

    func finishOne() {
        pendingCount -= 1
        if pendingCount == 0 { done() }
    }
}
