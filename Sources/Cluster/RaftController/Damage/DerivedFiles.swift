internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// Compares the files that follow from the batches of the metadata log with these batches.
struct DerivedFiles {
    private(set) var faults: [String] = []
    /// The names of files that are wrong in a way that a crash explains. They are rebuilt without an alarm.
    private(set) var outdated: [String] = []

    init(
        _ names: [String], in folder: MetadataFolder, _ scan: SegmentScan, _ expected: MetadataExpectation
    ) throws(IOError) {
        for extents in scan.extents.runs(where: { $0.segment == $1.segment }) {
            let (base, end) = (extents[0].segment, extents[extents.count - 1].offsets.upperBound)
            let isSealed = end < expected.recoveryPoint || expected.wasClosed && end == expected.recoveryPoint
            for index in scan.indexes[base] ?? [] where !index.fitsBatches(upTo: end, isSealed: isSealed) {
                note(index.name, isDamage: isSealed || expected.isRunning)
            }
        }
        for name in names {
            guard let file = LogLayout.parse(fileName: name), file.kind == .producerSnapshot,
                file.suffix == nil, !expected.isRunning || file.baseOffset > expected.startOffset,
                try folder.bytes(of: name).flatMap({ try? ProducerSnapshotFile.decode(bytes: $0) }) == nil
            else { continue }
            note(name, isDamage: expected.isRunning)
        }
        let epochs = try Self.leaderEpochs(in: folder)
        let wrong = Self.firstOffset(in: scan, from: expected.startOffset, thatContradicts: epochs)
        if wrong != nil || epochs == nil && names.contains(LogLayout.leaderEpochCheckpoint) {
            let wasWritten = wrong.map { $0 < expected.recoveryPoint } ?? false
            note(LogLayout.leaderEpochCheckpoint, isDamage: wasWritten)
        }
        let identity = try folder.bytes(of: LogLayout.partitionMetadata)
        if identity.flatMap({ try? PartitionMetadata(parsing: $0, path: "") })?.topicID != .clusterMetadata {
            note(LogLayout.partitionMetadata, isDamage: expected.syncedEndOffset > .zero)
        }
    }

    /// The content of `leader-epoch-checkpoint`; nil if it is missing or malformed.
    static func leaderEpochs(in folder: MetadataFolder) throws(IOError) -> LeaderEpochCache? {
        try folder.bytes(of: LogLayout.leaderEpochCheckpoint).flatMap {
            try? LeaderEpochCache(parsing: $0, path: "")
        }
    }

    private mutating func note(_ name: String, isDamage: Bool) {
        if isDamage {
            faults.append("\(name) is missing or does not match the log")
        } else {
            outdated.append(name)
        }
    }

    private static func firstOffset(
        in scan: SegmentScan, from start: Offset, thatContradicts epochs: LeaderEpochCache?
    ) -> Offset? {
        for extent in scan.extents where extent.offsets.upperBound > start {
            let first = max(extent.offsets.lowerBound, start)
            guard let epochs, epochs.epoch(for: first) == extent.epoch else { return first }
            if epochs.epoch(for: extent.offsets.upperBound - 1) != extent.epoch {
                return epochs.entries.first { $0.startOffset > first }?.startOffset
            }
        }
        return nil
    }
}

extension Array {
    /// Splits the array between all neighbours for which `belongTogether` does not hold.
    func runs(where belongTogether: (Element, Element) -> Bool) -> [[Element]] {
        let starts = indices.filter { $0 == 0 || !belongTogether(self[$0 - 1], self[$0]) }
        return zip(starts, starts.dropFirst() + [count]).map { Array(self[$0..<$1]) }
    }
}
