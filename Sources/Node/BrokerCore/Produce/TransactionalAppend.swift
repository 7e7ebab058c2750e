package import Coordinators
package import KafkaProtocol
package import LogStorage
package import RecordFormat

/// How a request adds partitions to transactions, by its version (KIP-890).
package enum TransactionVersion: Hashable, Sendable {
    /// The client has added the partition before. It does not know TRANSACTION_ABORTABLE.
    case addedBefore
    /// The same, of a client that knows TRANSACTION_ABORTABLE.
    case addedBeforeAbortable
    /// Writing to the partition adds it, and each transaction has an epoch of its own.
    case adding

    init(produceVersion version: Int16) {
        self = version >= 12 ? .adding : version >= 11 ? .addedBeforeAbortable : .addedBefore
    }

    package init(offsetCommitVersion version: Int16) {
        self = version >= 5 ? .adding : version >= 4 ? .addedBeforeAbortable : .addedBefore
    }
}

/// Records of a transaction, before they are appended to a partition.
package struct TransactionalAppend {
    let partition: TopicPartition
    /// Empty where the request names none.
    let transactionalID: String
    let producer: CoordinatorProducer
    /// Of the first record; none for offsets.
    let sequence: SequenceNumber
    let transactionVersion: TransactionVersion

    package init(
        partition: TopicPartition, transactionalID: String, producer: CoordinatorProducer,
        sequence: SequenceNumber, transactionVersion: TransactionVersion
    ) {
        self.partition = partition
        self.transactionalID = transactionalID
        self.producer = producer
        self.sequence = sequence
        self.transactionVersion = transactionVersion
    }
}

/// The coordinator's answer about such records.
package enum TransactionConfirmation {
    /// They may be appended under this condition.
    case confirmed(TransactionVerification.Requirement)
    case refused(ErrorCode)
}
