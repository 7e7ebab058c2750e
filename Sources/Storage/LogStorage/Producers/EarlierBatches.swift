internal import RecordFormat

/// Stores the batches before a producer's last one in a producer snapshot, so that a restarted leader
/// recognizes the retries of all batches that were in flight.
///
/// Kafka's format has one batch in each entry. Each earlier batch therefore gets an entry of its own, which
/// Kafka and dmq 0.6.0 take for a producer that has expired long ago, and skip. It differs from the entry of
/// a producer in these fields:
///
///     producerID    7 * 2^60 + 4 * the producer's key + the distance from its last batch - 1
///     timestamp     -2^32 - the batch's timestamp
///
/// The key is the producer's ID, with bit 62 moved to bit 56: `dmq restore` makes up IDs from 2^62 on. A
/// producer whose ID has any of the bits 56 to 61 has no key, and no earlier batches in a snapshot.
///
/// docs/decisions/0005-accepting-batches.md has the reasons.
enum EarlierBatches {
    private static let firstID: Int64 = 7 << 60
    /// Further before 1970 than any `producer.id.expiration.ms`, for a broker that does not know the time
    /// yet.
    private static let timeOrigin: Int64 = -(1 << 32)
    /// Keeps Kafka's subtraction of the timestamp from overflowing.
    private static let maximumTimestamp: Int64 = 1 << 62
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
                let timestamp = min(max(batch.timestamp.rawValue, 0), maximumTimestamp)
                var entry = ProducerEntry(
                    producerID: id, producerEpoch: producer.producerEpoch,
                    lastTimestamp: Timestamp(timeOrigin - timestamp))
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
                    offsetDelta: batch.offsetDelta,
                    timestamp: Timestamp(timeOrigin - entry.lastTimestamp.rawValue)))
        }
        return producer
    }

    /// A real producer with such an entry would have expired.
    private static func isEarlierBatch(_ entry: ProducerEntry) -> Bool {
        entry.producerID.rawValue >= firstID
            && (timeOrigin - maximumTimestamp...timeOrigin).contains(entry.lastTimestamp.rawValue)
            && entry.currentTransactionFirstOffset == nil
    }

    private static func entryID(of producer: ProducerEntry, _ distance: Int) -> ProducerID? {
        let id = producer.producerID.rawValue
        let low = id & ~(1 << 62)
        guard low < 1 << 56 else { return nil }
        let key = id == low ? low : low + 1 << 56
        return ProducerID(firstID + Int64(countPerProducer) * key + Int64(distance - 1))
    }
}
