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
}

/// A search of a partition's objects for those that are not committed, and never can be.
///
/// No clock takes part. The controller commits a segment only in the epoch of its upload and at the end of
/// the log, and both only grow. The verdict therefore holds however old the manifest is.
public struct Sweep: Sendable {
    let manifest: RemoteManifest
    private let leaderEpoch: LeaderEpoch
    /// Objects from this offset on are not looked at.
    let endOffset: Offset

    /// - Parameters:
    ///   - manifest: as it was at some time in `leaderEpoch`.
    ///   - isFull: false looks only below the log start offset.
    public init(_ manifest: RemoteManifest, leaderEpoch: LeaderEpoch, isFull: Bool) {
        self.manifest = manifest
        self.leaderEpoch = leaderEpoch
        endOffset = isFull ? Offset(.max) : manifest.startOffset
    }

    func isGarbage(_ object: RemoteSegment) -> Bool {
        guard object.startOffset < manifest.endOffset else { return object.leaderEpoch < leaderEpoch }
        let index = manifest.index(containing: object.startOffset)
        return index == manifest.endIndex || manifest[index].nonce != object.nonce
    }
}
