internal import RecordFormat

/// How the transactions in the rest of a log have ended. It reads the markers, because the transaction
/// indexes may be incomplete after a crash. It keeps 16 bytes for each aborted transaction.
struct TransactionOutcomes: Sendable {
    enum Outcome { case visible, aborted, open }

    /// For each producer, from the first batch to the marker, in ascending order.
    private var aborted: [ProducerID: [Range<Offset>]] = [:]
    /// The first offset of a transaction without a marker, or else the end of the scan.
    private var stableEndOffset = Offset.zero
    /// The error that has ended the scan. It may hide markers.
    private var failure: DurableLogError?

    init(scanning start: FolderScanner) {
        var scanner = start
        var open: [ProducerID: Offset] = [:]
        let decompressor = Decompressor()
        do throws(DurableLogError) {
            while let batch = try scanner.next() {
                try batch.verify()
                let header = batch.header
                if header.attributes.isControl {
                    let type = try batch.controlType(decompressor)
                    if type == .abort || type == .commit,
                        let first = open.removeValue(forKey: header.producerID),
                        type == .abort
                    {
                        aborted[header.producerID, default: []].append(first..<header.baseOffset)
                    }
                } else if header.attributes.isTransactional, header.recordCount > 0,
                    open[header.producerID] == nil
                {
                    // Compaction keeps empty batches of transactions whose markers it has emptied too.
                    open[header.producerID] = header.baseOffset
                }
                stableEndOffset = header.nextOffset
            }
        } catch {
            failure = error
        }
        stableEndOffset = open.values.min() ?? stableEndOffset
    }

    /// - Parameter header: of a transactional batch from the start of the scan on.
    func outcome(of header: RecordBatchHeader) throws(DurableLogError) -> Outcome {
        guard header.baseOffset < stableEndOffset else {
            if let failure { throw failure }
            return .open
        }
        var ranges = aborted[header.producerID, default: []][...]
        while !ranges.isEmpty {
            let middle = ranges.startIndex + ranges.count / 2
            if ranges[middle].contains(header.baseOffset) { return .aborted }
            ranges =
                header.baseOffset < ranges[middle].lowerBound ? ranges[..<middle] : ranges[(middle + 1)...]
        }
        return .visible
    }
}
