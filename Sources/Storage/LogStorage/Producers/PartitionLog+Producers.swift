public import RecordFormat

extension PartitionLog {
    /// The number of transactions without a marker.
    public var openTransactionCount: Int { producers.ongoingTransactionCount }

    /// Forgets what the batches before `offset`, which another cluster has written, say about the producer
    /// IDs below `limit`. A local producer with such an ID would otherwise be fenced, or have its batch taken
    /// for a retry.
    public func forgetProducers(below limit: Int64, before offset: Offset) {
        producers.forget(below: limit, before: offset)
    }

    /// Takes over the state that a `ProducerReplay` has derived.
    func takeProducers(_ built: ProducerStateBuilder.Result) {
        restoreProducers(built.producers)
        integrity.leftovers.doubt(from: built.doubtfulOffset)
        snapshots.noteLoaded(built.snapshotOffset)
    }

    /// Goes back to an earlier producer state.
    func restoreProducers(_ state: ProducerStates) {
        producers.replace(with: state)
        producers.expirationMilliseconds = configuration.producerIDExpirationMilliseconds
        producers.onHighWatermarkUpdated(highWatermark)
    }

    /// Forgets producers that have been silent for longer than `producer.id.expiration.ms`.
    public func removeExpiredProducers() { producers.removeExpired(now: lane.expiryTime) }

    /// Starts verifying with the transaction coordinator that the producer may open a transaction in this log
    /// (KIP-890). Returns the token to append the batch with; nil if the transaction is already open.
    public func beginVerification(
        of producerID: ProducerID, epoch: ProducerEpoch, sequence: SequenceNumber, supportsEpochBump: Bool
    ) -> TransactionVerification? {
        producers.beginVerification(
            producerID: producerID, producerEpoch: epoch, sequence: sequence,
            supportsEpochBump: supportsEpochBump, now: lane.now)
    }

    /// The state of the log's producers, for DescribeProducers.
    public var producerEntries: [ProducerEntry] { producers.entries }
}
