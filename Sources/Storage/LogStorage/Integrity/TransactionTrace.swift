internal import RecordFormat
internal import SystemIO

/// Derives the transaction index of a segment from its batches. It first only notes where transactions begin
/// and end, because most segments have no abort and so need no `TransactionHistory`.
struct TransactionTrace {
    /// A transaction without a marker.
    struct Open: Sendable {
        let firstOffset: Offset
        let producerEpoch: ProducerEpoch
    }

    typealias OpenTransactions = [ProducerID: Open]

    private enum Event {
        case begin(ProducerID, Open)
        case end(ProducerID, Offset, isAbort: Bool)
    }

    private let logStartOffset: Offset
    private var events: [Event] = []
    private var begun: Set<ProducerID> = []
    private(set) var hasAborts = false

    init(logStartOffset: Offset) { self.logStartOffset = logStartOffset }

    /// - Parameter batch: returns the batch's bytes, which only markers need.
    mutating func note(_ header: RecordBatchHeader, _ batch: () throws(IOError) -> BufferSlice)
        throws(IOError)
    {
        guard header.attributes.isTransactional, header.hasProducerID else { return }
        let id = header.producerID
        if header.attributes.isControl {
            let bytes = try batch()
            let isAbort = TransactionMarker(inBatch: bytes.bytes, header: header)?.isAbort == true
            hasAborts = hasAborts || isAbort
            begun.remove(id)
            events.append(.end(id, header.baseOffset, isAbort: isAbort))
        } else if header.recordCount > 0, header.lastOffset >= logStartOffset, begun.insert(id).inserted {
            events.append(
                .begin(id, Open(firstOffset: header.baseOffset, producerEpoch: header.producerEpoch)))
        }
    }

    /// - Parameter open: the transactions that are open before the first batch; on return, after the last.
    /// - Returns: the entries of the transaction index.
    @discardableResult
    func replay(_ open: inout OpenTransactions) -> [AbortedTransaction] {
        var aborted: [AbortedTransaction] = []
        for event in events {
            switch event {
            case .begin(let id, let transaction): if open[id] == nil { open[id] = transaction }
            case .end(let id, let offset, let isAbort):
                guard let ended = open.removeValue(forKey: id), isAbort else { continue }
                aborted.append(
                    AbortedTransaction(
                        producerID: id, firstOffset: ended.firstOffset, lastOffset: offset,
                        lastStableOffset: open.values.lazy.map(\.firstOffset).min() ?? offset + 1))
            }
        }
        return aborted
    }

    /// Whether a stored index hides exactly the records that the `derived` one hides. Its transactions may
    /// begin earlier, with records that are deleted or compacted by now.
    /// - Parameter isExact: allows no earlier beginning. Without a commit marker, recovery takes the
    ///   committed records for a part of their producer's next transaction.
    func agrees(_ stored: [AbortedTransaction], with derived: [AbortedTransaction], exactly isExact: Bool)
        -> Bool
    {
        var (stored, derived) = (stored[...], derived[...])
        var lastMarkers: [ProducerID: Offset] = [:]
        stored = stored.drop { $0.lastOffset < logStartOffset }
        derived = derived.drop { $0.lastOffset < logStartOffset }
        for case .end(let id, let offset, let isAbort) in events {
            let previous = lastMarkers.updateValue(offset, forKey: id) ?? Offset(-1)
            let needed = derived.first?.lastOffset == offset ? derived.popFirst() : nil
            guard let entry = stored.first, entry.lastOffset == offset else {
                if needed != nil { return false }
                continue
            }
            stored.removeFirst()
            guard isAbort, entry.producerID == id, entry.firstOffset > previous,
                !isExact || entry.firstOffset == needed?.firstOffset,
                entry.firstOffset <= max(needed?.firstOffset ?? offset, logStartOffset),
                entry.lastStableOffset <= max(needed?.lastStableOffset ?? offset + 1, logStartOffset)
            else { return false }
        }
        return stored.isEmpty
    }
}

/// Finds the transactions that are open where a segment begins: from the nearest producer snapshot, and the
/// batches since. Made on the log's lane, used on any thread.
struct TransactionHistory: Sendable {
    /// The open transactions at a base offset, which spare the check of the next segment a search.
    struct Known: Sendable {
        let offset: Offset
        let cutCount: Int
        let open: TransactionTrace.OpenTransactions
    }

    let logStartOffset: Offset
    /// The base offsets of the segment and all earlier ones.
    private let bases: [Offset]
    /// The segments among them that may end before the next one.
    private let endingEarly: Set<Offset>
    /// Later snapshots may not match the batches.
    private let snapshotLimit: Offset
    let known: Known?

    init(of log: PartitionLog, beforeSegment index: Int) {
        let leftovers = log.integrity.leftovers
        logStartOffset = min(log.logStartOffset, log.checkpointed.logStartOffset)
        bases = log.segments.all[...index].map(\.baseOffset)
        endingEarly = Set(log.segments.all[..<index].lazy.filter(\.health.mayEndEarly).map(\.baseOffset))
        snapshotLimit = leftovers.isPartlyCopied ? Offset(-1) : leftovers.doubtfulOffset ?? Offset(.max)
        known = log.integrity.knownTransactions.flatMap {
            $0.cutCount == log.truncationState.count ? $0 : nil
        }
    }

    /// - Returns: nil if a segment that is needed is damaged or gone.
    func load(_ place: LogPlace, _ reader: (any File) -> PacedReader) throws(IOError)
        -> TransactionTrace.OpenTransactions?
    {
        var first = bases.count - 1
        var found = try usable(at: bases[first], place)
        while found == nil, first > 0 {
            first -= 1
            found = try usable(at: bases[first], place)
        }
        var open = found ?? [:]
        for (base, end) in zip(bases[first...], bases[(first + 1)...]) {
            guard try place.fileSystem.attributes(of: place.filePath(.log, base)) != nil else { return nil }
            let file = try place.fileSystem.open(place.filePath(.log, base), .read)
            var survey = try SegmentSurvey(reader(file), offsets: base..<end, byteCount: try file.byteCount())
            var trace = TransactionTrace(logStartOffset: logStartOffset)
            while let (header, position) = try survey.next() {
                try trace.note(header) { () throws(IOError) in try survey.bytes(of: header, at: position) }
            }
            try survey.finish { _ in endingEarly.contains(base) }
            if survey.faults.contains(where: { $0.offsets.upperBound > logStartOffset }) { return nil }
            trace.replay(&open)
        }
        return open
    }

    /// A transaction that began before the log start may have no record left. Recovery then forgets it, and
    /// does not index its abort, so only the batches tell whether it counts.
    private func usable(at offset: Offset, _ place: LogPlace) throws(IOError)
        -> TransactionTrace.OpenTransactions?
    {
        guard let open = try stored(at: offset, place) else { return nil }
        return open.values.allSatisfy { $0.firstOffset >= logStartOffset } ? open : nil
    }

    private func stored(at offset: Offset, _ place: LogPlace) throws(IOError)
        -> TransactionTrace.OpenTransactions?
    {
        if let known, known.offset == offset { return known.open }
        guard offset <= snapshotLimit, let entries = try place.readSnapshot(at: offset) else { return nil }
        var open: TransactionTrace.OpenTransactions = [:]
        for entry in entries {
            guard let first = entry.currentTransactionFirstOffset else { continue }
            open[entry.producerID] = .init(firstOffset: first, producerEpoch: entry.producerEpoch)
        }
        return open
    }
}
