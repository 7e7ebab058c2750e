public import RecordFormat

extension PartitionLog {
    /// The number of transactions without a marker.
    public var openTransactionCount: Int { producers.ongoingTransactionCount }

    /// Forgets what the batches before `offset`, which another cluster has written, say about the producer
    /// IDs below `limit`. A local producer with such an ID would otherwise be fenced, or have its batch taken
    /// for a retry.
    public func forgetProducers(below limit: Int64, before offset: Offset) {
        forgottenProducers = (limit, offset)
        producers.forget(below: limit, before: offset)
    }
}

extension ProducerEntry {
    /// The entry without the batches before `offset`; nil if nothing is left. The coordinator epoch goes too,
    /// because the offset of its marker is unknown.
    func keepingBatches(from offset: Offset) -> ProducerEntry? {
        var kept = ProducerEntry(
            producerID: producerID, producerEpoch: producerEpoch, lastTimestamp: lastTimestamp,
            currentTransactionFirstOffset: currentTransactionFirstOffset)
        for index in 0..<batchCount where batch(at: index).firstOffset >= offset {
            kept.retain(batch(at: index))
        }
        return kept.batchCount > 0 || currentTransactionFirstOffset != nil ? kept : nil
    }
}
