internal import ClusterRules
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication

/// Finds how far behind the groups are whose coordinators are on this node: idle groups too, as their
/// offsets are kept. A service of the first lane.
///
/// The coordinator has the committed offsets, and the leader of a partition knows its log. Leaders on this
/// node are asked on their lanes, others with one ListOffsets request to each broker (`UnreadRecordsField`).
final class ConsumerLagReader: LaneService, @unchecked Sendable {
    // @unchecked: touched on the first lane only.

    private unowned let broker: BrokerLane
    /// What the last call has found. Where a group does not move, its next record is not looked for again.
    private var known: [Place: UnreadRecords.RecordPlace] = [:]

    private struct Place: Hashable {
        let partition: TopicPartition
        let committed: Offset
    }

    /// Partitions that a lane looks at before it serves other requests.
    private static let partitionsAtOnce = 200
    /// How long other brokers may take.
    private static let timeoutMilliseconds: Int64 = 1_000
    /// The first versions in which responses have tagged fields.
    private static let version: Int16 = 7

    init?(_ broker: BrokerLane) {
        guard broker.index == 0 else { return nil }
        self.broker = broker
    }

    /// - Parameter done: called once, on this lane.
    func read(_ done: @escaping (ConsumerLags) -> Void) {
        broker.gatherFromAll { lane in
            lane.service(GroupService.self).positions
        } done: { [self] positions in
            ask(positions, done)
        }
    }

    private func ask(_ positions: [[GroupPosition]], _ done: @escaping (ConsumerLags) -> Void) {
        let core = broker.core
        var own: [Int] = []
        var others: [Int32: [Int]] = [:]
        let question = LagQuestion()
        for position in positions.joined() {
            // Offsets outlive partitions for a moment.
            guard let leader = core.image(of: position.partition)?.leader else { continue }
            let number = question.positions.count
            question.positions.append(position)
            if leader == core.nodeID {
                own.append(number)
            } else {
                others[leader, default: []].append(number)
            }
        }
        question.pendingCount = 1 + others.count
        question.done = { [self] positions in
            remember(positions)
            done(ConsumerLags(positions, now: Timestamp(core.lane.timeSource.wallClockMilliseconds())))
        }
        for (leader, numbers) in others { ask(leader, numbers, question) }
        askHere(own[...], question)
    }

    private func remember(_ positions: [GroupPosition]) {
        known.removeAll(keepingCapacity: true)
        for position in positions {
            guard let first = position.unread?.first else { continue }
            known[Place(partition: position.partition, committed: position.committed)] = first
        }
    }

    // MARK: Leaders on this node

    private func askHere(_ numbers: ArraySlice<Int>, _ question: LagQuestion) {
        if numbers.isEmpty { return question.finishOne() }
        let some = numbers.prefix(Self.partitionsAtOnce)
        let parts = some.map { number in
            let position = question.positions[number]
            return (position, known[Place(partition: position.partition, committed: position.committed)])
        }
        broker.gatherFromLogs(
            parts, partition: { $0.0.partition }, failed: { _ in UnreadRecords?.none },
            work: { lane, part, access throws(ReplicaError) in
                try Self.unread(part.0, known: part.1, on: lane, access)
            }
        ) { [self] answers in
            for (number, answer) in zip(some, answers) { question.positions[number].unread = answer }
            let rest = numbers.dropFirst(some.count)
            if rest.isEmpty { return question.finishOne() }
            if !broker.core.lane.submit({ [self] in askHere(rest, question) }) { question.finishOne() }
        }
    }

    private static func unread(
        _ position: GroupPosition, known: UnreadRecords.RecordPlace?, on lane: BrokerLane,
        _ access: DiskAccess
    ) throws(ReplicaError) -> UnreadRecords? {
        let log = try lane.core.leader(of: position.partition).log
        do throws(LogError) {
            return try log.unreadRecords(from: position.committed, known: known, access: access)
        } catch {
            throw .log(position.partition, error)
        }
    }

    // MARK: Leaders on other nodes

    private func ask(_ leader: Int32, _ numbers: [Int], _ question: LagQuestion) {
        guard let peer = broker.core.peer(leader) else { return question.finishOne() }
        let asked = Dictionary(grouping: numbers) { question.positions[$0].partition }
        let request = ListOffsetsRequest(
            replicaID: -1, isolationLevel: 1,
            topics: NameDictionary(grouping: asked.keys, by: \.topic).map { topic, partitions in
                .init(
                    name: topic,
                    partitions: partitions.map { partition in
                        var one = ListOffsetsRequest.ListOffsetsPartition(
                            partitionIndex: partition.partition, currentLeaderEpoch: .none, timestamp: -1)
                        let offsets = (asked[partition] ?? []).map { question.positions[$0].committed }
                        one.unknownTaggedFields = [UnreadRecordsField.make(offsets)]
                        return one
                    })
            })
        broker.core.peers.askWaiting(
            request, version: Self.version, of: peer, milliseconds: Self.timeoutMilliseconds
        ) { answer in
            for topic in (try? answer.get())?.body.topics ?? [] {
                for found in topic.partitions where found.errorCode == .none {
                    let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                    question.recordUnread(found, for: asked[partition] ?? [])
                }
            }
            question.finishOne()
        }
    }
}

/// The positions of groups while leaders are asked about them. On the first lane.
private final class LagQuestion: @unchecked Sendable {
    // @unchecked: carried through other lanes, touched on the first one.
    var positions: [GroupPosition] = []
    var pendingCount = 0
    var done: ([GroupPosition]) -> Void = { _ in }

    func recordUnread(_ found: ListOffsetsResponse.ListOffsetsPartitionResponse, for numbers: [Int]) {
        let records = UnreadRecordsField.readRecords(found.unknownTaggedFields)
        for (place, number) in numbers.enumerated() {
            if let records, place < records.count {
                positions[number].unread = records[place]
            } else {
                // Another release of dmq: only the end of the log is known.
                let count = GroupLag.recordCount(committed: positions[number].committed, end: found.offset)
                positions[number].unread = UnreadRecords(count: count, first: nil)
            }
        }
    }

    func finishOne() {
        pendingCount -= 1
        if pendingCount == 0 { done(positions) }
    }
}
