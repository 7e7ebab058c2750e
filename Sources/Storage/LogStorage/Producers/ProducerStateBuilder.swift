internal import Base
internal import RecordFormat
internal import SystemIO

/// Derives producer state from the newest usable snapshot and the batches after it.
struct ProducerStateBuilder {
    let place: LogPlace
    let context: ScanContext
    let configuration: LogConfiguration
    let logger: Logger
    /// Whether the checksums of batches that may come from the disk are verified.
    var verifies = true

    struct Result {
        var producers: ProducerStates
        var snapshotOffset: Offset?
        /// The base offset of the first segment whose damage the replay had to leave out.
        var doubtfulOffset: Offset?
    }

    /// - Parameters:
    ///   - endOffset: the offset at which to build the state; later batches are ignored.
    ///   - mayHaveSnapshots: pass false if the directory has no snapshots, to skip listing it.
    ///   - rebuildFrom: aborts from this offset on are missing from the transaction indexes and are added.
    func build(
        segments: SegmentList, logStartOffset: Offset, endOffset: Offset, rebuildFrom: Offset? = nil,
        mayHaveSnapshots: Bool = true
    ) throws(LogError) -> Result {
        let newest = min(endOffset, rebuildFrom ?? endOffset)
        // Snapshots below the first segment are unusable, because the batches after them are deleted.
        let oldest = segments.first?.baseOffset ?? .zero
        var result = withoutSnapshot(logStartOffset)
        if mayHaveSnapshots {
            result = try newestSnapshot(oldest, atMost: newest, logStartOffset: logStartOffset)
        }
        let from = max(result.snapshotOffset ?? logStartOffset, segments.first?.baseOffset ?? .zero)
        guard from < endOffset, let first = segments.floorIndex(from) else { return result }
        do {
            for index in first..<segments.count where segments[index].baseOffset < endOffset {
                let lacksBatches = segments[index].health.faults.contains {
                    $0.offsets.overlaps(min(max(from, logStartOffset), endOffset)..<endOffset)
                }
                if lacksBatches, result.doubtfulOffset == nil {
                    result.doubtfulOffset = segments[index].baseOffset
                }
                // The file of a segment without any valid batch may be gone.
                if rebuildFrom == nil,
                    segments[index].health.faults.first?.positions == 0..<segments[index].byteCount
                {
                    continue
                }
                let next = index + 1 < segments.count ? segments[index + 1].baseOffset : endOffset
                try replay(
                    segments[index], from: from, to: min(endOffset, next), rebuildFrom: rebuildFrom,
                    into: &result.producers)
                segments[index].releaseAfterScan()
                if rebuildFrom != nil, index + 1 < segments.count, next <= endOffset,
                    result.doubtfulOffset == nil
                {
                    restoreSnapshot(of: result.producers, at: next)
                }
            }
        } catch {
            throw LogError(reading: error)
        }
        return result
    }

    /// Writes the snapshot of a roll again that a power loss has taken: it is all that remains of the
    /// producers when the earlier segments are deleted. Recovery goes on without it on a full disk.
    private func restoreSnapshot(of producers: ProducerStates, at offset: Offset) {
        guard producers.count > 0, !configuration.cleanupPolicy.contains(.compact),
            (try? place.readSnapshot(at: offset)) == nil
        else { return }
        try? SnapshotDraft(of: producers, at: offset, in: place, suffix: "").write(sync: false)
    }

    private func newestSnapshot(
        _ oldest: Offset, atMost limit: Offset, logStartOffset: Offset
    ) throws(LogError) -> Result {
        do {
            for offset in try place.snapshotOffsets().sorted(by: >) where offset >= oldest && offset <= limit
            {
                guard let entries = try place.loadSnapshot(at: offset) else { continue }
                var producers = empty
                producers.load(entries, endOffset: offset, now: context.expiryTime)
                return Result(producers: producers, snapshotOffset: offset)
            }
        } catch {
            throw LogError(reading: error)
        }
        return withoutSnapshot(logStartOffset)
    }

    private func withoutSnapshot(_ logStartOffset: Offset) -> Result {
        var producers = empty
        producers.removeAll(endOffset: logStartOffset)
        return Result(producers: producers, snapshotOffset: nil)
    }

    private var empty: ProducerStates {
        ProducerStates(
            expirationMilliseconds: configuration.producerIDExpirationMilliseconds,
            maximumCount: configuration.maximumProducerCount, logger: logger)
    }

    private func replay(
        _ segment: LogSegment, from: Offset, to endOffset: Offset, rebuildFrom: Offset?,
        into producers: inout ProducerStates
    ) throws {
        let floor =
            from > segment.baseOffset ? try segment.offsetIndex().floor(offset: from)?.position ?? 0 : 0
        let file = try segment.fileForReading()
        let isRebuilt = rebuildFrom != nil
        if isRebuilt, segment.isSealed {
            // Recovery adds the entries that are missing, and seals the index again.
            segment.files.openedTransactions = .openForAppend(
                at: .log(place, .transactionIndex, segment.baseOffset), baseOffset: segment.baseOffset,
                place.fileSystem)
        }
        let unchecked = segment.uncheckedBytes.bounds
        var scanner = try segment.scanner(
            from: floor, to: segment.byteCount,
            buffer: unchecked.upperBound > floor ? context.checksumBuffer : context.buffer)
        var order = OffsetOrder(from: segment.baseOffset, to: endOffset)
        while true {
            let position = scanner.position
            let isDoubted = verifies && unchecked.contains(position)
            guard let header = try scanner.next(verifying: isDoubted) else { break }
            // A damaged base offset would end the replay early, or hide its batch.
            if let fault = order.checkBatch(header, at: position), isDoubted {
                throw fault.error(path: segment.filePath)
            }
            guard header.baseOffset < endOffset else { break }
            // Compare the last offset, because `from` may lie inside a batch.
            guard header.lastOffset >= from else { continue }
            guard header.hasProducerID, header.attributes.isControl else {
                producers.update(header, at: context.appendTime(of: header))
                continue
            }
            let batch = IOBuffer(byteCount: header.byteCount)
            _ = try file.read(into: batch, 0..<header.byteCount, at: position)
            guard let marker = TransactionMarker(inBatch: batch.bytes, header: header) else {
                producers.update(header, at: context.appendTime(of: header))
                continue
            }
            // Add an abort to the transaction index only if the segment was rescanned and the index lacks it.
            let indexEnd = try isRebuilt ? segment.files.transactions.lastEntry()?.lastOffset : nil
            let isMissing =
                rebuildFrom.map { header.baseOffset >= $0 } ?? false
                && header.baseOffset > indexEnd ?? Offset(-1)
            let time = context.appendTime(of: header)
            try producers.takeMarker(marker, header, at: time) { aborted throws(IOError) in
                if isMissing { try segment.files.transactions.append(aborted) }
            }
        }
        guard isRebuilt, segment.isSealed else { return }
        segment.extendDigests()
        try segment.files.transactions.seal()
    }
}

extension ProducerStates {
    /// Applies a commit or abort marker to the producer state.
    /// - Parameter index: receives an aborted transaction, for the transaction index.
    mutating func takeMarker<Failure>(
        _ marker: TransactionMarker, _ header: RecordBatchHeader, at time: Timestamp,
        index: (AbortedTransaction) throws(Failure) -> Void
    ) throws(Failure) {
        guard
            let completed = complete(
                header, isAbort: marker.isAbort, coordinatorEpoch: marker.coordinatorEpoch, at: time)
        else { return }
        if completed.isAborted {
            try index(
                AbortedTransaction(
                    producerID: completed.producerID, firstOffset: completed.firstOffset,
                    lastOffset: completed.lastOffset,
                    lastStableOffset: lastStableOffset(afterCompleting: completed)))
        }
        transactionIndexed(completed)
    }
}
