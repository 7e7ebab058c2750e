import KafkaProtocol
import RecordFormat

@testable import Coordinators

/// One incarnation of a transactional producer.
struct SimulatedProducer {
    enum Phase {
        case beginning, idle
        /// The coordinator is told of the partitions, as clients of version 1 do it.
        case adding
        /// One partition after the other, the next one first.
        case writing([TopicPartition])
        case ending(isCommit: Bool)
        case fenced
    }

    let id: String
    let version: Int16
    var identity = CoordinatorProducer(id: .none, epoch: .none)
    var phase = Phase.beginning
    /// Counts what it has asked; answers to earlier questions are not listened to.
    var call = 0
    var since: Int64 = 0
    var isWaiting = false
    var name = ""
    var written: Set<TopicPartition> = []
    var wanted: [TopicPartition] = []
    /// By partition, the next of the identity.
    var sequences: [TopicPartition: Int32] = [:]
    /// The end of the transaction may have been answered, and the answer lost.
    var hasDoubt = false
    /// What became of a record is not known, and so not which sequence is the next.
    var hasLost = false

    mutating func become(_ identity: CoordinatorProducer) {
        self.identity = identity
        sequences = [:]
        hasLost = false
    }
}

/// What producers do, as Kafka's clients do it.
extension TransactionSimulation {
    private func call(_ request: TransactionRequest, _ number: Int) {
        let id = begin(number)
        let event = Event.request(producer: number, call: id, request)
        if !happens(1, in: 15) { later(event, in: pick(0, 60)) }
        // In version 1, an end that comes late ends the transaction after it, which is why there is version
        // 2.
        if case .end = request, producers[number].version < 2 { return }
        if happens(1, in: 15) { later(event, in: pick(0, 3_000)) }
    }

    private func begin(_ number: Int) -> Int {
        producers[number].call += 1
        producers[number].isWaiting = true
        producers[number].since = now.monotonicMilliseconds
        return producers[number].call
    }

    func act(_ number: Int) {
        let producer = producers[number]
        wake(number, in: pick(1, 300))
        if producer.isWaiting {
            if now.monotonicMilliseconds - producer.since < 3_000 { return }
            // Asked again, with the same.
            if case .ending = producer.phase { producers[number].hasDoubt = true }
            if case .writing = producer.phase, happens(1, in: 3) {
                // The time for the record is over, and it may still be on its way.
                producers[number].hasLost = true
                return end(false, number)
            }
        }
        switch producer.phase {
        case .fenced:
            // The last incarnation of an ID begins anew, so that there is always one.
            if number >= 6 || (isCalm && number < 3) {
                producers[number].phase = .beginning
                producers[number].become(CoordinatorProducer(id: .none, epoch: .none))
            }
        case .beginning:
            // No identity for a new producer; otherwise the ID and epoch to bump (KIP-360).
            let identity = producer.identity
            call(
                .begin(
                    InitProducerIDRequest(
                        transactionalID: producer.id, transactionTimeoutMilliseconds: 15_000,
                        producerID: identity.id, producerEpoch: identity.epoch), fresh: nil), number)
        case .idle: beginTransaction(number)
        case .adding: add(number)
        case .writing(let left): write(left, number)
        case .ending(let isCommit): end(isCommit, number)
        }
    }

    private func beginTransaction(_ number: Int) {
        // An incarnation may stop for longer than its transaction may take.
        if happens(1, in: 60) { return wake(number, in: 20_000) }
        nextName += 1
        let name = "\(producers[number].id)/\(number)/\(nextName)"
        producers[number].name = name
        uncommitted.insert(name)
        producers[number].written = []
        producers[number].hasDoubt = false
        producers[number].wanted = sortedPartitions.filter { _ in time.random.chance(1, in: 2) }
        if producers[number].wanted.isEmpty { return }
        if producers[number].version >= 2 {
            write(producers[number].wanted, number)
        } else {
            producers[number].phase = .adding
            add(number)
        }
    }

    private func add(_ number: Int) {
        let producer = producers[number]
        call(
            .add(
                TransactionPartitions(
                    transactionalID: producer.id, producer: producer.identity, partitions: producer.wanted),
                clientVersion: producer.version), number)
    }

    private func write(_ left: [TopicPartition], _ number: Int) {
        let producer = producers[number]
        guard let partition = left.first else { return end(time.random.chance(3, in: 4), number) }
        producers[number].phase = .writing(left)
        let batch = SimulatedBatch(
            name: producer.name, transactionalID: producer.id, producer: producer.identity,
            sequence: producer.sequences[partition] ?? 0, version: producer.version)
        let event = Event.append(producer: number, call: begin(number), partition, batch)
        if !happens(1, in: 15) { later(event, in: pick(0, 60)) }
        if happens(1, in: 15) { later(event, in: pick(0, 5_000)) }
    }

    private func end(_ isCommit: Bool, _ number: Int) {
        let producer = producers[number]
        producers[number].phase = .ending(isCommit: isCommit)
        if isCommit { uncommitted.remove(producer.name) }
        call(
            .end(
                EndTxnRequest(
                    transactionalID: producer.id, producerID: producer.identity.id,
                    producerEpoch: producer.identity.epoch, committed: isCommit),
                clientVersion: producer.version, fresh: nil), number)
    }

    // MARK: Answers

    func handleResponse(_ response: TransactionResponse, _ call: Int, _ number: Int) {
        guard producers[number].call == call, producers[number].isWaiting else { return }
        producers[number].isWaiting = false
        switch (response, producers[number].phase) {
        case (.begun(let answer), .beginning):
            switch answer.errorCode {
            case .none:
                producers[number].become(
                    CoordinatorProducer(id: answer.producerID, epoch: answer.producerEpoch))
                producers[number].phase = .idle
            case .producerFenced, .invalidProducerIDMapping: fenced(number)
            default: break
            }
        case (.partitions(let codes), .adding):
            switch codes.first ?? .none {
            case .none: write(producers[number].wanted, number)
            case .producerFenced, .invalidProducerIDMapping: fenced(number)
            default: break
            }
        case (.partitions(let codes), .writing(let left)): tookRecord(codes.first ?? .none, left, number)
        case (.ended(let answer), .ending(let isCommit)): tookEnd(answer, isCommit, number)
        default: break
        }
    }

    private func fenced(_ number: Int) {
        fencedCount += 1
        producers[number].phase = .fenced
    }

    private func tookRecord(_ code: ErrorCode, _ left: [TopicPartition], _ number: Int) {
        switch code {
        case .none:
            producers[number].written.insert(left[0])
            producers[number].sequences[left[0], default: 0] += 1
            write(Array(left.dropFirst()), number)
        case .producerFenced, .invalidProducerEpoch, .invalidProducerIDMapping: fenced(number)
        case .concurrentTransactions, .coordinatorLoadInProgress, .coordinatorNotAvailable, .notCoordinator:
            // Sent again when it acts next.
            producers[number].phase = .writing(left)
        default:
            producers[number].hasLost = true
            end(false, number)
        }
    }

    private func tookEnd(_ answer: EndTxnResponse, _ isCommit: Bool, _ number: Int) {
        let producer = producers[number]
        switch answer.errorCode {
        case .none:
            // In transaction version 1, the response to a retry may refer to a later transaction.
            if producer.version >= 2 || !producer.hasDoubt {
                told[producer.name] = (isCommit, producer.written)
            }
            if isCommit { committedCount += 1 }
            if producer.version >= 2 {
                producers[number].become(
                    CoordinatorProducer(id: answer.producerID, epoch: answer.producerEpoch))
            }
            producers[number].phase = producers[number].hasLost ? .beginning : .idle
        case .producerFenced, .invalidProducerIDMapping, .invalidTxnState: fenced(number)
        default: break
        }
    }
}
