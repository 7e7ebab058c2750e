internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import ClusterRules
internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication

/// Adds up the lag of all groups that this broker coordinates, for its history. On the first lane.
///
/// It runs unasked, so unlike `ConsumerLagReader` it reads no log, only high watermarks. Partitions whose
/// leader does not answer are left out.
final class TotalLagReader {
    private typealias Ends = [(TopicPartition, Offset)]

    private unowned let broker: BrokerLane
    private var total: Int64 = 0
    private var isReading = false
    /// Calls that will repeat `total`.
    private var skipCount = 0

    /// With more committed offsets the lag is measured less often, so that the average cost is bounded.
    private static let offsetsPerCall = 2_000
    private static let timeoutMilliseconds: Int64 = 1_000

    init(_ broker: BrokerLane) { self.broker = broker }

    /// - Parameter done: called on this lane, unless the last call is still waiting for a stalled lane.
    func read(_ done: @escaping (Int64) -> Void) {
        if isReading { return }
        if broker.core.metadata.topics[InternalTopic.consumerOffsets.name] == nil { return done(0) }
        if skipCount > 0 {
            skipCount -= 1
            return done(total)
        }
        isReading = true
        broker.gatherFromAll { lane in
            lane.service(GroupService.self).offsets
        } done: { [self] found in
            addUp(Array(found.joined()), done)
        }
    }

    private func addUp(_ offsets: [OffsetSnapshot], _ done: @escaping (Int64) -> Void) {
        let count = offsets.reduce(0) { $0 + $1.count }
        compute(count, { Self.partitions(of: offsets) }) { [self] partitions in
            findEnds(of: partitions) { [self] ends in
                compute(count, { Self.lag(of: offsets, behind: ends) }) { [self] sum in
                    (total, isReading, skipCount) = (sum, false, count / Self.offsetsPerCall)
                    done(sum)
                }
            }
        }
    }

    private func compute<Value: Sendable>(
        _ offsetCount: Int, _ work: @escaping @Sendable () -> Value, then: @escaping (Value) -> Void
    ) {
        offsetCount > SlicedWork.sliceBudget ? broker.awaitWorker(.listings, work, then) : then(work())
    }

    private static func partitions(of offsets: [OffsetSnapshot]) -> Set<TopicPartition> {
        offsets.positions.reduce(into: Set<TopicPartition>()) { $0.insert($1.partition) }
    }

    private static func lag(of offsets: [OffsetSnapshot], behind ends: [TopicPartition: Offset]) -> Int64 {
        var sum: Int64 = 0
        for position in offsets.positions {
            guard let end = ends[position.partition] else { continue }
            sum = sum.addingSaturated(GroupLag.recordCount(committed: position.committed, end: end))
        }
        return sum
    }

    private func findEnds(
        of partitions: Set<TopicPartition>, _ done: @escaping ([TopicPartition: Offset]) -> Void
    ) {
        let byLeader = Dictionary(grouping: partitions) { broker.core.image(of: $0)?.leader ?? -1 }
        let answers = GatheredAnswers<Ends>(count: byLeader.count) {
            done(Dictionary($0.joined(), uniquingKeysWith: { first, _ in first }))
        }
        for (number, (leader, led)) in byLeader.enumerated() {
            if leader == broker.core.nodeID {
                askLanes(about: led) { answers.recordAnswer($0, number) }
            } else {
                ask(leader, about: led) { answers.recordAnswer($0, number) }
            }
        }
        if byLeader.isEmpty { answers.finishIfEmpty() }
    }

    private func askLanes(about partitions: [TopicPartition], _ done: @escaping (Ends) -> Void) {
        broker.gather(partitions, partition: { $0 }, lost: Offset?.none) { lane, partition in
            (try? lane.core.leader(of: partition))?.log.highWatermark
        } done: { ends in
            done(zip(partitions, ends).compactMap { partition, end in end.map { (partition, $0) } })
        }
    }

    private func ask(_ leader: Int32, about partitions: [TopicPartition], _ done: @escaping (Ends) -> Void) {
        guard let peer = broker.core.peer(leader) else { return done([]) }
        let topics = NameDictionary(grouping: partitions, by: \.topic).map { topic, partitions in
            ListOffsetsRequest.ListOffsetsTopic(
                name: topic, partitions: partitions.map { .init(partitionIndex: $0.partition, timestamp: -1) }
            )
        }
        broker.core.peers.askWaiting(
            ListOffsetsRequest(replicaID: -1, topics: topics), version: 7, of: peer,
            milliseconds: Self.timeoutMilliseconds
        ) { answer in
            var ends: Ends = []
            for topic in (try? answer.get())?.body.topics ?? [] {
                for found in topic.partitions where found.errorCode == .none {
                    ends.append(
                        (TopicPartition(topic: topic.name, partition: found.partitionIndex), found.offset))
                }
            }
            done(ends)
        }
    }
}
