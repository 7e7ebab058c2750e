import Base
import KafkaProtocol
import RecordFormat

@testable import Broker
@testable import BrokerCore

/// A member of a share group that accepts, releases, rejects, renews and forgets records. After an error it
/// tries any node, so that it also meets leaders which do not know yet that they are deposed.
final class QueueWorker: SimulatedClient {
    private let history: QueueHistory
    private var topicID: TopicID?
    private var memberEpoch: Int32 = 0
    private var node: Int32 = 1
    private var sessionEpoch: Int32 = 0
    private var sessionCount = 0

    init(_ id: Int32, _ simulation: ClusterSimulation, _ history: QueueHistory) throws {
        self.history = history
        try super.init(id, simulation)
    }

    override func start() {
        // The owner of the queue decides when the work is done.
        isFinished = true
        beat()
        fetch(acknowledging: [])
    }

    private func beat() {
        guard history.isPrepared else { return later(10...20, beat) }
        let request = ShareGroupHeartbeatRequest(
            groupID: QueueHistory.group, memberID: "m\(process.id)", memberEpoch: memberEpoch,
            subscribedTopicNames: memberEpoch == 0 ? [QueueHistory.topic] : nil)
        findCoordinator(of: QueueHistory.group, type: 0) { [self] coordinator in
            ask(request, 1...1, of: coordinator) { [self] answer in
                memberEpoch = answer?.body.memberEpoch ?? memberEpoch
                topicID = answer?.body.assignment?.topicPartitions.first?.topicID ?? topicID
                if !history.isVerified { later(topicID == nil ? 10...30 : 300...600, beat) }
            }
        }
    }

    /// As the node knows it on all of its lanes.
    private var leaderEpoch: LeaderEpoch? {
        let lanes = simulation.servers[Int(node) - 1].node?.lanes.all ?? []
        let epochs = Set(
            lanes.map { $0.core.metadata.topics[QueueHistory.topic]?.partitions.first?.leaderEpoch })
        return epochs.count == 1 ? epochs.first ?? nil : nil
    }

    private func decide() -> AcknowledgeType? {
        switch random.next() % 80 {
        case 0: nil
        case 1...16: .release
        case 17...24: .reject
        default: .accept
        }
    }

    private func fetch(acknowledging held: [QueueHistory.Delivery]) {
        if history.isVerified { return }
        guard let topicID else { return later(10...20) { [self] in fetch(acknowledging: []) } }
        let renews = !held.isEmpty && random.chance(1, in: 10)
        let verdicts = held.compactMap { delivery in (renews ? .renew : decide()).map { (delivery, $0) } }
        let batches = verdicts.map { delivery, type in
            history.noteSent(type, for: delivery)
            return ShareFetchRequest.AcknowledgementBatch(
                firstOffset: Offset(delivery.offset), lastOffset: Offset(delivery.offset),
                acknowledgeTypes: [type.rawValue])
        }
        // With an ID for each session, the late copy of a request cannot pass for one of a later session.
        var request = ShareFetchRequest(
            groupID: QueueHistory.group, memberID: "m\(process.id)-\(sessionCount)",
            shareSessionEpoch: sessionEpoch,
            maxBytes: 0, shareAcquireMode: Int8(process.id % 2), isRenewAck: renews,
            topics: [.init(topicID: topicID, partitions: [.init(acknowledgementBatches: batches)])])
        if !renews { (request.maxWaitMilliseconds, request.maxBytes, request.maxRecords) = (60, 1 << 20, 4) }
        let (sentAt, epoch) = (now.rawValue, leaderEpoch)
        ask(request, 2...2, of: node) { [self] answer in
            guard let answer, let part = answer.body.responses.first?.partitions.first else {
                return reconnect()
            }
            for (delivery, type) in verdicts {
                history.noteAnswer(
                    part.acknowledgeErrorCode, to: type, for: delivery, sentAt: sentAt, now: now.rawValue)
            }
            guard part.errorCode == .none, let records = try? Record.all(part.records, in: answer.frame.bytes)
            else { return reconnect() }
            sessionEpoch += 1
            let received = receive(
                part.acquiredRecords, records, askedAt: sentAt, epoch == leaderEpoch ? epoch : nil)
            later(1...40) { [self] in fetch(acknowledging: renews ? held : received) }
        }
    }

    private func receive(
        _ ranges: [ShareFetchResponse.AcquiredRecords], _ records: [Record], askedAt: Int64,
        _ epoch: LeaderEpoch?
    ) -> [QueueHistory.Delivery] {
        records.compactMap { record in
            guard
                let range = ranges.first(where: { ($0.firstOffset...$0.lastOffset).contains(record.offset) })
            else { return nil }
            let delivery = QueueHistory.Delivery(
                offset: record.offset.rawValue, key: record.key, count: range.deliveryCount,
                member: process.id,
                leaderEpoch: epoch, askedAt: askedAt, receivedAt: now.rawValue)
            simulation.trace.note(
                "b\(node) gives \(record.offset) to \(process.id), attempt \(delivery.count)")
            history.note(delivery, deliverAt: record.number(QueueHeader.deliverAt) ?? 0)
            return delivery
        }
    }

    private func reconnect() {
        (node, sessionEpoch, sessionCount) = (anyNode, 0, sessionCount + 1)
        later(5...30) { [self] in fetch(acknowledging: []) }
    }
}
