internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat

/// Writes the markers that end transactions to partitions of this broker and of others.
struct MarkerClient {
    let broker: BrokerLane

    /// Writes the marker of one transaction to several partitions.
    ///
    /// - Parameter done: called once, on the asking lane, with a code for each partition.
    func write(
        _ end: TransactionEnd, to partitions: [TopicPartition], done: @escaping ([ErrorCode]) -> Void
    ) {
        let answers = GatheredAnswers<ErrorCode>(count: partitions.count, done)
        var elsewhere: [PeerBroker: [Int]] = [:]
        for (number, partition) in partitions.enumerated() {
            if let peer = broker.core.peer(leading: partition) {
                elsewhere[peer, default: []].append(number)
            } else {
                write(end, to: partition) { answers.recordAnswer($0, number) }
            }
        }
        for (peer, numbers) in elsewhere {
            let led = numbers.map { partitions[$0] }
            let use: PeerLinks.Use = led.contains(where: broker.core.isRelayed) ? .relayedWrites : .partitions
            broker.core.peers.writeMarkers(end, to: led, at: peer, use) { codes in
                for (number, code) in zip(numbers, codes) { answers.recordAnswer(code, number) }
            }
        }
        if partitions.isEmpty { answers.finishIfEmpty() }
    }

    /// Writes a marker to a partition that this broker is expected to lead.
    ///
    /// - Parameter done: called once, on the asking lane, when all in-sync replicas have the marker.
    func write(_ end: TransactionEnd, to partition: TopicPartition, done: @escaping (ErrorCode) -> Void) {
        broker.ask(
            partition, lost: .notLeaderOrFollower,
            work: { owner, reply in Self.append(end, to: partition, on: owner, reply: reply) }, done: done)
    }

    private static func append(
        _ end: TransactionEnd, to partition: TopicPartition, on owner: BrokerLane,
        reply: @escaping (ErrorCode) -> Void
    ) {
        switch partition.topic {
        case InternalTopic.transactionState.name, InternalTopic.shareGroupState.name:
            return reply(.invalidTopicException)
        case InternalTopic.consumerOffsets.name:
            // The group coordinator writes it, as the marker makes pending offsets valid.
            let groups = owner.service(GroupService.self)
            groups.shards.submit(.endTransaction(end), partition: partition.partition) { response in
                guard case .transactionEnded(let code) = response else { return }
                // The caller has asked a partition, not a coordinator.
                reply(code == .notCoordinator ? .notLeaderOrFollower : code)
            }
        default: MarkerAppend(reply).runUnlessMirrored(end, partition, owner.core)
        }
    }
}
