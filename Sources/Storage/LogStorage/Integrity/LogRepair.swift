internal import Base
public import RecordFormat
internal import SystemIO

/// One attempt to repair a log, on its lane: decides which segments are rewritten, and swaps the results in.
/// The caller runs the rewrites on another thread, and brings the batches of other copies.
///
/// Replicas compact on their own. A range from another replica could bring back a value whose tombstone this
/// log has purged, or lack the tombstone of a value that it still has. So damage below the purged end
/// offset of either log is repaired by copying all of that part from one replica.
public final class LogRepair {
    /// What the caller has to do next.
    public enum Step {
        /// Run the rewrite, then `commit` it or `skip` it.
        case rewrite(SegmentRewrite)
        /// Start a checkpoint, and ask again a little later. Journals and recovery rely on the files above
        /// the recovery point.
        case awaitCheckpoint
        /// Ask again a little later.
        case awaitFileWork
        /// Call `end`.
        case done
    }

    public let log: PartitionLog
    private let checkpoints: DirectoryCheckpoints?
    /// The segments below this offset have had their turn.
    private var position = Offset.zero
    /// All offsets below this one are taken from another replica.
    public private(set) var copiedEndOffset = Offset.zero
    /// Whether all segments below `copiedEndOffset` are replaced, whatever becomes of the later ones.
    private var isCopyComplete = false
    private var hasSkipped = false
    private var hasRetriedSteps = false
    /// The loads of transaction indexes for the next rewrite.
    private var loadCount = 0
    private var copiesFromReplica: Bool { copiedEndOffset > .zero }

    /// Begins an attempt. Until `end`, the log is not compacted and stays on its lane.
    public init(_ log: PartitionLog, in logs: LogManager) {
        invariant(!log.integrity.isRepairing, "a second repair of \(log.path)")
        self.log = log
        checkpoints = logs.checkpoints(of: log)
        log.cleaning.cancelRound()
        // Any segment may have records again that compaction had removed.
        if log.integrity.leftovers.isPartlyCopied { log.cleaning.noteTruncation(to: .zero) }
        log.integrity.isRepairing = true
        log.fileWork.beginUse()
    }

    /// Prepares to copy the compacted part from an intact replica, if the damage lies in it.
    /// - Parameter compactedEndOffset: that of the other replica.
    /// - Returns: false if the damaged ranges are all that is needed.
    public func copiesCompactedPart(upTo compactedEndOffset: Offset) throws(LogError) -> Bool {
        invariant(position == .zero, "\(log.path) chooses its source after its first rewrite")
        let end = min(max(compactedEndOffset, log.repairs.compactedEndOffset), log.writtenEndOffset)
        guard log.configuration.cleanupPolicy.contains(.compact),
            log.integrity.leftovers.isPartlyCopied || log.repairs.firstDamagedOffset ?? end < end
        else { return false }
        try log.checkChangeable()
        try log.compaction.setPurgedEndOffset(max(end, log.compaction.purgedEndOffset))
        copiedEndOffset = end
        log.integrity.leftovers.isPartlyCopied = true
        log.cleaning.purgeCount += 1
        return true
    }

    /// Finds the next segment to rewrite.
    /// - Parameter mayGiveUp: the rewrite may be told of a loss.
    public func nextStep(mayGiveUp: Bool) throws(LogError) -> Step {
        invariant(log.integrity.isRepairing, "the repair of \(log.path) has ended")
        try log.checkUsable()
        if log.writer.state == .stalled {
            // A check may have found what the owed steps have failed at, which they can now do without.
            if exchange(&hasRetriedSteps, with: true) { throw log.writer.interruption }
            try log.writer.retry()
        }
        if log.fileWork.hasJobs || log.writer.owesSteps { return .awaitFileWork }
        let found = log.segments.all.firstIndex {
            $0.baseOffset >= position && ($0.health.isDamaged || $0.baseOffset < copiedEndOffset)
        }
        // Without a source for the compacted part, an earlier copy is complete once no segment is damaged.
        let isPastCopy = found.map { log.segments[$0].baseOffset >= copiedEndOffset && copiesFromReplica }
        if isPastCopy ?? true, !hasSkipped { isCopyComplete = true }
        guard let index = found else { return .done }
        let segment = log.segments[index]
        if segment === log.segments.active {
            try endActiveSegment()
            return .awaitCheckpoint
        }
        guard log.checkpoints.recoveryPoint >= log.endOffset(ofSegment: index) else {
            log.requestSync()
            return .awaitCheckpoint
        }
        let offsets = segment.baseOffset..<log.endOffset(ofSegment: index)
        var outcomes: SegmentRewrite.Outcomes?
        do { if mayGiveUp { outcomes = try self.outcomes(in: offsets) } } catch {
            guard case .notInMemory(let read) = error else { throw error }
            loadCount += 1
            log.fileWork.load(read) {}
            return .awaitFileWork
        }
        (position, loadCount) = (offsets.upperBound, 0)
        var missing = RangeSet(segment.health.faults.map { $0.offsets.clamped(to: offsets) })
        missing.insert(contentsOf: (Offset.zero..<copiedEndOffset).clamped(to: offsets))
        missing.remove(contentsOf: .zero..<log.logStartOffset)
        return .rewrite(
            SegmentRewrite(
                log, index, missing: Array(missing.ranges), plan(segment, offsets),
                mayGiveUp: mayGiveUp, outcomes))
    }

    /// Only sealed segments are swapped. An empty one cannot be sealed, and just gets new files.
    private func endActiveSegment() throws(LogError) {
        let (health, path) = (log.segments.active.health, log.segments.active.filePath)
        try log.checkChangeable()
        guard log.writer.fill.contents.byteCount > 0 else {
            // A roll or a renewal may be queued already.
            guard log.writer.isIdle else { return }
            return try log.writer.enqueue(RenewalStep { [self] in noteRepaired(health, path: path) })
        }
        // The file may have been removed while it was closed.
        try log.writer.enqueue(OpeningStep(restoresFile: true))
        try log.beginRoll(now: log.lane.now)
    }

    private func plan(_ segment: LogSegment, _ offsets: Range<Offset>) -> CleanerPlan {
        let cancellation = log.cleaning.beginRound()
        let source = CleanerSource(
            baseOffset: offsets.lowerBound, nextBaseOffset: offsets.upperBound, byteCount: segment.byteCount,
            createdMilliseconds: segment.createdMilliseconds)
        let nothing = Cleanability(
            [], firstDirtyOffset: .zero, bound: .zero, now: log.lane.now, configuration: log.configuration)
        return CleanerPlan(
            partition: log.partition, cleanability: nothing, directory: log.directory, path: log.path,
            configuration: log.configuration, sources: [source], deletedEndOffset: .zero,
            abortedTransactions: [], producers: [:], now: log.lane.timeSource.clusterTime(), mayPurge: false,
            highWatermark: .zero, cancellation: cancellation)
    }

    private func outcomes(in offsets: Range<Offset>) throws(LogError) -> SegmentRewrite.Outcomes? {
        if log.repairs.hasDoubtfulProducers { return nil }
        var aborted: [AbortedTransaction]?
        do {
            aborted = try log.search.indexedAborts(
                from: offsets.lowerBound, upTo: offsets.upperBound, log.fileWork.access(afterLoads: loadCount)
            )
        } catch {
            // After any other error the outcomes are unknown.
            if case .notInMemory = error { throw error }
        }
        var open: [ProducerID: Offset] = [:]
        for entry in log.producerEntries { open[entry.producerID] = entry.currentTransactionFirstOffset }
        return SegmentRewrite.Outcomes(aborted: aborted, open: open)
    }

    /// Swaps in a complete rewrite.
    /// - Parameter then: is called on the lane when that is durable, or else with the reason why not.
    public func commit(_ rewrite: SegmentRewrite, then: @escaping (_ failure: String?) -> Void) {
        guard var group = rewrite.result else { return then("the new segment is incomplete") }
        group.reason = group.baseOffset < copiedEndOffset ? .freshCopy : .otherCopy
        if !rewrite.lostRanges.isEmpty { group.reason = rewrite.dropsIntactBatches ? .amidDamage : .giveUp }
        invariant(
            log.integrity.isRepairing && rewrite.plan.partition == log.partition
                && group.nextBaseOffset == position,
            "segment \(group.baseOffset) is not the one that \(log.path) is repairing")
        if rewrite.keepsLogFile { return swapIndexes(group, rewrite, then) }
        invariant(
            group.byteCount > 0, "an empty file would replace segment \(group.baseOffset) of \(log.path)")
        // As after compaction, an old producer snapshot could wait for a marker that the copy lacks.
        if group.baseOffset < copiedEndOffset { group.isRepair = false }
        // The other copy may be less compacted. A crash must forget neither that nor the leftovers.
        if rewrite.copiedByteCount > 0 {
            // Aborted records may be back, whose entries compaction has dropped from later indexes.
            let compacted = group.nextBaseOffset..<max(log.compaction.firstDirtyOffset, group.nextBaseOffset)
            for segment in log.segments.all where compacted.contains(segment.baseOffset) { segment.suspect() }
            log.cleaning.noteTruncation(to: group.baseOffset)
        }
        checkpoints?.update(log.partition) { [log] offsets in
            offsets.firstDirtyOffset = offsets.firstDirtyOffset.map {
                min($0, log.compaction.firstDirtyOffset)
            }
            offsets.inventory?.leftovers = log.repairs.owedRepairs
        }
        // `then` receives the error.
        try? log.fileWork.start("checkpoint", { [checkpoints] _ in try checkpoints?.write() }) {
            [self] error in
            if let error { return then("\(error)") }
            log.fileWork.after { [self] in swap(group, rewrite, then) }
        }
    }

    private func swap(_ group: CleanedGroup, _ rewrite: SegmentRewrite, _ then: @escaping (String?) -> Void) {
        var failure: String?
        do throws(LogError) {
            let isTaken = try log.compaction.commit(group, of: rewrite.plan) { failure = $0.map { "\($0)" } }
            if !isTaken { failure = "\(CleaningError.cancelled)" }
        } catch {
            failure = "\(error)"
        }
        log.fileWork.after { [self] in
            if failure == nil, rewrite.lostRanges.isEmpty {
                noteRepaired(rewrite.health, path: log.place.filePath(.log, group.baseOffset))
            }
            then(failure)
        }
    }

    private func swapIndexes(
        _ group: CleanedGroup, _ rewrite: SegmentRewrite, _ then: @escaping (String?) -> Void
    ) {
        log.fileWork.after { [self] in
            IndexSwap.start(group, of: rewrite.plan, in: log) { [self] failure in
                if failure == nil {
                    noteRepaired(rewrite.health, path: log.place.filePath(.log, group.baseOffset))
                }
                log.fileWork.after { then(failure) }
            }
        }
    }

    private func noteRepaired(_ health: SegmentHealth, path: String) {
        let fault = health.faults.first.map { LogDamage(path: path, position: 0, reason: $0.reason) }
        guard let damage = fault ?? health.defect else { return }
        log.directory.ledger.noteRepaired(damage.path, damage.reason, isNew: false)
    }

    /// Leaves the segment of a failed rewrite as it is.
    public func skip(_ rewrite: SegmentRewrite) {
        hasSkipped = true
        guard !log.isClosed, let base = rewrite.plan.sources.first?.baseOffset,
            let index = log.segments.floorIndex(base), !log.fileWork.hasJobs
        else { return }
        // The intact batches must be readable meanwhile.
        let segment = log.segments[index]
        let sparse = [LogFileKind.offsetIndex, .timeIndex].map { log.place.filePath($0, base) }
        guard segment.isSealed, !segment.health.faults.isEmpty, let defect = segment.health.defect,
            sparse.contains(defect.path), segment.cache.rebuild == nil
        else { return }
        _ = IndexRebuild.start(segment, of: log, defect: nil) { if $0 { segment.health.defect = nil } }
    }

    /// Ends the attempt.
    /// - Parameters:
    ///   - obstacle: why damage remains, if it does.
    ///   - hasNoCopy: all other copies lack the records too.
    ///   - then: is called when the log's state tells what the attempt has achieved.
    public func end(obstacle: String?, hasNoCopy: Bool, then: @escaping () -> Void) {
        invariant(log.integrity.isRepairing, "the repair of \(log.path) ends twice")
        log.cleaning.cancelRound()
        if isCopyComplete { log.integrity.leftovers.isPartlyCopied = false }
        deriveProducersAgain { [self] failure in
            noteEnd(obstacle: failure.map { "\(log.repairs.suspect($0))" } ?? obstacle, hasNoCopy: hasNoCopy)
            then()
        }
    }

    private func noteEnd(obstacle: String?, hasNoCopy: Bool) {
        log.integrity.isRepairing = false
        log.fileWork.endUse()
        if !log.repairs.lacksRecords, !log.repairs.hasDoubtfulProducers { checkDoubtfulIndexesAgain() }
        let isWhole = log.repairs.damagedParts.isEmpty
        log.integrity.obstacle = isWhole ? nil : obstacle
        log.integrity.hasNoCopy = !isWhole && hasNoCopy
        if isWhole { log.cleaning.noteRepaired() }
    }

    /// A check cannot confirm a transaction index while earlier batches are damaged, perhaps unnoticed. So
    /// the next attempt checks the earlier segments too.
    private func checkDoubtfulIndexesAgain() {
        let last = log.segments.all.lastIndex {
            $0.health.hasDoubtfulAborts && !$0.health.isSuspect && !$0.health.isDamaged
        }
        guard let last else { return }
        for segment in log.segments.all[...last] { segment.health.isSuspect = true }
    }

    /// Replaces the producer state that was derived while batches were missing.
    private func deriveProducersAgain(then: @escaping (LogError?) -> Void) {
        guard !log.repairs.lacksRecords, let offset = log.integrity.leftovers.doubtfulOffset else {
            return then(nil)
        }
        var outcome: LogError?? = nil
        let step = ReplayStep(doubting: offset) { [log] failure in
            outcome = failure
            guard failure == nil else { return }
            log.integrity.leftovers.doubtfulOffset = nil
            // A check finds out whether their transaction indexes are right.
            for segment in log.segments.all where segment.baseOffset >= offset {
                segment.health.hasDoubtfulAborts = true
                segment.health.revision += 1
                segment.suspect()
            }
        }
        do throws(LogError) { try log.checkChangeable() } catch { return then(error) }
        log.truncationState.awaitsReplay = true
        // The step reports its failure.
        try? log.writer.enqueue(step)
        log.when({ outcome != nil }) { [log] in then(outcome ?? log.writer.interruption) }
    }
}
