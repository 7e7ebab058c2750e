internal import ClusterMetadata
internal import LogStorage
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

/// Turns the damaged folder of a closed metadata log into an intact one, which may be shorter. It deletes
/// only derived files. After a crash the next start continues the work.
struct MetadataSalvage {
    let found: MetadataInspection

    private static let copyByteCount = 1 << 20
    private var folder: MetadataFolder { found.folder }

    /// Keeps the intact records, and sets all other segments and snapshots aside. Synced on return.
    /// - Parameter formerEnd: how far the log may have reached.
    func run(formerEnd: OffsetAndEpoch) throws {
        try folder.fileSystem.createDirectory(folder.path)
        try folder.noteRepair(upTo: formerEnd)
        try lowerCheckpoints()
        for name in found.names {
            if let file = LogLayout.parse(fileName: name), file.kind != .log { try folder.remove(name) }
        }
        try folder.remove(LogLayout.partitionMetadata)
        try folder.fileSystem.syncDirectory(folder.path)
        var bases: Set<Offset> = []
        for extents in found.kept.runs(where: { $0.segment == $1.segment }) {
            if found.scan.damagedSegments.contains(extents[0].segment) { try copy(extents) }
            bases.insert(extents[0].offsets.lowerBound)
        }
        for name in found.names {
            guard let file = LogLayout.parse(fileName: name), file.kind == .log, file.suffix == nil else {
                continue
            }
            if !bases.contains(file.baseOffset) { try folder.setAside(name) }
        }
        for id in found.damagedSnapshots { try folder.setAside(id.fileName) }
        try restoreElectionState()
        try writeLeaderEpochs(of: found.kept)
    }

    /// Drops the derived files that a crash may have left wrong, in a folder without damage.
    func refreshOutdatedFiles() throws {
        for name in found.outdated {
            if name == LogLayout.leaderEpochCheckpoint {
                do {
                    try writeLeaderEpochs(of: found.scan.extents)
                } catch {
                    // A node must start on a full disk. Recovery reads the newest epochs from the batches.
                    guard case .io(let cause) = error, cause.meansNoRoom else { throw error }
                }
            } else if found.names.contains(name) {
                try folder.remove(name)
            }
        }
    }

    private func lowerCheckpoints() throws {
        let end = Offset(raft: found.keptEnd.offset)
        let first = max(found.kept.first?.offsets.lowerBound ?? end, found.expected.startOffset)
        // Raft takes the epoch before the log start from the snapshot that ends there.
        let start = (found.snapshots.map(\.endOffset) + [.zero]).last { $0 >= first } ?? first
        folder.opened.checkpoints.update(MetadataLog.partition) { offsets in
            offsets.logStartOffset = start
            offsets.recoveryPoint = min(found.expected.syncedEndOffset, end)
            offsets.highWatermark = offsets.highWatermark.map { min($0, end) }
        }
        try folder.opened.checkpoints.write()
        try folder.remove(MetadataFolder.OwnFile.committed.rawValue)
    }

    /// Makes a segment of the intact batches in a damaged one.
    private func copy(_ extents: [SegmentScan.Extent]) throws(IOError) {
        let fileSystem = folder.fileSystem
        let name = LogLayout.fileName(.log, extents[0].offsets.lowerBound)
        let source = try fileSystem.open(folder.path(LogLayout.fileName(.log, extents[0].segment)), .read)
        try folder.remove(name + LogLayout.temporarySuffix)
        let target = try fileSystem.open(folder.path(name + LogLayout.temporarySuffix), .createNew)
        let (start, end) = (extents[0].positions.lowerBound, extents[extents.count - 1].positions.upperBound)
        for position in stride(from: start, to: end, by: Self.copyByteCount) {
            let buffer = IOBuffer(byteCount: min(Self.copyByteCount, Int(end - position)))
            let count = try source.read(into: buffer, 0..<buffer.byteCount, at: position)
            try target.write([BufferSlice(buffer, 0..<count)], at: position - start)
        }
        try target.sync(.full)
        if found.names.contains(name) { try folder.setAside(name) }
        try fileSystem.rename(target.path, to: folder.path(name))
        try fileSystem.syncDirectory(folder.path)
    }

    private func restoreElectionState() throws {
        let election = found.election
        if election.copy == nil { try folder.remove(MetadataFolder.OwnFile.electionState.rawValue) }
        if let state = found.expected.electionState ?? election.confirmed {
            try StoredElectionState.write(state, in: folder)
        } else if election.fault != nil {
            try folder.setAside(QuorumStateFile.name)
        }
    }

    private func writeLeaderEpochs(of extents: [SegmentScan.Extent]) throws(StateFileError) {
        var epochs = LeaderEpochCache()
        for extent in extents { _ = epochs.assign(extent.epoch, extent.offsets.lowerBound) }
        try epochs.write(to: folder.path(LogLayout.leaderEpochCheckpoint), folder.fileSystem)
    }
}
