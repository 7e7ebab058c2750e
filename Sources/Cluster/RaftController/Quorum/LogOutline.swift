internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// What a start needs from the batches of the metadata log, gathered in one pass.
struct LogOutline {
    private(set) var voterSets: [(offset: Offset, voters: [KRaftVoter])] = []
    private(set) var lastChange: LeaderChange?
    private(set) var lastMetadataBatch: RecordBatchHeader?
    /// The batches with a LeaderChange record.
    private var elections: [RecordBatchHeader] = []

    /// Reads the whole log. Load it first, because that may truncate it.
    static func read(_ source: MetadataLog) throws(MetadataLogError) -> LogOutline {
        try MetadataLog.mapping(source.log.path) {
            let (log, decompressor) = (source.log, Decompressor())
            var outline = LogOutline()
            try source.forEachBatch(from: log.logStartOffset, below: log.logEndOffset) { buffer, header in
                guard header.attributes.isControl else {
                    outline.lastMetadataBatch = header
                    return
                }
                let batch = buffer.bytes(0..<header.byteCount)
                try MetadataBatch.forEach(in: batch, header: header, decompressor: decompressor) {
                    (entry, _) throws(MetadataBatchError) in
                    if case .control(let record) = entry { outline.add(record, in: header) }
                }
            }
            return outline
        }
    }

    private mutating func add(_ record: ControlRecord, in batch: RecordBatchHeader) {
        if case .kraftVoters(let voters) = record { voterSets.append((batch.baseOffset, voters)) }
        if case .leaderChange(let change) = record {
            lastChange = change
            elections.append(batch)
        }
    }

    /// Adds the elections whose batches have a record from `start` up to `end`.
    func extend(_ known: ElectionHistory, from start: Offset, to end: Offset) -> ElectionHistory {
        var history = known
        for batch in elections where max(batch.baseOffset, start) < min(batch.nextOffset, end) {
            history.addElection(batch)
        }
        history.advance(to: end)
        return history
    }
}
