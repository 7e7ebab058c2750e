internal import Base
internal import RecordFormat
internal import SystemIO

/// Gives a segment the indexes that a `SegmentRewrite` has made from its unchanged log file.
///
/// The renames need no order. Each new index is right by itself, and an old one that a crash leaves is found
/// and rebuilt again.
enum IndexSwap {
    /// - Parameter then: is called on the lane when the new names are durable, or with the failure.
    static func start(
        _ group: CleanedGroup, of plan: CleanerPlan, in log: PartitionLog, then: @escaping (String?) -> Void
    ) {
        guard !plan.cancellation.isCancelled, log.path == plan.path,
            let range = group.range(in: log.segments),
            log.segments[range.lowerBound].health.faults.isEmpty
        else { return then("\(CleaningError.cancelled)") }
        let (segment, base) = (log.segments[range.lowerBound], group.baseOffset)
        invariant(
            group.byteCount == segment.byteCount,
            "indexes of \(group.byteCount) bytes for the \(segment.byteCount) of \(segment.filePath)")
        // Readers use the open files while they are renamed.
        do { try group.openIndexes(for: segment) } catch { return then("\(error)") }
        (segment.health.digests, segment.knownLargestTimestamp) = (group.digests, group.largestTimestamp)
        segment.files.verifiedIndexes = 0
        segment.health.revision += 1
        let work = { @Sendable (place: LogPlace) in
            let names = try place.openDirectory()
            for kind in LogFileKind.indexes {
                try place.fileSystem.rename(
                    place.filePath(kind, base, suffix: .cleaned), to: place.filePath(kind, base))
            }
            try names.sync()
        }
        // `then` receives the error.
        try? log.fileWork.start("new indexes", work) { error in
            segment.files.release()
            if error == nil { (segment.health.defect, segment.health.hasDoubtfulAborts) = (nil, false) }
            then(error.map { "\($0)" })
        }
    }
}
