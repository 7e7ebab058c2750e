internal import Base
public import KafkaProtocol
public import RecordFormat

/// Decides what the leader of a mirrored partition fetches, and what it does with the responses.
///
/// Whenever the source may have changed unseen, the last copied batch is fetched again and compared.
///
/// | phase | fetches | left when |
/// | --- | --- | --- |
/// | comparing | the last copied batch | it comes, or the source's high watermark is below it |
/// | probing | at the end, only to learn whether the source is that long | the high watermark gets there |
/// | copying | at the end | an error comes |
/// | skipping | at the source's log start, beyond the end | the log restarts there |
public struct PartitionCopy: Sendable {
    enum Phase: Equatable {
        case comparing, probing, copying
        case skipping(to: Offset)
    }

    /// What the leader has to do.
    public enum Step: Equatable, Sendable {
        case none
        /// Appends these bytes of the records, and calls `noteAppended`.
        case append(Range<Int>, last: RecordBatchHeader, recordCount: Int)
        /// Drops its log, which goes on at this offset, and begins a new copy.
        case restart(at: Offset)
        /// Asks for the source's log start, and calls `takeLogStart`.
        case findLogStart
        /// Looks for the source's leader again after a pause.
        case retry(String)
        case stop(String)
    }

    private(set) var phase: Phase
    /// The log end offset.
    public private(set) var end: Offset
    public private(set) var last: RecordBatchHeader?
    /// Since when the source has been shorter than the copy.
    private var shorterSince: Duration?
    /// From this offset on, records that are missing stop the copy, because tombstones and transaction
    /// markers may be among them. Nil while the source cannot have purged any that the copy needs.
    public var gapLimit: Offset?

    static let purgeReason =
        "the copy is more than delete.retention.ms behind a compacted source and may miss deletions; "
        + "delete the topic here to copy it anew, or accept that with dmq mirror resume"

    /// - Parameter last: the batch that ends at `end`, if the log has it.
    public init(end: Offset, last: RecordBatchHeader?) {
        self.end = end
        self.last = last
        phase = last == nil ? .copying : .comparing
    }

    public var fetchOffset: Offset {
        switch phase {
        case .comparing: end - 1
        case .probing, .copying: end
        case .skipping(let start): start
        }
    }

    /// Whether the source is known to continue the copy.
    public var isConfirmed: Bool { phase == .copying }

    /// The source has another leader, or a response was lost.
    public mutating func doubt() { phase = last == nil ? .copying : .comparing }

    /// The batches of `Step.append` are in the log.
    public mutating func noteAppended(last: RecordBatchHeader) {
        self.last = last
        end = last.nextOffset
    }

    /// Takes the source's response to a fetch at `fetchOffset`.
    public mutating func takeResponse(_ code: ErrorCode, highWatermark: Offset, records: RawSpan) -> Step {
        if code == .offsetOutOfRange { return .findLogStart }
        if code != .none { return .retry("the source answers \(code.name)") }
        if phase == .probing {
            if highWatermark >= end { phase = .comparing }
            return .none
        }
        if highWatermark >= end { shorterSince = nil }
        do throws(RecordBatchError) {
            if let first = try Self.wholeBatch(in: records, at: 0) {
                return try takeBatches(records, first, highWatermark)
            }
        } catch {
            guard case .unsupportedMagic = error else {
                return .retry("the source sends a damaged batch: \(error)")
            }
            return .stop("offset \(fetchOffset) has a message format from before Kafka 0.11")
        }
        if case .skipping(let start) = phase, highWatermark <= start {
            return highWatermark == start
                ? .restart(at: start) : .retry("the source ends before its log start")
        }
        // A new leader may not know yet how much is committed.
        if phase == .comparing, highWatermark < end { phase = .probing }
        return .none
    }

    private mutating func takeBatches(_ records: RawSpan, _ first: RecordBatchHeader, _ highWatermark: Offset)
        throws(RecordBatchError)
        -> Step
    {
        if case .skipping(let start) = phase {
            if first.baseOffset < end, last != nil {
                return .stop("the source has diverged: it has other records at offset \(end - 1)")
            }
            if first.baseOffset != end { return .restart(at: min(first.baseOffset, start)) }
            phase = .copying
        }
        var (start, position, recordCount) = (0, 0, 0)
        var newest: RecordBatchHeader?
        while let header = try Self.wholeBatch(in: records, at: position) {
            position += header.byteCount
            if header.baseOffset >= end {
                // The checksum does not cover the base offset.
                if header.baseOffset > newest?.nextOffset ?? end, header.nextOffset > highWatermark {
                    return .retry("the source sends a batch beyond its end, at offset \(header.baseOffset)")
                }
                // If the last batch has not come, compaction has removed it.
                phase = .copying
                if let gapLimit, let gapEnd = header.gapEnd(after: newest?.nextOffset ?? end),
                    gapEnd > gapLimit
                {
                    return .stop(Self.purgeReason)
                }
                newest = header
                recordCount += Int(header.recordCount)
                continue
            }
            if newest != nil { return .retry("the source sends batches out of order") }
            start = position
            if header.nextOffset < end { continue }
            guard let last else {
                if header.nextOffset == end { continue }
                return .restart(at: header.baseOffset)
            }
            guard last.isSameBatch(as: header) else {
                return .stop("the source has diverged: it has other records at offset \(last.lastOffset)")
            }
            phase = .copying
        }
        guard let newest else { return .none }
        return .append(start..<position, last: newest, recordCount: recordCount)
    }

    /// The first batch with a wrong checksum among those that the copy lacks.
    public func firstDamage(in records: RawSpan) -> (position: Int, reason: String)? {
        var position = 0
        while let header = try? Self.wholeBatch(in: records, at: position) {
            let batch = records.extracting(position..<position + header.byteCount)
            if header.nextOffset > end, RecordBatch.checksum(of: batch) != header.crc {
                return (
                    position, "the source has a damaged batch at offset \(header.baseOffset); repair it there"
                )
            }
            position += header.byteCount
        }
        return nil
    }

    /// The header of the batch at a position; nil at the end, where a response may have a part of a batch.
    public static func wholeBatch(in records: RawSpan, at position: Int) throws(RecordBatchError)
        -> RecordBatchHeader?
    {
        let header: RecordBatchHeader
        do throws(RecordBatchError) {
            header = try RecordBatchHeader(parsing: records.extracting(position..<records.byteCount))
        } catch {
            if case .truncated = error { return nil }
            throw error
        }
        guard header.baseOffset >= .zero, header.nextOffset > header.baseOffset else {
            throw .invalidBaseOffset(header.baseOffset.rawValue)
        }
        return header.byteCount <= records.byteCount - position ? header : nil
    }

    /// Takes the source's log start, after `fetchOffset` was out of range.
    /// - Parameter patience: how long the source may be shorter. A leader that was replaced without knowing
    ///   it is.
    public mutating func takeLogStart(_ start: Offset, now: Duration, patience: Duration) -> Step {
        if start > fetchOffset {
            phase = start > end ? .skipping(to: start) : .copying
            return .none
        }
        let since = shorterSince ?? now
        shorterSince = since
        let reason = "the source has diverged: it ends before offset \(end), which is copied already"
        return now - since >= patience ? .stop(reason) : .retry(reason)
    }
}

extension RecordBatchHeader {
    /// Whether both are the same batch, of which compaction may have removed different records.
    public func isSameBatch(as other: RecordBatchHeader) -> Bool {
        guard baseOffset == other.baseOffset, lastOffsetDelta == other.lastOffsetDelta else { return false }
        if crc == other.crc { return true }
        return (isRewritten || other.isRewritten) && producerID == other.producerID
            && producerEpoch == other.producerEpoch && baseSequence == other.baseSequence
    }
}
