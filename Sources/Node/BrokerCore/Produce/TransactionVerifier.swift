package import Coordinators
package import KafkaProtocol
internal import LogStorage
internal import RecordFormat
package import Replication
internal import Settings

/// Has coordinators confirm records that may open a transaction on a partition of this lane, so that no
/// transaction stays open that its coordinator does not know (KIP-890).
///
/// Records that the producer sends to the partition meanwhile wait for the same answer, in their order.
package final class TransactionVerifier {
    private struct Place: Hashable {
        let partition: TopicPartition
        let producer: CoordinatorProducer
        let transactionalID: String
        let transactionVersion: TransactionVersion
    }

    private struct Question: Hashable {
        let transactionalID: String
        let producer: CoordinatorProducer
        let transactionVersion: TransactionVersion
    }

    private struct Pending {
        let verification: TransactionVerification
        var waiting: [(TransactionConfirmation) -> Void]
    }

    /// Asks the coordinator about partitions: adds them to the transaction, or verifies that it has them.
    package typealias Inquiry = (TransactionPartitions, _ adds: Bool, @escaping ([ErrorCode]) -> Void) -> Void

    private let core: LaneCore
    /// The coordinators set it when they start.
    package var inquire: Inquiry
    /// Bounded by the produce requests in flight.
    private var pending: [Place: Pending] = [:]
    /// Partitions not asked about yet; questions of one turn of the lane are sent together.
    private var unasked: [Question: [TopicPartition]] = [:]

    init(_ core: LaneCore, inquire: @escaping Inquiry) {
        self.core = core
        self.inquire = inquire
    }

    /// Has records confirmed. Call `ask` after one or several calls.
    ///
    /// - Parameter done: called once, on this lane; at once where the transaction is open already.
    package func confirm(
        _ append: TransactionalAppend, at leader: LeaderReplica,
        done: @escaping (TransactionConfirmation) -> Void
    ) {
        // Also without verification: the coordinator's markers would have a lower epoch, and be refused.
        if append.producer.isFencingOnly { return done(.refused(.invalidProducerEpoch)) }
        if append.transactionVersion != .adding, !core.settings[BrokerSettings.transactionVerification] {
            return done(.confirmed(.none))
        }
        let place = Place(
            partition: append.partition, producer: append.producer,
            transactionalID: append.transactionalID, transactionVersion: append.transactionVersion)
        let verification = leader.log.beginVerification(
            of: append.producer.id, epoch: append.producer.epoch, sequence: append.sequence,
            supportsEpochBump: append.transactionVersion == .adding)
        if pending[place] != nil {
            pending[place]?.waiting.append(done)
            return
        }
        guard let verification, !append.transactionalID.isEmpty else {
            return done(.confirmed(.verified(by: nil)))
        }
        pending[place] = Pending(verification: verification, waiting: [done])
        let question = Question(
            transactionalID: append.transactionalID, producer: append.producer,
            transactionVersion: append.transactionVersion)
        unasked[question, default: []].append(append.partition)
    }

    /// Whether records for the partition wait for a coordinator.
    func isPending(_ partition: TopicPartition) -> Bool {
        pending.keys.contains { $0.partition == partition }
    }

    /// Sends the questions collected since the last call.
    package func ask() {
        if unasked.isEmpty { return }
        let questions = unasked
        unasked = [:]
        for (question, partitions) in questions { ask(question, partitions) }
    }

    private func ask(_ question: Question, _ partitions: [TopicPartition]) {
        let what = TransactionPartitions(
            transactionalID: question.transactionalID, producer: question.producer, partitions: partitions)
        inquire(what, question.transactionVersion == .adding) { [self] codes in
            for (partition, code) in zip(partitions, codes) {
                completeVerification(
                    Place(
                        partition: partition, producer: question.producer,
                        transactionalID: question.transactionalID,
                        transactionVersion: question.transactionVersion), code)
            }
        }
    }

    private func completeVerification(_ place: Place, _ code: ErrorCode) {
        guard let found = pending.removeValue(forKey: place) else { return }
        let confirmation: TransactionConfirmation =
            code == .none
            ? .confirmed(.verified(by: found.verification))
            : .refused(Self.told(code, place.transactionVersion))
        for done in found.waiting { done(confirmation) }
    }

    /// The code for the producer, translated to one that its version handles correctly.
    private static func told(_ code: ErrorCode, _ transactionVersion: TransactionVersion) -> ErrorCode {
        switch code {
        case .concurrentTransactions where transactionVersion == .adding: code
        case .concurrentTransactions, .coordinatorLoadInProgress, .coordinatorNotAvailable, .notCoordinator:
            .notEnoughReplicas
        case .producerFenced: .invalidProducerEpoch
        case .transactionAbortable where transactionVersion == .addedBefore: .invalidTxnState
        default: code
        }
    }
}
