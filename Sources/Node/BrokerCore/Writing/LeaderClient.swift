package import KafkaProtocol
internal import LogStorage
internal import NodeLinks
package import RecordFormat
internal import Replication
internal import SystemIO
internal import Transport

/// The state of a log that an append must directly follow.
package struct ExpectedLogEnd: Equatable, Sendable {
    let topicID: TopicID
    let leaderEpoch: LeaderEpoch
    let offset: Offset

    package init(topicID: TopicID, leaderEpoch: LeaderEpoch, offset: Offset) {
        self.topicID = topicID
        self.leaderEpoch = leaderEpoch
        self.offset = offset
    }
}

/// Sends a batch once to the leader of a partition, on this broker or another, with `acks=all`.
package struct LeaderClient {
    /// The leader's error code, and without an error the offset of the first record.
    package typealias Reply = (ErrorCode, _ baseOffset: Offset) -> Void

    let broker: BrokerLane

    package init(broker: BrokerLane) { self.broker = broker }

    /// How long the leader waits for its replicas. Shorter than the wait for its answer, because a request
    /// without an answer closes the connection.
    fileprivate static let replicaMilliseconds = PeerLinks.answerMilliseconds - 1_000

    /// - Parameter done: called once, on the asking lane.
    func append(_ batch: [UInt8], to partition: TopicPartition, done: @escaping Reply) {
        if let peer = broker.core.peer(leading: partition) {
            return send(batch, to: partition, at: peer, done)
        }
        append(batch, to: partition, at: nil, done: done)
    }

    /// Appends only if this broker leads the partition, and if its log ends as expected.
    /// - Parameter done: gets a negative offset if nothing was appended.
    package func append(
        _ batch: [UInt8], to partition: TopicPartition, at end: ExpectedLogEnd?, done: @escaping Reply
    ) {
        broker.ask(
            partition, lost: (ErrorCode.notLeaderOrFollower, Offset(-1)),
            work: { owner, reply in LeaderAppend { reply(($0, $1)) }.run(batch, partition, end, on: owner) },
            done: { done($0.0, $0.1) })
    }

    private func send(
        _ batch: [UInt8], to partition: TopicPartition, at peer: PeerBroker, _ done: @escaping Reply
    ) {
        let request = ProduceRequest(
            acks: RequiredAcks.all.rawValue, timeoutMilliseconds: Int32(Self.replicaMilliseconds),
            topicData: [
                .init(
                    name: partition.topic,
                    partitionData: [.init(index: partition.partition, records: .inline(batch))])
            ])
        broker.core.peers.ask(
            request, versions: 3...ForwardedRecords.newestVersion, of: peer.id, at: peer.address,
            broker.core.isRelayed(partition) ? .relayedWrites : .ownRecords,
            milliseconds: PeerLinks.answerMilliseconds
        ) { result in
            let response = (try? result.get())?.body.responses.first?.partitionResponses.first
            done(response?.errorCode ?? .networkException, response?.baseOffset ?? .zero)
        }
    }
}

/// Appends a batch to a partition that this broker is expected to lead. On the lane that owns the partition.
private final class LeaderAppend: ProduceWaiter {
    private let reply: LeaderClient.Reply
    private var baseOffset = Offset(-1)
    private var timeout: (lane: Lane, timer: TimerID)?
    /// A wait that has moved to another lane with its partition cannot be cancelled, and ends a second time.
    private var isFinished = false

    init(_ reply: @escaping LeaderClient.Reply) { self.reply = reply }

    func run(_ batch: [UInt8], _ partition: TopicPartition, _ end: ExpectedLogEnd?, on owner: BrokerLane) {
        // The broker stops, and the retry goes to the partition's next leader.
        if owner.handover.isHeld(partition) { return finish(.notLeaderOrFollower) }
        do throws(ReplicaError) {
            let leader = try owner.core.leader(of: partition)
            let found = ExpectedLogEnd(
                topicID: leader.topicID, leaderEpoch: leader.leaderEpoch, offset: leader.log.logEndOffset)
            if let end, end != found { return finish(.offsetNotAvailable) }
            let appended = try leader.append(
                BufferSlice(IOBuffer(copying: batch)), acks: .all, waiter: self, part: 0)
            baseOffset = appended.result.firstOffset
            if !appended.result.isDuplicate {
                owner.core.metrics.noteAppend(
                    topic: leader.topicNumber, recordCount: Int(appended.result.lastOffset - baseOffset) + 1,
                    byteCount: batch.count, .none)
            }
            if appended.isAcknowledged { finish(.none) } else { limitWait(at: leader, owner.core.lane) }
        } catch {
            finish(ErrorMapping.code(error))
        }
    }

    private func limitWait(at leader: LeaderReplica, _ lane: Lane) {
        let timer = lane.schedule(afterMilliseconds: LeaderClient.replicaMilliseconds) { [self] in
            timeout = nil
            leader.cancel(self)
            finish(.requestTimedOut)
        }
        timeout = (lane, timer)
    }

    func appendFinished(part: Int, error: ReplicaError?) { finish(error.map(ErrorMapping.code) ?? .none) }

    private func finish(_ code: ErrorCode) {
        if isFinished { return }
        isFinished = true
        if let timeout = timeout.take() { timeout.lane.cancel(timeout.timer) }
        reply(code, baseOffset)
    }
}
