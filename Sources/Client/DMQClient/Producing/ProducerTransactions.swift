internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat

/// The transactions of one producer, one after the other. On the client's lane.
///
/// | state | left when |
/// | --- | --- |
/// | idle | `begin` has an epoch that the coordinator accepts |
/// | open | `end` is called |
/// | fenced | never: another producer has the transactional ID |
///
/// It uses the requests of all brokers since Kafka 0.11: partitions are added before records are sent to
/// them.
final class ProducerTransactions: @unchecked Sendable {
    // @unchecked: everything that changes is touched on the client's lane only.

    typealias Completion = (Result<Void, ClientError>) -> Void

    let id: String
    private let coordinator: CoordinatorLink
    private let milliseconds: Int32
    private(set) var identity: ProducerIdentity?
    /// The first failure since `begin`. Records are not accepted any more, and the transaction has to be
    /// aborted.
    private(set) var failure: ClientError?
    /// Sequence numbers may be missing.
    private var needsNewEpoch = false
    /// The coordinator has not answered the end of the last transaction.
    private var mustEnd = false
    /// An attempt of the last EndTxn may have been carried out, whatever a later attempt has returned.
    private var isEndUncertain = false
    private var isFenced = false
    private var hasOffsets = false
    private var added: Set<TopicPartition> = []
    private var wanted: Set<TopicPartition> = []
    private var isAdding = false
    /// Counts transactions: responses that belong to an earlier one are ignored.
    private var number = 0
    /// Called when records can be sent to more partitions, and after a failure.
    var changed: () -> Void = {}

    /// Later versions belong to the second version of transactions (KIP-890), in which the broker adds the
    /// partitions itself.
    static let newestProduceVersion: Int16 = 11
    private static let endVersions: ClosedRange<Int16> = 0...4
    private static let offsetVersions: ClosedRange<Int16> = 0...4

    init(_ core: ClientCore, id: String, milliseconds: Int32) {
        self.id = id
        self.milliseconds = milliseconds
        coordinator = CoordinatorLink(core, .transaction(id))
    }

    func close() { coordinator.close() }

    private func ask<Request: RequestMessage>(
        _ request: Request, versions: ClosedRange<Int16>, uncertain: (() -> Void)? = nil,
        code: @escaping (Request.Response) -> ErrorCode,
        _ completion: @escaping (Result<Request.Response, ClientError>) -> Void
    ) {
        coordinator.call(request, versions: versions, uncertain: uncertain, code: code) { [id] result in
            completion(
                result.flatMap { answer in
                    let code = code(answer.body)
                    if code == .none { return .success(answer.body) }
                    return .failure(
                        .refused(
                            broker: answer.node, api: Request.apiKey,
                            subject: "transactional ID \(id)",
                            code: code, message: nil))
                })
        }
    }

    // MARK: Begin and end

    /// Begins a transaction. The first call ends one that an earlier producer with the same ID has left, and
    /// fences that producer.
    func begin(_ completion: @escaping (Result<ProducerIdentity, ClientError>) -> Void) {
        if isFenced { return completion(.failure(.producerFenced(transactionalID: id))) }
        func renew() {
            renewEpoch { [self] result in
                failure = nil
                completion(result)
            }
        }
        if !mustEnd { return renew() }
        // Refused if the transaction is over.
        sendEnd(isCommitted: false) { _ in renew() }
    }

    /// Gets an epoch if there is none, or if sequence numbers have to begin anew.
    private func renewEpoch(_ completion: @escaping (Result<ProducerIdentity, ClientError>) -> Void) {
        if let identity, !needsNewEpoch { return completion(.success(identity)) }
        let request = InitProducerIDRequest(
            transactionalID: id, transactionTimeoutMilliseconds: milliseconds,
            producerID: identity?.id ?? .none,
            producerEpoch: identity?.epoch ?? .none)
        // With the known epoch the coordinator can tell a producer that continues from one that was replaced
        // (KIP-360).
        ask(request, versions: (identity == nil ? 0 : 3)...5, code: { $0.errorCode }) { [self] result in
            switch result {
            case .success(let body):
                let renewed = ProducerIdentity(id: body.producerID, epoch: body.producerEpoch)
                identity = renewed
                needsNewEpoch = false
                completion(.success(renewed))
            case .failure(let error):
                isFenced = error.code == .producerFenced || error.code == .invalidProducerEpoch
                completion(.failure(isFenced ? .producerFenced(transactionalID: id) : error))
            }
        }
    }

    /// Commits the transaction. All records have been acknowledged.
    func commit(_ completion: @escaping Completion) {
        if let failure {
            return completion(.failure(.transactionAborted(transactionalID: id, reason: failure.fact)))
        }
        end(isCommitted: true) { [self] result in
            completion(
                result.mapError { error in
                    needsNewEpoch = true
                    // A producer that is fenced after its commit gets the same error as one fenced before.
                    mustEnd = isEndUncertain || error.code?.isRetriable != false
                    return mustEnd
                        ? .transactionUncertain(transactionalID: id, lastError: error.fact)
                        : .transactionAborted(transactionalID: id, reason: error.fact)
                })
        }
    }

    /// Aborts the transaction. No record is in flight. If the coordinator cannot be reached, it aborts the
    /// transaction after its time-out.
    /// - Parameter completion: fails with `producerFenced` if another producer has the ID, and never
    ///   otherwise.
    func abort(_ completion: @escaping Completion) {
        end(isCommitted: false) { [self] _ in
            // Records that were not sent have left gaps.
            needsNewEpoch = true
            renewEpoch { result in
                if case .failure(let error) = result, case .producerFenced = error {
                    return completion(.failure(error))
                }
                completion(.success(()))
            }
        }
    }

    private func end(isCommitted: Bool, _ completion: @escaping Completion) {
        let isEmpty = added.isEmpty && wanted.isEmpty && !hasOffsets
        (added, wanted, hasOffsets, isAdding) = ([], [], false, false)
        number += 1
        isEmpty ? completion(.success(())) : sendEnd(isCommitted: isCommitted, completion)
    }

    private func sendEnd(isCommitted: Bool, _ completion: @escaping Completion) {
        guard let identity else { return completion(.success(())) }
        let request = EndTxnRequest(
            transactionalID: id, producerID: identity.id, producerEpoch: identity.epoch,
            committed: isCommitted)
        isEndUncertain = false
        let uncertain = { [self] in isEndUncertain = true }
        ask(request, versions: Self.endVersions, uncertain: uncertain, code: { $0.errorCode }) {
            [self] result in
            if case .success = result { mustEnd = false }
            completion(result.map { _ in })
        }
    }

    // MARK: Content

    /// Whether records may be sent to the partition. If not, it is added to the transaction, and `changed`
    /// called.
    func covers(_ partition: TopicPartition) -> Bool {
        if added.contains(partition) { return true }
        if wanted.insert(partition).inserted && !isAdding { addWanted() }
        return false
    }

    private func addWanted() {
        guard let identity, !wanted.isEmpty else { return }
        isAdding = true
        let (partitions, number) = (wanted, number)
        let request = AddPartitionsToTxnRequest(
            v3AndBelowTransactionalID: id, v3AndBelowProducerID: identity.id,
            v3AndBelowProducerEpoch: identity.epoch,
            v3AndBelowTopics: NameDictionary(grouping: partitions, by: \.topic).map {
                .init(name: $0, partitions: $1.map(\.partition))
            })
        // Version 4 and later are for brokers.
        ask(
            request, versions: 0...3,
            code: { response in
                let codes = response.resultsByTopicV3AndBelow.lazy.flatMap(\.resultsByPartition)
                    .map(\.partitionErrorCode)
                // A refused partition has all others refused with this code.
                return codes.first { $0 != .none && $0 != .operationNotAttempted } ?? .none
            }
        ) { [self] result in
            if number != self.number { return }
            isAdding = false
            switch result {
            case .success:
                added.formUnion(partitions)
                wanted.subtract(partitions)
                addWanted()
            case .failure(let error): fail(error)
            }
            changed()
        }
    }

    /// Notes that a part of the transaction has failed.
    func fail(_ error: ClientError) { failure = failure ?? error }

    /// Adds offsets of a group, which are committed with the transaction.
    func send(
        _ offsets: [TopicPartition: GroupOffset], of groupID: String, _ member: GroupMemberIdentity,
        to groupCoordinator: CoordinatorLink, _ completion: @escaping Completion
    ) {
        guard let identity, failure == nil else {
            return completion(
                .failure(
                    .transactionAborted(transactionalID: id, reason: failure?.fact ?? "it has not begun")))
        }
        let adding = AddOffsetsToTxnRequest(
            transactionalID: id, producerID: identity.id, producerEpoch: identity.epoch, groupID: groupID)
        hasOffsets = true
        ask(adding, versions: 0...3, code: { $0.errorCode }) { [self] result in
            if case .failure(let error) = result {
                fail(error)
                return completion(.failure(error))
            }
            let request = TxnOffsetCommitRequest(
                transactionalID: id, groupID: groupID, producerID: identity.id, producerEpoch: identity.epoch,
                generationID: member.generation, memberID: member.memberID,
                groupInstanceID: member.instanceID,
                topics: NameDictionary(grouping: offsets, by: \.key.topic).map { topic, offsets in
                    .init(
                        name: topic,
                        partitions: offsets.map {
                            .init(
                                partitionIndex: $0.key.partition, committedOffset: $0.value.offset,
                                committedLeaderEpoch: $0.value.leaderEpoch)
                        })
                })
            func code(_ response: TxnOffsetCommitResponse) -> ErrorCode {
                response.topics.lazy.flatMap(\.partitions).map(\.errorCode).first { $0 != .none } ?? .none
            }
            groupCoordinator.call(request, versions: Self.offsetVersions, code: code) { [self] result in
                let result = result.flatMap { answer -> Result<Void, ClientError> in
                    let code = code(answer.body)
                    if code == .none { return .success(()) }
                    return .failure(
                        .refused(
                            broker: answer.node, api: .txnOffsetCommit, subject: "group \(groupID)",
                            code: code,
                            message: nil))
                }
                if case .failure(let error) = result { fail(error) }
                completion(result)
            }
        }
    }
}
