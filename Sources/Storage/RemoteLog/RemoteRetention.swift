public import LogStorage
public import RecordFormat

extension RemoteManifest {
    /// The log start offset after retention over both tiers.
    ///
    /// It counts committed segments and the local tail, which do not overlap. A local segment that is partly
    /// uploaded counts as empty: with an estimate of its size, too much could be deleted.
    public func retainedStart(with tail: LogTail, _ limits: RetentionLimits, now: Timestamp) -> Offset {
        func size(_ segment: LogTail.Segment) -> Int64 { segment.isPartial ? 0 : segment.byteCount }
        var later = tail.closed.reduce(byteCount + size(tail.active)) { $0 + size($1) }
        func deletes(_ newest: Int64, _ byteCount: Int64) -> Bool {
            later -= byteCount
            return limits.deletes(newestMilliseconds: newest, laterByteCount: later, now: now)
        }
        if let kept = first(where: { !deletes($0.newestMilliseconds, $0.byteCount) }) {
            return Swift.max(startOffset, kept.startOffset)
        }
        let kept = tail.closed.first {
            $0.offsets.upperBound > tail.highWatermark || !deletes($0.newestMilliseconds, size($0))
        }
        return Swift.max(endOffset, (kept ?? tail.active).offsets.lowerBound)
    }

    /// The end of the segments whose local copies exceed local retention.
    /// - Parameter start: the start of the local log.
    public func evictableEnd(
        from start: Offset, tailByteCount: Int64, _ limits: RetentionLimits, now: Timestamp
    ) -> Offset {
        let local = self[index(containing: start)...]
        var later = limits.byteCount < 0 ? 0 : local.reduce(tailByteCount) { $0 + $1.byteCount }
        let kept = local.first { segment in
            later -= segment.byteCount
            // With a timestamp in the future, only the local log knows the segment's age.
            let newest = segment.newestMilliseconds > now.rawValue ? 0 : segment.newestMilliseconds
            return !limits.deletes(
                newestMilliseconds: newest, laterByteCount: later, now: now)
        }
        return kept?.startOffset ?? endOffset
    }
}

/// A search of a partition's objects for those that are not committed, and never can be.
///
/// No clock takes part. The controller commits a segment only at the end of the log, which only grows. An
/// object with offsets beyond that end always stays: if the metadata are older than the bucket, it is the
/// only copy of its records.
public struct Sweep: Sendable {
    let manifest: RemoteManifest
    /// Objects from this offset on are not looked at.
    let endOffset: Offset

    /// Whether the bucket may lack the manifest. A full one takes it only after the deletions.
    public var isUnpublished = false

    /// - Parameter isFull: false looks only below the log start offset.
    public init(_ manifest: RemoteManifest, isFull: Bool) {
        self.manifest = manifest
        endOffset = isFull ? manifest.endOffset : manifest.startOffset
    }

    func isGarbage(_ object: RemoteSegment) -> Bool {
        object.endOffset <= manifest.endOffset && !manifest.lists(object)
    }
}
