internal import Base
internal import RecordFormat
internal import Synchronization

/// A token for one request to the coordinator to verify that a producer's transaction includes this partition
/// (KIP-890). The transaction's first batch is appended with it. Tokens are unique in the process, so a
/// response that arrives after an abort cannot open another transaction.
public struct TransactionVerification: Hashable, Sendable {
    private static let count = Atomic<UInt64>(0)

    private let value: UInt64

    fileprivate init() { value = Self.count.add(1, ordering: .relaxed).newValue }

    /// Whether a batch that opens a transaction has to be verified.
    public enum Requirement: Hashable, Sendable {
        /// Not required: `transaction.partition.verification.enable` is off, or the batch was verified
        /// otherwise.
        case none
        /// Verification is required, and this is the batch's token. The token is nil if the producer had an
        /// open transaction when the batch arrived; the batch is then rejected if that transaction has ended
        /// since.
        case verified(by: TransactionVerification?)
    }
}

/// The pending transaction verifications of one partition, at most one per producer.
struct TransactionVerifications: Sendable {
    struct Entry: Sendable {
        let verification: TransactionVerification
        let began: Timestamp
        /// Whether the client bumps its epoch for each transaction (transaction version 2). Its sequence must
        /// then begin at 0 if the partition has no state for it.
        let supportsEpochBump: Bool
        var producerEpoch: ProducerEpoch
        /// The lowest base sequence among the batches in `producerEpoch` that arrived during the
        /// verification.
        var lowestSequence: SequenceNumber
    }

    /// The limit on pending verifications per partition. Each belongs to a waiting produce request, so normal
    /// use stays far below it. At the limit the oldest half are dropped, and their requests are rejected.
    static let maximumCount = 10_000

    private var entries: [ProducerID: Entry] = [:]

    var isEmpty: Bool { entries.isEmpty }

    /// The producer's pending verification; nil if there is none.
    func entry(of producerID: ProducerID) -> Entry? { entries[producerID] }

    mutating func begin(
        producerID: ProducerID, producerEpoch: ProducerEpoch, sequence: SequenceNumber,
        supportsEpochBump: Bool,
        now: Timestamp
    ) -> TransactionVerification {
        if var entry = entries[producerID] {
            if producerEpoch > entry.producerEpoch {
                entry.producerEpoch = producerEpoch
                entry.lowestSequence = sequence
            } else if producerEpoch == entry.producerEpoch && sequence.isAtOrBefore(entry.lowestSequence) {
                entry.lowestSequence = sequence
            }
            entries[producerID] = entry
            return entry.verification
        }
        if entries.count >= Self.maximumCount { removeOldestHalf() }
        let entry = Entry(
            verification: TransactionVerification(), began: now, supportsEpochBump: supportsEpochBump,
            producerEpoch: producerEpoch, lowestSequence: sequence)
        entries[producerID] = entry
        return entry.verification
    }

    mutating func end(_ producerID: ProducerID) {
        if !entries.isEmpty { entries[producerID] = nil }
    }

    /// Cancels a producer's pending verification because a transaction marker was written. With transaction
    /// version 2, a marker's epoch is one higher than its transaction's. So a marker whose epoch is not above
    /// the one being verified belongs to an earlier transaction, and is ignored.
    mutating func end(_ producerID: ProducerID, byMarkerOf epoch: ProducerEpoch) {
        guard let entry = entries[producerID] else { return }
        if entry.supportsEpochBump && epoch <= entry.producerEpoch { return }
        entries[producerID] = nil
    }

    mutating func removeExpired(now: Timestamp, after milliseconds: Int64) {
        entries = entries.filter { now.rawValue.subtractingSaturated($0.value.began.rawValue) < milliseconds }
    }

    mutating func removeAll() { entries.removeAll() }

    private mutating func removeOldestHalf() {
        let byAge = entries.sorted { $0.value.began < $1.value.began }
        for (producerID, _) in byAge.prefix((byAge.count + 1) / 2) { entries[producerID] = nil }
    }
}
