internal import RecordFormat

/// Stores the batches before a producer's last one in a producer snapshot, so that a restarted leader
/// recognizes the retries of all batches that were in flight.
///
/// Kafka's format has one batch in each entry. Each earlier batch therefore gets an entry of its own, which
/// Kafka and dmq 0.6.0 take for a producer that has expired long ago, and skip. It differs from the entry of a
/// producer in these fields:
///
///     producerID    2^62 + 4 * the producer's ID + the distance from its last batch - 1
///     timestamp     -1 - the batch's timestamp
///
/// docs/decisions/0117-snapshots-keep-all-batches-in-flight.md has the reasons.
enum EarlierBatches {
    private static let firstID: Int64 = 1 << 62
    private static let countPerProducer = ProducerEntry.retainedBatchCount - 1

    /// The entries to store after those of `producers`.
    static func entries(of producers: [ProducerEntry]) -> [ProducerEntry] {
        // A client can make up any producer ID, and a snapshot must not have one twice.
        let taken = Set(producers.lazy.map(\.producerID).filter { $0.rawValue >= firstID })
        var entries: [ProducerEntry] = []
        for producer in producers where producer.batchCount > 1 {
            for distance in 1..<producer.batchCount {
                guard let id = entryID(of: producer, distance), !taken.contains(id) else { break }
                let batch = producer.batch(at: producer.batchCount - 1 - distance)
                var entry = ProducerEntry(
                    producerID: id, producerEpoch: producer.producerEpoch,
                    lastTimestamp: Timestamp(-1 - max(batch.timestamp.rawValue, 0)))
                entry.retain(batch)
                entries.append(entry)
            }
        }
        return entries
    }

    /// The producers among the entries of a snapshot, each with its earlier batches.
    static func restore(from entries: [ProducerEntry]) -> [ProducerEntry] {
        let earlier = Dictionary(entries.lazy.filter(isEarlierBatch).map { ($0.producerID, $0) }) { $1 }
        if earlier.isEmpty { return entries }
        return entries.lazy.filter { !isEarlierBatch($0) }.map { restore($0, earlier) }
    }

    private static func restore(_ producer: ProducerEntry, _ earlier: [ProducerID: ProducerEntry])
        -> ProducerEntry
    {
        var producer = producer
        while (1...countPerProducer).contains(producer.batchCount),
            let entry = entryID(of: producer, producer.batchCount).flatMap({ earlier[$0] }),
            entry.producerEpoch == producer.producerEpoch, let batch = entry.lastBatch,
            batch.lastOffset < producer.batch(at: 0).firstOffset
        {
            producer.retainEarlier(
                AppendedBatch(
                    lastSequence: batch.lastSequence, lastOffset: batch.lastOffset,
                    offsetDelta: batch.offsetDelta, timestamp: Timestamp(-1 - entry.lastTimestamp.rawValue)))
        }
        return producer
    }

    /// A real producer with such an entry would have expired.
    private static func isEarlierBatch(_ entry: ProducerEntry) -> Bool {
        entry.producerID.rawValue >= firstID && entry.lastTimestamp.rawValue < 0
            && entry.currentTransactionFirstOffset == nil
    }

    /// Nil for a producer ID of 2^60 or more, which no controller hands out.
    private static func entryID(of producer: ProducerEntry, _ distance: Int) -> ProducerID? {
        let (id, count) = (producer.producerID.rawValue, Int64(countPerProducer))
        return id < firstID / count ? ProducerID(firstID + count * id + Int64(distance - 1)) : nil
    }
}
