internal import Base
public import RecordFormat

/// The metadata of a producer's appended batch, with which a retry is detected and answered.
public struct AppendedBatch: Sendable, Hashable {
    /// The sequence number of the first record; -1 for a coordinator's batch, which has none.
    public let firstSequence: SequenceNumber
    public let lastSequence: SequenceNumber
    /// Base offset of the batch.
    public let firstOffset: Offset
    public let lastOffset: Offset
    /// Largest timestamp of the batch; with LogAppendTime the time of the append.
    public let timestamp: Timestamp

    /// `lastOffset - firstOffset`. Also equals `lastSequence - firstSequence`, unless the sequence wrapped.
    public var offsetDelta: Int32 { Int32(truncatingIfNeeded: lastOffset - firstOffset) }

    /// - Parameter offsetDelta: `lastOffset - firstOffset`, 0 or more.
    public init(lastSequence: SequenceNumber, lastOffset: Offset, offsetDelta: Int32, timestamp: Timestamp) {
        self.firstSequence = lastSequence.retreated(by: offsetDelta)
        self.lastSequence = lastSequence
        self.firstOffset = lastOffset - Int64(offsetDelta)
        self.lastOffset = lastOffset
        self.timestamp = timestamp
    }
}

extension SequenceNumber {
    /// The sequence number `count` records earlier, wrapping from 0 to 2^31 - 1. `.none` stays `.none`.
    func retreated(by count: Int32) -> SequenceNumber {
        guard self != .none else { return .none }
        let difference = Int64(rawValue) - Int64(count)
        return SequenceNumber(Int32(truncatingIfNeeded: difference < 0 ? difference + 1 << 31 : difference))
    }

    /// The next sequence number: 0 after 2^31 - 1, and 0 after `.none`.
    var next: SequenceNumber { SequenceNumber(rawValue == .max ? 0 : rawValue + 1) }

    /// Whether this sequence number equals or precedes `last`. Sequence numbers wrap, so half of the range
    /// counts as before `last`.
    func isAtOrBefore(_ last: SequenceNumber) -> Bool {
        last != .none && (last.rawValue &- rawValue) & Int32.max <= Int32.max / 2
    }
}

/// The state of one producer in a partition. Has a fixed size, so that an append allocates nothing.
public struct ProducerEntry: Sendable {
    /// The number of batches kept per producer. A producer may have five requests in flight (KIP-98), so a
    /// retry is always one of the last five.
    public static let retainedBatchCount = 5

    public let producerID: ProducerID
    public internal(set) var producerEpoch: ProducerEpoch
    /// Epoch of the coordinator that wrote the last marker; -1 before the first.
    public internal(set) var coordinatorEpoch: Int32
    /// When the producer's last batch or marker was appended, by the brokers' clocks.
    /// `producer.id.expiration.ms` counts from it.
    public internal(set) var lastTimestamp: Timestamp
    /// Offset of the first record of the open transaction; nil when none is open.
    public internal(set) var currentTransactionFirstOffset: Offset?
    /// The number of retained batches: 0 ... 5.
    public private(set) var batchCount: Int
    /// The index of the oldest batch in `ring`.
    private var oldest: Int
    private var ring: InlineArray<5, AppendedBatch>

    /// An entry without batches.
    public init(
        producerID: ProducerID, producerEpoch: ProducerEpoch = .none, coordinatorEpoch: Int32 = -1,
        lastTimestamp: Timestamp = .none, currentTransactionFirstOffset: Offset? = nil
    ) {
        self.producerID = producerID
        self.producerEpoch = producerEpoch
        self.coordinatorEpoch = coordinatorEpoch
        self.lastTimestamp = lastTimestamp
        self.currentTransactionFirstOffset = currentTransactionFirstOffset
        batchCount = 0
        oldest = 0
        ring = InlineArray(repeating: Self.unusedBatch)
    }

    private static var unusedBatch: AppendedBatch {
        AppendedBatch(lastSequence: .none, lastOffset: Offset(-1), offsetDelta: 0, timestamp: .none)
    }

    /// A retained batch, 0 being the oldest. Traps outside of 0 ..< batchCount.
    public func batch(at index: Int) -> AppendedBatch {
        invariant(index >= 0 && index < batchCount, "batch \(index) of \(batchCount)")
        return ring[(oldest + index) % Self.retainedBatchCount]
    }

    /// The newest batch; nil when none is retained.
    public var lastBatch: AppendedBatch? { batchCount == 0 ? nil : batch(at: batchCount - 1) }
    /// Sequence of the last record; -1 when no batch is retained.
    public var lastSequence: SequenceNumber {
        batchCount == 0 ? .none : ring[(oldest + batchCount - 1) % Self.retainedBatchCount].lastSequence
    }
    /// Offset of the last data record; -1 when no batch is retained.
    public var lastDataOffset: Offset { lastBatch?.lastOffset ?? Offset(-1) }
    /// The offset delta of the newest retained batch; 0 if there is none.
    public var lastOffsetDelta: Int32 { lastBatch?.offsetDelta ?? 0 }

    /// Finds the recent batch of which `header` is a retry: one with the same producer epoch and the same
    /// first and last sequence numbers. Ignores batches below `firstOffset`. Returns nil if there is none.
    func duplicate(of header: RecordBatchHeader, from firstOffset: Offset) -> AppendedBatch? {
        guard header.producerEpoch == producerEpoch else { return nil }
        let firstSequence = header.baseSequence
        let lastSequence = header.lastSequence
        // Use a span, so that the batches are compared without being copied.
        let ring = ring.span
        // Search the ring buffer from its oldest batch to its newest.
        var place = oldest
        for _ in 0..<batchCount {
            if ring[place].lastSequence == lastSequence, ring[place].firstSequence == firstSequence,
                ring[place].firstOffset >= firstOffset
            {
                return ring[place]
            }
            place = place + 1 == Self.retainedBatchCount ? 0 : place + 1
        }
        return nil
    }

    /// Sets the producer epoch. If it changes, the retained batches are cleared.
    mutating func adopt(_ epoch: ProducerEpoch) {
        guard epoch != producerEpoch else { return }
        producerEpoch = epoch
        batchCount = 0
        oldest = 0
    }

    /// Adds a batch to the ring, replacing the oldest if the ring is full.
    mutating func retain(_ batch: AppendedBatch) {
        if batchCount == Self.retainedBatchCount {
            ring[oldest] = batch
            oldest = (oldest + 1) % Self.retainedBatchCount
        } else {
            ring[(oldest + batchCount) % Self.retainedBatchCount] = batch
            batchCount += 1
        }
    }

    /// Adds a batch before the oldest. The ring must not be full.
    mutating func retainEarlier(_ batch: AppendedBatch) {
        invariant(batchCount < Self.retainedBatchCount, "producer \(producerID) has no room for a batch")
        oldest = (oldest + Self.retainedBatchCount - 1) % Self.retainedBatchCount
        ring[oldest] = batch
        batchCount += 1
    }

    /// Whether the producer has been idle for `expirationMilliseconds` and has no open transaction.
    func isExpired(now: Timestamp, after expirationMilliseconds: Int64) -> Bool {
        guard currentTransactionFirstOffset == nil else { return false }
        return now.rawValue.subtractingSaturated(lastTimestamp.rawValue) >= expirationMilliseconds
    }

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

extension ProducerEntry: Equatable {
    /// Compares all fields and the retained batches, regardless of their positions in the ring.
    public static func == (left: ProducerEntry, right: ProducerEntry) -> Bool {
        guard left.producerID == right.producerID, left.producerEpoch == right.producerEpoch,
            left.coordinatorEpoch == right.coordinatorEpoch, left.lastTimestamp == right.lastTimestamp,
            left.currentTransactionFirstOffset == right.currentTransactionFirstOffset,
            left.batchCount == right.batchCount
        else { return false }
        return (0..<left.batchCount).allSatisfy { left.batch(at: $0) == right.batch(at: $0) }
    }
}
