internal import Base
public import RecordFormat
internal import SystemIO

/// The state of a log's repair, beside the `SegmentHealth` of each segment.
struct LogIntegrity {
    var leftovers = RepairLeftovers()
    /// Whether a `LogRepair` is under way. The log is not compacted meanwhile.
    var isRepairing = false
    /// Why the last repair has left damage; nil before its first attempt has ended.
    var obstacle: String?
    /// Whether all other copies were asked in vain, so that readers gain nothing by trying again.
    var hasNoCopy = false
    /// The monotonic time before which compaction purges nothing.
    var purgesFromMilliseconds: UInt64 = 0
    /// Whether a `FolderRestoration` is under way.
    var isRestoringFolder = false
    var knownTransactions: TransactionHistory.Known?
}

/// A damaged part of a log.
public struct DamagedPart: Sendable, Equatable {
    /// Empty if no record is unreadable.
    public let offsets: Range<Offset>
    public let path: String
    public let reason: String
}

/// What replicas and readers see of a log's damage, and how they ask for its repair.
public struct LogRepairs {
    let log: PartitionLog

    /// The damage that is known and not repaired, in the order of the offsets.
    public var damagedParts: [DamagedPart] {
        let kept = log.logStartOffset..<max(log.logStartOffset, log.logEndOffset)
        let none = log.logStartOffset..<log.logStartOffset
        var parts: [DamagedPart] = []
        for segment in log.segments.all where segment.health.isDamaged {
            parts += segment.health.faults.map {
                DamagedPart(offsets: $0.offsets.clamped(to: kept), path: segment.filePath, reason: $0.reason)
            }
            guard segment.health.faults.isEmpty, let defect = segment.health.defect else { continue }
            parts.append(DamagedPart(offsets: none, path: defect.path, reason: defect.reason))
        }
        if parts.isEmpty, owedRepairs != RepairLeftovers() {
            parts = [DamagedPart(offsets: none, path: log.path, reason: "a repair is unfinished")]
        }
        return parts
    }

    /// The offsets that the log should have and cannot read.
    public var damagedRanges: [Range<Offset>] { damagedParts.map(\.offsets).filter { !$0.isEmpty } }

    public var firstDamagedOffset: Offset? { damagedRanges.first?.lowerBound }

    /// Whether the log needs records from another copy.
    public var lacksRecords: Bool { log.integrity.leftovers.isPartlyCopied || firstDamagedOffset != nil }

    /// Whether the log lacks records, and the first attempt to fetch them has not ended.
    public var awaitsRepair: Bool {
        log.place.onSuspicion != nil && log.integrity.obstacle == nil && lacksRecords
    }

    /// Why the last repair has left damage.
    public var repairObstacle: String? { log.integrity.obstacle }

    /// The base offset of a segment that waits for a `SegmentCheck`.
    public var firstSuspectOffset: Offset? { log.segments.all.first(where: \.health.isSuspect)?.baseOffset }

    /// The offset below which compaction may have removed tombstones or markers that other replicas need.
    public var compactedEndOffset: Offset {
        log.configuration.cleanupPolicy.contains(.compact) ? log.cleaning.purgedEndOffset : .zero
    }

    /// Asks for a check of the segment whose file has caused `error`, if the error may mean damage.
    /// - Returns: the error for the reader, which is `awaitsRepair` while a repair may help.
    @discardableResult
    public func suspect(_ error: LogError) -> LogError {
        guard log.place.onSuspicion != nil, let (name, position) = error.damagedFile,
            let index = log.segments.floorIndex(name.baseOffset)
        else { return error }
        let health = log.segments[index].health
        let isKnown =
            health.faults.contains { $0.positions.lowerBound == position && name.kind == .log }
            || health.defect != nil && name.kind != .log
        if !isKnown { log.segments[index].suspect() }
        return isKnown && log.integrity.hasNoCopy ? error : .awaitsRepair(reason: "\(error)")
    }

    /// Whether no check and no repair is due. A log that reads a removed file lacks no records, and is not
    /// whole.
    public var isWholeOnDisk: Bool { firstSuspectOffset == nil && damagedParts.isEmpty }

    /// Asks for a check of all segments.
    public func suspectAllSegments() {
        for segment in log.segments.all where segment.byteCount > 0 { segment.health.isSuspect = true }
        log.place.onSuspicion?()
    }

    /// Asks for a check of the segment with `offset`, unless its damage is known.
    public func suspectSegment(at offset: Offset) {
        let segment = log.segments[log.segments.floorIndex(offset) ?? 0]
        if !segment.health.isDamaged { segment.suspect() }
    }

    /// Keeps compaction from purging tombstones and markers, because another replica repairs itself from this
    /// log. Each purge would make it start over.
    public func deferPurging(forMilliseconds milliseconds: UInt64) {
        log.integrity.purgesFromMilliseconds = log.lane.monotonicMilliseconds.addingSaturated(milliseconds)
    }

    // MARK: Doubt

    // Producer state and transaction indexes that were derived while batches were missing are guesses: a lost
    // abort marker shows aborted records, and a lost commit marker hides committed ones.
    //
    // | state | entered when | left when |
    // | --- | --- | --- |
    // | `doubtfulOffset` of the log | a replay skips damage | the log is whole, and is replayed again |
    // | `hasDoubtfulAborts` of a segment | that second replay ends | its index is confirmed or rebuilt |
    //
    // The inventory stores both states as one offset, so a restart goes back to the first state.

    /// Whether the producer state was derived without some batches.
    public var hasDoubtfulProducers: Bool { log.integrity.leftovers.doubtfulOffset != nil }

    /// All work that a repair still owes, as the inventory stores it.
    var owedRepairs: RepairLeftovers {
        var leftovers = log.integrity.leftovers
        leftovers.doubt(from: log.segments.all.first(where: \.health.hasDoubtfulAborts)?.baseOffset)
        return leftovers
    }

    /// Throws while the producer state lacks batches that a repair may still fetch. If no copy has them,
    /// producers go on: a retry can then only repeat a batch that is lost.
    @inline(__always)
    func checkProducersAreKnown() throws(LogError) {
        guard hasDoubtfulProducers, log.place.onSuspicion != nil, !log.integrity.hasNoCopy else { return }
        throw .awaitsRepair(reason: "the producer state of \(log.path) is incomplete")
    }

    /// The error for a reader that needs transaction indexes that are in doubt.
    var unknownOutcomes: LogError {
        let reason = "the outcomes of transactions are unknown"
        return log.integrity.hasNoCopy
            ? .corrupt(path: log.path, position: 0, reason: reason)
            : .awaitsRepair(reason: "\(reason) in \(log.path)")
    }
}

extension PartitionLog {
    public var repairs: LogRepairs { LogRepairs(log: self) }
}

extension LogError {
    /// The file of a segment that this error shows to be damaged, unreadable or missing.
    var damagedFile: (name: LogFileName, position: Int64?)? {
        let (path, position): (String, Int64?)
        switch self {
        case .corrupt(let file, let at, _): (path, position) = (file, at)
        case .io(let error) where error.meansUnreadable || error.errno == .noSuchFile:
            (path, position) = (error.subject, nil)
        default: return nil
        }
        return path.split(separator: "/").last.flatMap { LogLayout.parse(fileName: String($0)) }.map {
            ($0, position)
        }
    }
}

extension SegmentFault {
    /// The error of a reader that reaches the fault.
    func error(path: String) -> LogError {
        .corrupt(
            path: path, position: positions.lowerBound,
            reason: "offsets \(offsets.lowerBound) to \(offsets.upperBound - 1) cannot be read (\(reason))")
    }
}

extension TopicPartition {
    /// Whether the log has an inventory and is repaired by range. The quorum looks after the metadata log.
    var isRepairable: Bool { topic != InternalTopic.clusterMetadata.name }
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
