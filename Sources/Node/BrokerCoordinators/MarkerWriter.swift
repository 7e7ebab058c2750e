internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat
internal import Transport

/// Writes the markers of one transaction to all of its partitions, retries those that fail, and reports to
/// the coordinator. It ends when the coordinator's state is loaded again: the coordinator then finds the
/// unfinished transaction in its log and orders the markers anew.
final class MarkerWriter {
    /// Writes the marker of a transaction to partitions and answers with a code for each.
    typealias Delivery = (TransactionEnd, [TopicPartition], @escaping ([ErrorCode]) -> Void) -> Void

    private let order: MarkerOrder
    private let shard: CoordinatorShard<TransactionMachine>
    private let core: LaneCore
    private let deliver: Delivery
    private let life: Int
    private var left: [TopicPartition]
    private var attempts = 0

    init(
        _ order: MarkerOrder, _ shard: CoordinatorShard<TransactionMachine>, _ core: LaneCore,
        _ deliver: @escaping Delivery
    ) {
        self.order = order
        self.shard = shard
        self.core = core
        self.deliver = deliver
        life = shard.life
        left = order.partitions
    }

    private var isWanted: Bool { shard.life == life && shard.isActive }

    private static let firstDelay: Int64 = 20
    private static let longestDelay: Int64 = 1_000
    /// One log line for so many failed attempts.
    private static let attemptsPerLine = 30

    func start() {
        guard isWanted else { return }
        attempts += 1
        // The coordinator's own partition may be unavailable for a moment.
        guard let epoch = shard.leaderEpoch else { return startAgain() }
        let end = TransactionEnd(
            producer: order.producer, isCommit: order.isCommit, coordinatorEpoch: epoch.rawValue,
            transactionVersion: order.transactionVersion)
        let asked = left
        deliver(end, asked) { [self] codes in handleResults(codes, asked) }
    }

    private func handleResults(_ codes: [ErrorCode], _ asked: [TopicPartition]) {
        guard isWanted else { return }
        var failed: [(partition: TopicPartition, code: ErrorCode)] = []
        for (partition, code) in zip(asked, codes) where !isDone(partition, code) {
            failed.append((partition, code))
        }
        left = failed.map(\.partition)
        let undone = Set(left)
        let done = asked.filter { !undone.contains($0) }
        if !done.isEmpty {
            shard.submit(
                .marked(transactionalID: order.transactionalID, order.producer, done)
            ) { _ in }
        }
        guard let first = failed.first else { return }
        if attempts % Self.attemptsPerLine == 0 {
            core.logger.log(
                .warn, "markers cannot be written",
                [
                    LogField("transactionalID", order.transactionalID),
                    LogField("partition", first.partition), LogField("error", first.code),
                    LogField("partitions", failed.count), LogField("attempts", attempts),
                ])
        }
        startAgain()
    }

    /// Later, and the later the more attempts there were.
    private func startAgain() {
        let delay = min(Self.longestDelay, Self.firstDelay << Int64(min(attempts - 1, 10)))
        core.lane.schedule(afterMilliseconds: delay) { [self] in start() }
    }

    private func isDone(_ partition: TopicPartition, _ code: ErrorCode) -> Bool {
        switch code {
        case .none: return true
        case .unknownTopicOrPartition:
            // A deleted partition needs no marker.
            let count = core.metadata.topics[partition.topic]?.partitions.count ?? 0
            return Int(partition.partition) >= count
        case .invalidProducerEpoch:
            // Later epochs are assigned only after all markers were written: the partition has this one.
            core.logger.log(
                .warn, "transaction marker fenced by a later epoch at the partition",
                [
                    LogField("transactionalID", order.transactionalID), LogField("partition", partition),
                    LogField("producerID", order.producer.id),
                    LogField("producerEpoch", order.producer.epoch),
                ])
            return true
        default: return false
        }
    }
}
