public import LogStorage
public import RecordFormat
public import SystemIO

// A leader whose records come from another cluster. To its followers it is an ordinary leader.
extension LeaderReplica {
    /// False once it has ended, stepped down or moved to another lane; its log must not be used then.
    public var isLeading: Bool { endReason == nil }

    /// Whether every replica that can be elected has exactly this log.
    public var isReplicated: Bool {
        hasEnoughInSync && log.highWatermark == log.logEndOffset
            && followers.allSatisfy { !$0.counts || $0.hasAll(upTo: log.logEndOffset, isSynced: isSynced) }
    }

    /// The header of the last batch, when all batches are written; nil if the log has none at its end.
    public func lastBatch(_ access: DiskAccess) throws(ReplicaError) -> RecordBatchHeader? {
        if let endReason { throw endReason }
        guard log.logEndOffset > log.logStartOffset,
            let slice = try read(
                from: log.logEndOffset - 1, maximumByteCount: 1, limit: .logEnd, access: access
            ).slice
        else { return nil }
        let buffer = IOBuffer(byteCount: RecordBatchHeader.byteCount)
        do {
            let count = try slice.file.read(into: buffer, 0..<buffer.byteCount, at: slice.position)
            return try RecordBatchHeader(parsing: buffer.bytes(0..<count))
        } catch {
            throw .log(partition, .corrupt(path: log.path, position: slice.position, reason: "\(error)"))
        }
    }

    /// Appends whole batches of the source with their offsets, queued on return. They get this leader's
    /// epoch, which the checksum does not cover.
    public func appendCopied(_ batches: BufferSlice, sourceEnd: Offset) throws(LogError) {
        var position = batches.range.lowerBound
        while let header = try? RecordBatchHeader(
            parsing: batches.buffer.bytes(position..<batches.range.upperBound))
        {
            var bytes = batches.buffer.mutableBytes(position..<position + header.byteCount)
            RecordBatch.assign(baseOffset: header.baseOffset, leaderEpoch: leaderEpoch, in: &bytes)
            position += header.byteCount
        }
        _ = try log.appendAsFollower(batches, leaderHighWatermark: sourceEnd, durably: isSynced)
        meter.bytesIn &+= batches.byteCount
    }

    /// Moves the log start to that of the source, as far as records are committed.
    public func followLogStart(_ sourceStart: Offset) throws(LogError) {
        let start = min(sourceStart, log.highWatermark)
        guard start > log.logStartOffset else { return }
        try log.advanceLogStart(to: start)
        logAdvanced(log)
    }

    /// Drops all records and goes on at `offset`; see `LogTruncation`. Followers then do the same.
    public func restart(at offset: Offset) throws(LogError) {
        try log.truncation.beginRestart(
            at: offset, because: offset >= log.logEndOffset ? .retention : .divergence)
        try beginAtLogEnd()
    }

    /// Removes the records from `offset` on, likewise. Followers notice that only if the present leader epoch
    /// has no records.
    public func cut(to offset: Offset) throws(LogError) {
        // With a later epoch in the log, the order comes from metadata that are out of date.
        guard offset < log.logEndOffset, log.latestLeaderEpoch ?? .none <= leaderEpoch else { return }
        if offset <= log.logStartOffset { return try restart(at: offset) }
        try log.truncation.begin(to: offset, because: .divergence)
        try beginAtLogEnd()
    }
}
