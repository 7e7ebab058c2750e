import KafkaProtocol
import LogStorage
import RecordFormat

@testable import Coordinators

/// What a producer sends to a partition: one record.
struct SimulatedBatch {
    /// Of the transaction.
    let name: String
    let transactionalID: String
    let producer: CoordinatorProducer
    let sequence: Int32
    /// Of the client: see `TransactionVersion`.
    let version: Int16
}

/// A partition on a broker of its own that producers write to: the real state of producers, beside it the
/// name and the end of each transaction.
struct SimulatedPartition {
    private var states = ProducerStates()
    /// By producer ID, the transaction that is open.
    private var open: [ProducerID: String] = [:]
    /// By transaction, whether its marker says that it is committed.
    private(set) var outcomes: [String: Bool] = [:]
    /// What must not happen, and did.
    private(set) var faults: [String] = []

    var isStable: Bool { states.ongoingTransactionCount == 0 }

    private static func header(
        _ producer: CoordinatorProducer, sequence: Int32, at offset: Offset, isControl: Bool = false
    ) -> RecordBatchHeader {
        var writer = ByteWriter(capacity: RecordBatchHeader.byteCount)
        writer.write(offset.rawValue)
        writer.write(Int32(RecordBatchHeader.byteCount - RecordBatchHeader.lengthPrefixByteCount))
        writer.write(Int32(0))
        writer.write(RecordBatchHeader.currentMagic)
        while writer.byteCount < RecordBatchHeader.byteCount { writer.write(UInt8(0)) }
        // The shape is right by construction.
        var header = try! RecordBatchHeader(parsing: writer.bytes.span.bytes)
        header.attributes = BatchAttributes(isTransactional: true, isControl: isControl)
        header.producerID = producer.id
        header.producerEpoch = producer.epoch
        header.baseSequence = SequenceNumber(sequence)
        header.recordCount = 1
        return header
    }

    /// - Returns: what the coordinator is to confirm; nil where the transaction is open.
    mutating func beginVerification(_ batch: SimulatedBatch) -> TransactionVerification? {
        states.beginVerification(
            producerID: batch.producer.id, producerEpoch: batch.producer.epoch,
            sequence: SequenceNumber(batch.sequence), supportsEpochBump: batch.version >= 2,
            now: Timestamp(0))
    }

    /// - Returns: the answer, and whether the record was written now.
    mutating func append(
        _ batch: SimulatedBatch, _ requirement: TransactionVerification.Requirement
    ) -> (code: ErrorCode, isNew: Bool) {
        let header = Self.header(batch.producer, sequence: batch.sequence, at: states.mapEndOffset)
        do throws(ProducerStateError) {
            if try states.check(header, origin: .client, verification: requirement) != nil {
                return (.none, false)
            }
        } catch {
            switch error {
            case .outOfOrderSequence: return (.outOfOrderSequenceNumber, false)
            case .fencedEpoch: return (.invalidProducerEpoch, false)
            default: return (.invalidTxnState, false)
            }
        }
        let isOpen = states.hasOngoingTransaction(
            producerID: batch.producer.id, producerEpoch: batch.producer.epoch)
        if isOpen, let other = open[batch.producer.id], other != batch.name {
            faults.append("\(batch.name) continues \(other)")
        }
        if let outcome = outcomes[batch.name] {
            faults.append("\(batch.name) goes on after its end, which is \(outcome)")
        }
        states.update(header, at: header.maxTimestamp)
        open[batch.producer.id] = batch.name
        return (.none, true)
    }

    /// - Returns: whether the coordinator need not try again.
    mutating func mark(_ order: MarkerOrder, coordinatorEpoch: Int32) -> Bool {
        let header = Self.header(order.producer, sequence: -1, at: states.mapEndOffset, isControl: true)
        let marker = TransactionMarker(order.isCommit ? .commit : .abort, coordinatorEpoch: coordinatorEpoch)
        do throws(ProducerStateError) {
            try states.checkMarker(header, marker: marker, transactionVersion: order.transactionVersion)
        } catch {
            if case .fencedEpoch = error { return true }
            return false
        }
        let ended = states.complete(
            header, isAbort: marker.isAbort, coordinatorEpoch: marker.coordinatorEpoch,
            at: header.maxTimestamp)
        guard let ended else { return true }
        states.transactionIndexed(ended)
        guard let name = open.removeValue(forKey: order.producer.id) else {
            faults.append("a transaction of nobody was open")
            return true
        }
        if let before = outcomes.updateValue(order.isCommit, forKey: name) {
            faults.append("\(name) has heard \(before) and \(order.isCommit)")
        }
        return true
    }

    /// The broker dies and comes back: it has what is in the log.
    mutating func restart() {
        states.load(states.entries, endOffset: states.mapEndOffset, now: Timestamp(0))
    }
}
