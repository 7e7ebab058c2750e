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
        for batches in scan.batches.runs(where: { $0.segment == $1.segment }) {
            let (base, end) = (batches[0].segment, batches[batches.count - 1].offsets.upperBound)
            let isSealed = end < expected.recoveryPoint || expected.wasClosed && end == expected.recoveryPoint
            for kind in [LogFileKind.offsetIndex, .timeIndex] {
                let name = LogLayout.fileName(kind, base)
                let bytes = try folder.bytes(of: name)
                if let bytes, Self.index(bytes, kind, fits: batches, isSealed: isSealed) { continue }
                note(name, isDamage: isSealed || expected.isRunning)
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
        let wrong = scan.batches.first {
            $0.offsets.lowerBound >= expected.startOffset
                && epochs?.epoch(for: $0.offsets.lowerBound) != $0.epoch
        }
        if wrong != nil || epochs == nil && names.contains(LogLayout.leaderEpochCheckpoint) {
            let wasWritten = wrong.map { $0.offsets.lowerBound < expected.recoveryPoint } ?? false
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

    /// Kafka may write one entry for several batches, so an entry's offset may lie in a later batch. An index
    /// that is not sealed ends in zeros, and may be ahead of the batches that were read.
    private static func index(
        _ bytes: [UInt8], _ kind: LogFileKind, fits batches: [SegmentScan.Batch], isSealed: Bool
    ) -> Bool {
        let isTime = kind == .timeIndex
        let size = isTime ? TimeIndex.entryByteCount : OffsetIndex.entryByteCount
        let last = batches[batches.count - 1]
        var previous = (key: Int64(-1), offset: Offset.zero)
        // There are far fewer entries than batches.
        var unmatched: [Int64: Offset] = [:]
        for start in stride(from: 0, through: bytes.count - size, by: size) {
            let key = bytes.bigEndian(at: isTime ? start : start + 4, byteCount: size - 4)
            let offset = last.segment + bytes.bigEndian(at: isTime ? start + 8 : start, byteCount: 4)
            if key == 0 && offset == last.segment || offset >= last.offsets.upperBound { break }
            guard offset >= previous.offset, key > previous.key else { return false }
            unmatched[key] = offset
            previous = (key, offset)
        }
        if isSealed, unmatched.count * size != bytes.count { return false }
        for batch in batches {
            let key = isTime ? batch.timestamp.rawValue : batch.positions.lowerBound
            if let offset = unmatched.removeValue(forKey: key), offset < batch.offsets.lowerBound {
                return false
            }
        }
        return unmatched.isEmpty
    }
}

extension Array {
    /// Splits the array between all neighbours for which `belongTogether` does not hold.
    func runs(where belongTogether: (Element, Element) -> Bool) -> [[Element]] {
        let starts = indices.filter { $0 == 0 || !belongTogether(self[$0 - 1], self[$0]) }
        // An intact log is one run, which needs no copy.
        if starts.count == 1 { return [self] }
        return zip(starts, starts.dropFirst() + [count]).map { Array(self[$0..<$1]) }
    }
}
