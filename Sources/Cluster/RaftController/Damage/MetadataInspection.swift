internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

/// Verifies all files of the metadata log, and works out which records are left. Changes nothing, and may
/// run on any thread.
struct MetadataInspection {
    let folder: MetadataFolder
    private(set) var expected: MetadataExpectation
    let names: [String]
    /// The damage, in words. The traces of a crash are none.
    private(set) var faults: [String] = []
    /// The intact snapshots, newest first.
    private(set) var snapshots: [MetadataSnapshotID] = []
    private(set) var damagedSnapshots: [MetadataSnapshotID] = []
    let election: StoredElectionState
    /// The content of `.dmq_committed`.
    let committedOffset: Offset?
    /// The content of `.dmq_repair`.
    let unfinishedRepair: OffsetAndEpoch?
    let scan: SegmentScan
    /// The batches without a gap that continue the newest intact snapshot, and those directly before them.
    let kept: [SegmentScan.Extent]
    private(set) var outdated: [String] = []

    /// Inspects again if there is damage, so that a read error that passes costs no file.
    static func confirmed(_ folder: MetadataFolder, _ expected: MetadataExpectation) throws(IOError) -> Self {
        let first = try Self(folder, expected)
        return first.faults.isEmpty ? first : try Self(folder, expected)
    }

    private init(_ folder: MetadataFolder, _ given: MetadataExpectation) throws(IOError) {
        self.folder = folder
        var expected = given
        names = try folder.names()
        election = try StoredElectionState(reading: folder, exists: names.contains(QuorumStateFile.name))
        expected.highestEpoch = election.confirmed?.leaderEpoch
        committedOffset = try folder.read(.committed).map { Offset($0[0]) }
        unfinishedRepair = try folder.read(.repair).map {
            OffsetAndEpoch(offset: RaftOffset($0[0]), epoch: RaftEpoch(Int32(clamping: $0[1])))
        }
        for id in names.compactMap({ MetadataSnapshotID(fileName: $0) }).sorted(by: >) {
            guard let fault = try folder.snapshots.damage(of: id, readsDisk: given.isRunning) else {
                snapshots.append(id)
                continue
            }
            faults.append(fault)
            damagedSnapshots.append(id)
        }
        let anchor = snapshots.first?.endOffset ?? .zero
        let all = names.compactMap { LogLayout.parse(fileName: $0) }
            .filter { $0.kind == .log && $0.suffix == nil }.map(\.baseOffset)
        if max(expected.startOffset, all.first ?? .zero) > anchor {
            faults.append("the log begins after offset \(anchor), and no intact snapshot reaches its start")
            expected.startOffset = .zero
        }
        // A log that is being replaced by a snapshot has its new start offset first.
        if let committedOffset, !given.isRunning, committedOffset > expected.startOffset {
            expected.syncedEndOffset = max(expected.syncedEndOffset, committedOffset)
        }
        let bases = Array(all[(all.lastIndex { $0 <= expected.startOffset } ?? 0)...])
        if given.isRunning, bases.first.map({ $0 > given.startOffset }) ?? true {
            faults.append("the segment with offset \(given.startOffset) is missing")
        }
        scan = try SegmentScan(bases, in: folder, expected)
        kept =
            scan.extents.runs { $0.offsets.upperBound == $1.offsets.lowerBound }
            .last { ($0[0].offsets.lowerBound...$0[$0.count - 1].offsets.upperBound).contains(anchor) } ?? []
        self.expected = expected
        try checkOtherFiles()
    }

    private mutating func checkOtherFiles() throws(IOError) {
        faults += scan.faults
        if scan.next < expected.syncedEndOffset, !scan.endsInDamage {
            faults.append(
                "the log ends at offset \(scan.next), but was synced up to \(expected.syncedEndOffset)")
        }
        if faults.isEmpty {
            let derived = try DerivedFiles(names, in: folder, scan, expected)
            (faults, outdated) = (derived.faults, derived.outdated)
        }
        if let id = expected.snapshot, !names.contains(id.fileName) {
            faults.append("\(id.fileName) is missing")
        }
        if let fault = election.fault {
            faults.append(fault)
        } else if let state = expected.electionState, election.confirmed != state {
            faults.append("\(QuorumStateFile.name) or its copy has changed")
        }
        if lacksRepairRecord, !expected.isRunning {
            faults.append("the record of a repair is missing or damaged")
        }
        if committedOffset == nil { outdated.append(MetadataFolder.OwnFile.committed.rawValue) }
        if election.copy == nil { outdated.append(MetadataFolder.OwnFile.electionState.rawValue) }
    }

    private var lacksRepairRecord: Bool {
        unfinishedRepair == nil
            && names.contains {
                $0.hasSuffix(MetadataFolder.damagedSuffix) || $0 == MetadataFolder.OwnFile.repair.rawValue
            }
    }

    /// The first fault, for messages; nil if there is none.
    var cause: String? {
        faults.first.map { faults.count == 1 ? $0 : "\($0) (and \(faults.count - 1) more)" }
    }

    /// Where the log ends without its damaged parts.
    var keptEnd: OffsetAndEpoch { kept.last?.end ?? snapshots.first.map { SnapshotID($0) } ?? .empty }

    /// How far a log that is not open may have reached. Too low a value could lose committed records, whereas
    /// too high a one only withholds this node's vote until it has caught up with a leader.
    var formerEnd: OffsetAndEpoch {
        var end = OffsetAndEpoch.latest(
            [
                keptEnd, scan.extents.last?.end, damagedSnapshots.first.map { SnapshotID($0) },
                unfinishedRepair,
            ])
        let epoch = election.file.map { RaftEpoch($0.leaderEpoch) } ?? RaftEpoch(.max)
        var bound = OffsetAndEpoch(offset: RaftOffset(.max), epoch: max(epoch, end.epoch))
        let point = expected.recoveryPoint
        if lacksRepairRecord { return bound }
        // A crash has interrupted a repair, whose record still holds.
        if let known = unfinishedRepair, epoch <= known.epoch,
            RaftOffset(expected.syncedEndOffset) <= known.offset
        {
            return .latest([known, keptEnd])
        }
        if scan.endsInDamage || scan.next < expected.syncedEndOffset || RaftOffset(scan.next) > end.offset {
            if expected.wasClosed, point > scan.next, point == expected.syncedEndOffset {
                let last = expected.epochs.last { $0.startOffset < point }.map { RaftEpoch($0.epoch) }
                bound = OffsetAndEpoch(offset: RaftOffset(point), epoch: max(last ?? epoch, end.epoch))
            }
            end = .latest([end, bound])
        }
        // Without its election state the node does not know in which epochs it has voted.
        return end != keptEnd && election.file == nil ? OffsetAndEpoch(offset: end.offset, epoch: epoch) : end
    }

    /// Whether the folder is complete in itself, and only the log directory's checkpoint expects more: it was
    /// restored from a copy, or the checkpoint is damaged.
    var isWholeCopy: Bool {
        let end = Offset(raft: keptEnd.offset)
        return committedOffset == end && scan.next == end && damagedSnapshots.isEmpty
            && (scan.faults.isEmpty || scan.onlyEndsEarly)
    }
}

extension SegmentScan.Extent {
    fileprivate var end: OffsetAndEpoch {
        OffsetAndEpoch(offset: RaftOffset(offsets.upperBound), epoch: RaftEpoch(epoch))
    }
}

extension OffsetAndEpoch {
    static let empty = OffsetAndEpoch(offset: 0, epoch: 0)

    /// The most up to date of these log ends.
    static func latest(_ ends: [OffsetAndEpoch?]) -> OffsetAndEpoch {
        ends.compactMap(\.self).reduce(empty) { $0.isAtLeastAsUpToDate(as: $1) ? $0 : $1 }
    }
}
