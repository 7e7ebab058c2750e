internal import Base
internal import RecordFormat
internal import SystemIO

// Producer state and transaction indexes that were derived while batches were missing are guesses: a lost
// abort marker shows aborted records, and a lost commit marker hides committed ones.
//
// | state | entered when | left when |
// | --- | --- | --- |
// | `doubtfulOffset` of the log | a replay skips damage | the log is whole, and is replayed again |
// | `hasDoubtfulAborts` of a segment | that second replay ends | its index is confirmed or rebuilt |
//
// The inventory stores both states as one offset, so a restart goes back to the first state.
extension PartitionLog {
    /// Whether the producer state was derived without some batches.
    public var hasDoubtfulProducers: Bool { integrity.leftovers.doubtfulOffset != nil }

    /// All work that a repair still owes, as the inventory stores it.
    var owedRepairs: RepairLeftovers {
        var leftovers = integrity.leftovers
        leftovers.doubt(from: segments.all.first(where: \.health.hasDoubtfulAborts)?.baseOffset)
        return leftovers
    }

    /// Throws while the producer state lacks batches that a repair may still fetch. If no copy has them,
    /// producers go on: a retry can then only repeat a batch that is lost.
    @inline(__always)
    func checkProducersAreKnown() throws(LogError) {
        guard hasDoubtfulProducers, place.onSuspicion != nil, !integrity.hasNoCopy else { return }
        throw .awaitsRepair(reason: "the producer state of \(path) is incomplete")
    }

    /// The error for a reader that needs transaction indexes that are in doubt.
    var unknownOutcomes: LogError {
        let reason = "the outcomes of transactions are unknown"
        return integrity.hasNoCopy
            ? .corrupt(path: path, position: 0, reason: reason)
            : .awaitsRepair(reason: "\(reason) in \(path)")
    }

    /// Whether a transaction has records between the two offsets. Other records need no transaction index.
    func hasTransactions(from offset: Offset, upTo end: Offset, _ access: DiskAccess) throws(LogError) -> Bool
    {
        for segment in segments.all[(segments.floorIndex(offset) ?? 0)...] where segment.baseOffset < end {
            try segment.beginRead(access)
            let limit = writtenEnd(of: segment)
            guard let first = try locate(offset, in: segment, endPosition: limit, access) else { continue }
            var scanner = try segment.scanner(
                from: first.position, to: limit, buffer: lane.scanBuffer, access)
            while let header = try scanner.next(), header.baseOffset < end {
                if header.attributes.isTransactional, !header.attributes.isControl { return true }
                if header.nextOffset >= end { break }
            }
        }
        return false
    }
}

extension LogSegment {
    /// Whether the transaction index may be wrong although it passes `verify`. Without a digest, nothing
    /// shows whether a lost segment had such an index.
    @inline(__always)
    func mayLackAborts(entryCount: Int) -> Bool {
        health.hasDoubtfulAborts
            || byteCount == 0 && entryCount == 0 && health.digests == nil && !health.faults.isEmpty
    }
}
