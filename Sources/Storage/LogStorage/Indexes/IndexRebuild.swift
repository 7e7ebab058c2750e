internal import Base
internal import RecordFormat
internal import SystemIO

/// Makes the sparse indexes of a sealed segment again from its batches, as file work. The segment's indexes
/// cannot be opened meanwhile.
final class IndexRebuild {
    /// Runs on the first thread that needs its result.
    let job: OnceJob
    private weak var segment: LogSegment?
    private let copy: LogSegment
    private var then: ((_ hasSucceeded: Bool) -> Void)?

    private init(_ segment: LogSegment, defect: String?) {
        let copy = segment.copy(in: segment.place.copy())
        (self.segment, self.copy) = (segment, copy)
        job = OnceJob { () throws(LogError) in try Self.perform(on: copy, defect: defect) }
    }

    /// Starts a rebuild. The log must have no other file work, because a reader may run the job early.
    /// - Parameter defect: is recorded as repaired.
    static func start(
        _ segment: LogSegment, of log: PartitionLog, defect: String?,
        then: @escaping (_ hasSucceeded: Bool) -> Void = { _ in }
    ) -> IndexRebuild {
        invariant(
            segment.isSealed && segment.cache.rebuild == nil && !log.fileWork.hasJobs,
            "the files of \(segment.filePath) may change during the rebuild of its indexes")
        let rebuild = IndexRebuild(segment, defect: defect)
        (segment.cache.rebuild, segment.files.indexes, rebuild.then) = (rebuild, nil, then)
        // A failure is no failed write: the next reader meets it again.
        try? log.fileWork.start("new indexes", { [job = rebuild.job] _ in job.perform() }) { _ in
            rebuild.finish()
        }
        return rebuild
    }

    /// Has the segment use the new indexes, on the lane. The job must have ended, or else never runs.
    func finish() {
        guard let then = then.take() else { return }
        segment?.cache.rebuild = nil
        guard job.cancel(), job.finish() == nil, let segment else { return then(false) }
        segment.health.digests?.offsets = copy.health.digests?.offsets ?? IndexDigest()
        segment.health.digests?.times = copy.health.digests?.times ?? IndexDigest()
        segment.health.revision += 1
        segment.knownLargestTimestamp = copy.knownLargestTimestamp
        segment.files.indexes = copy.files.indexes?.copy(in: segment.place)
        then(true)
    }

    /// Rebuilds the indexes on this thread, with the default `index.interval.bytes`.
    static func perform(on segment: LogSegment, defect: String?) throws(LogError) {
        let (end, knownBefore) = (segment.byteCount, segment.knownLargestTimestamp)
        do {
            let names = try segment.place.openDirectory()
            try segment.files.createIndexes(LogConfiguration(), isProvisional: true)
            segment.health.revision += 1
            try indexBatches(of: segment)
            try segment.files.indexes?.prepareSealing(largest: segment.knownLargestTimestamp)
            if !segment.health.faults.isEmpty, segment.health.digests != nil {
                segment.knownLargestTimestamp = knownBefore
            }
            segment.health.digests?.offsets = IndexDigest()
            segment.health.digests?.times = IndexDigest()
            segment.extendDigests()
            try segment.files.indexes?.seal(deferring: nil)
            try segment.files.publishIndexes()
            try names.sync()
            guard segment.files.indexes?.isReadable == true else {
                throw IOError(.map, segment.place.filePath(.offsetIndex, segment.baseOffset), .noMemory)
            }
        } catch {
            segment.files.discardIndexes()
            (segment.byteCount, segment.knownLargestTimestamp) = (end, knownBefore)
            throw LogError(reading: error)
        }
        // The indexes of a damaged segment only follow its file.
        guard let defect, !segment.health.isDamaged else { return }
        segment.place.directory.ledger.noteRepaired(segment.filePath, "index damaged, rebuilt: \(defect)")
    }

    private static func indexBatches(of segment: LogSegment) throws(LogError) {
        let (configuration, end) = (LogConfiguration(), segment.byteCount)
        var scanner = try segment.scanner(
            from: 0, to: end, buffer: IOBuffer(byteCount: ScanContext.bufferByteCount))
        (segment.byteCount, segment.knownLargestTimestamp) = (0, nil)
        var fill = SegmentFill(of: segment, configuration)
        while let header = try scanner.next(verifying: true) {
            // The scanner skips known faults.
            let position = scanner.position - Int64(header.byteCount)
            if position != segment.byteCount {
                segment.byteCount = position
                fill = SegmentFill(of: segment, configuration)
            }
            segment.addScanned(header, &fill, indexInterval: configuration.indexIntervalByteCount)
        }
        segment.byteCount = end
    }
}
