internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// Asks transaction coordinators: those of this broker, on whichever lane they are, and, about partitions of
/// transactions, those of other brokers.
struct TransactionClient {
    let broker: BrokerLane

    private var core: LaneCore { broker.core }

    /// The partition of `__transaction_state` that keeps a transactional ID; nil if the topic does not exist.
    private func partition(of id: String) -> TopicPartition? {
        core.coordinatorPartition(of: id, topic: InternalTopic.transactionState.name)
    }

    /// Asks the coordinator of a transactional ID on this broker, and supplies a producer ID if it needs one.
    ///
    /// - Parameter done: called once, on the asking lane.
    func ask(_ id: String, _ request: TransactionRequest, done: @escaping (TransactionResponse) -> Void) {
        guard let partition = partition(of: id) else { return done(request.refusal(.notCoordinator)) }
        ask(partition, request) { response in
            guard case .producerIDNeeded = response else { return done(response) }
            broker.producerIDs.allocateID { fresh in
                // Clients try again.
                guard let fresh else { return done(request.refusal(.coordinatorLoadInProgress)) }
                ask(partition, request.with(fresh), done: done)
            }
        }
    }

    private func ask(
        _ partition: TopicPartition, _ request: TransactionRequest,
        done: @escaping (TransactionResponse) -> Void
    ) {
        broker.ask(
            partition, lost: request.refusal(.notCoordinator),
            work: { owner, reply in
                owner.service(TransactionService.self).shards.submit(
                    request, partition: partition.partition, reply: reply)
            }, done: done)
    }

    /// Asks the coordinators of all partitions.
    func askAll(_ request: TransactionRequest, done: @escaping ([TransactionResponse]) -> Void) {
        broker.askAllPartitions(
            of: InternalTopic.transactionState.name,
            { partition, deliver in ask(partition, request, done: deliver) }, done: done)
    }

    // MARK: Partitions of transactions

    /// Asks the coordinator of a transactional ID, on this broker or another, about partitions of the
    /// transaction.
    ///
    /// - Parameters:
    ///   - adds: adds the partitions to the transaction; otherwise verifies that it includes them.
    ///   - done: called once, on the asking lane, with a code for each partition.
    func ask(about what: TransactionPartitions, adds: Bool, done: @escaping ([ErrorCode]) -> Void) {
        let timeout = Int64(core.settings[BrokerSettings.transactionMarkerWaitMilliseconds])
        ask(
            about: what, adds: adds, until: core.lane.moment(afterMilliseconds: timeout),
            failureCount: 0, done: done)
    }

    private static let backoff = Backoff(first: 2)

    /// Another broker answers CONCURRENT_TRANSACTIONS at once instead of waiting for the markers of the
    /// transaction before, because answers to other producers would wait behind that one: it is asked again.
    private func ask(
        about what: TransactionPartitions, adds: Bool, until deadline: UInt64, failureCount: Int,
        done: @escaping ([ErrorCode]) -> Void
    ) {
        guard let coordinator = partition(of: what.transactionalID),
            let peer = core.peer(leading: coordinator)
        else {
            return ask(what.transactionalID, adds ? .add(what, clientVersion: 2) : .verify(what)) { answer in
                if case .partitions(let codes) = answer { done(codes) }
            }
        }
        core.peers.askCoordinator(at: peer, about: what, adds: adds) { codes in
            guard adds, codes.first == .concurrentTransactions, core.lane.now < deadline else {
                return done(codes)
            }
            core.lane.schedule(afterMilliseconds: Self.backoff.pause(after: failureCount)) {
                ask(about: what, adds: adds, until: deadline, failureCount: failureCount + 1, done: done)
            }
        }
    }

    // MARK: Offsets

    /// Has the coordinator of a group store offsets as part of a transaction, once the transaction's
    /// coordinator has confirmed that they belong to it.
    ///
    /// - Parameter done: called once, on the asking lane.
    func commitOffsets(
        _ request: TxnOffsetCommitRequest, _ transactionVersion: TransactionVersion,
        done: @escaping (TxnOffsetCommitResponse) -> Void
    ) {
        guard let partition = GroupClient(broker: broker).partition(of: request.groupID) else {
            return done(request.refused(.notCoordinator))
        }
        broker.ask(
            partition, lost: request.refused(.notCoordinator),
            work: { owner, reply in
                Self.commitOffsets(request, transactionVersion, partition, on: owner, reply: reply)
            }, done: done)
    }

    private static func commitOffsets(
        _ request: TxnOffsetCommitRequest, _ transactionVersion: TransactionVersion,
        _ partition: TopicPartition,
        on owner: BrokerLane, reply: @escaping (TxnOffsetCommitResponse) -> Void
    ) {
        guard let leader = try? owner.core.leader(of: partition) else {
            return reply(request.refused(.notCoordinator))
        }
        let append = TransactionalAppend(
            partition: partition, transactionalID: request.transactionalID,
            producer: CoordinatorProducer(id: request.producerID, epoch: request.producerEpoch),
            sequence: .none, transactionVersion: transactionVersion)
        let verifier = owner.service(ProduceService.self).verifier
        verifier.confirm(append, at: leader) { confirmation in
            switch confirmation {
            case .refused(let code):
                // Clients retry a group coordinator on this code, and a partition on the other.
                reply(request.refused(code == .notEnoughReplicas ? .coordinatorNotAvailable : code))
            case .confirmed(let requirement):
                owner.service(GroupService.self).shards.submit(
                    .transactionalCommit(request), partition: partition.partition, verifiedBy: requirement
                ) { answer in
                    if case .transactionalCommit(let response) = answer { reply(response) }
                }
            }
        }
        verifier.ask()
    }
}

extension TransactionRequest {
    fileprivate func with(_ fresh: ProducerID) -> TransactionRequest {
        switch self {
        case .begin(let request, _): .begin(request, fresh: fresh)
        case .end(let request, let version, _): .end(request, clientVersion: version, fresh: fresh)
        default: self
        }
    }
}
