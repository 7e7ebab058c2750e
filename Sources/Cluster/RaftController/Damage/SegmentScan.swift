internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// Finds the intact batches in the segment files of the metadata log, without trusting their indexes.
///
/// A checksum covers neither the base offset nor the epoch of a batch. But this log has no gaps, and only a
/// LeaderChange record begins an epoch.
struct SegmentScan {
    /// Adjacent intact batches of one epoch. A list of single batches would grow with the log.
    struct Extent {
        /// The base offset of its segment.
        let segment: Offset
        let epoch: LeaderEpoch
        var positions: Range<Int64>
        var offsets: Range<Offset>
        var isOneBatch = true
    }

    /// In the order of the files. Damage leaves gaps between their offsets.
    private(set) var extents: [Extent] = []
    /// By the base offset of their segment.
    private(set) var indexes: [Offset: [IndexCheck]] = [:]
    private(set) var faults: [String] = []
    private(set) var damagedSegments: Set<Offset> = []
    /// The offset at which the scan has ended.
    private(set) var next: Offset
    /// Whether no intact batch follows the last fault, so that the log may have been longer.
    private(set) var endsInDamage = false
    /// Whether the only fault is that zeros follow the last batch, as in a preallocated segment.
    var onlyEndsEarly: Bool { endsInZeros && faultCount == 1 && faults.count == 1 }
    private var endsInZeros = false
    /// `faults` names only the first one in each segment.
    private var faultCount = 0
    /// The node IDs of the last voters that an intact batch names.
    private(set) var voterIDs: [Int32]?
    private let expected: MetadataExpectation
    private let decompressor = Decompressor()

    private static let searchByteCount = 64 << 10
    private static let magicPosition = 16

    /// - Parameter bases: of the segments, ascending.
    init(_ bases: [Offset], in folder: MetadataFolder, _ expected: MetadataExpectation) throws(IOError) {
        self.expected = expected
        next = bases.first ?? expected.startOffset
        for (index, base) in bases.enumerated() where !isComplete {
            if base != next, !endsInDamage {
                if mayBeTorn { break }
                faults.append("a segment ends at offset \(next), but the next begins at \(base)")
            }
            next = base
            for kind in [LogFileKind.offsetIndex, .timeIndex] {
                indexes[base, default: []].append(try IndexCheck(kind, of: base, in: folder))
            }
            do throws(IOError) {
                let file = try folder.fileSystem.open(folder.path(LogLayout.fileName(.log, base)), .read)
                guard try scan(file, base, until: bases.dropFirst(index + 1).first) else { break }
            } catch {
                guard error.meansDamage else { throw error }
                note("\(error)", in: base)
            }
        }
        dropDoubtfulEpochs()
    }

    private var isComplete: Bool { expected.isRunning && next >= expected.syncedEndOffset }

    /// Whether a crash can explain that the log ends here.
    private var mayBeTorn: Bool { next >= expected.syncedEndOffset && !expected.wasClosed }

    private mutating func note(_ fault: String, in segment: Offset) {
        if damagedSegments.insert(segment).inserted {
            faults.append("\(LogLayout.fileName(.log, segment)): \(fault)")
        }
        faultCount += 1
        endsInDamage = true
    }

    /// - Returns: false if the log ends here with the traces of a crash.
    private mutating func scan(_ file: any File, _ base: Offset, until end: Offset?) throws(IOError) -> Bool {
        let size = try file.byteCount()
        // A scrub is to read the disk, not the page cache.
        if expected.isRunning { file.advise(.dontNeed, 0..<size) }
        var reader = BatchFile(file: file, endPosition: size)
        while reader.position < size, next != end, !isComplete {
            let position = reader.position
            var isTear = false
            let fault: String
            do {
                guard let problem = try takeBatch(&reader, of: base) else { continue }
                fault = problem
            } catch let error as IOError {
                throw error
            } catch {
                if mayBeTorn { return false }
                isTear = next >= expected.syncedEndOffset
                fault = "\(error)"
            }
            let later = try search(file, after: position, size: size)
            if isTear, later == nil, end == nil { return false }
            let isBlank = try Self.isBlank(file, position..<size)
            endsInZeros = isBlank && end == nil
            note("at position \(position): \(isBlank ? "only zeros follow" : fault)", in: base)
            guard let later else { break }
            reader = BatchFile(file: file, from: later.position, endPosition: size)
            next = later.offset
        }
        return true
    }

    /// Throws if the next bytes are no batch. Returns the reason if they are one that does not fit here.
    private mutating func takeBatch(_ reader: inout BatchFile, of segment: Offset) throws -> String? {
        let position = reader.position
        guard let (buffer, header) = try reader.nextVerified() else { return nil }
        guard header.baseOffset == next else {
            // A torn write may leave zeros in the base offset alone.
            if header.baseOffset < next {
                throw RecordBatchError.invalidBaseOffset(header.baseOffset.rawValue)
            }
            return "the batch has the offset \(header.baseOffset), not \(next)"
        }
        let epoch = header.partitionLeaderEpoch
        let beginsEpoch = header.attributes.isControl && readControlRecords(buffer, header)
        if let last = extents.last, last.offsets.upperBound == next,
            beginsEpoch ? epoch < last.epoch : epoch != last.epoch
        {
            // Either header may be the damaged one, unless a third batch confirms the earlier.
            if last.isOneBatch, extents.dropLast().last?.epoch != last.epoch {
                note("the epoch at offset \(last.offsets.lowerBound) is doubtful", in: last.segment)
                extents.removeLast()
            }
            return "the batch has the epoch \(epoch) after \(last.epoch)"
        }
        add(
            Extent(
                segment: segment, epoch: epoch, positions: position..<reader.position,
                offsets: next..<header.nextOffset))
        for index in indexes[segment, default: []].indices {
            indexes[segment]?[index].see(header, at: position)
        }
        next = header.nextOffset
        endsInDamage = false
        return nil
    }

    private mutating func add(_ batch: Extent) {
        guard var last = extents.last, last.segment == batch.segment, last.epoch == batch.epoch,
            last.positions.upperBound == batch.positions.lowerBound
        else { return extents.append(batch) }
        last.positions = last.positions.lowerBound..<batch.positions.upperBound
        last.offsets = last.offsets.lowerBound..<batch.offsets.upperBound
        last.isOneBatch = false
        extents[extents.count - 1] = last
    }

    /// Takes the voters from a control batch, and returns whether it has a LeaderChange record.
    private mutating func readControlRecords(_ buffer: IOBuffer, _ header: RecordBatchHeader) -> Bool {
        var (ids, changesLeader) = (voterIDs, false)
        // A record that cannot be decoded although its checksum is right is no damage. The replay names it.
        try? MetadataBatch.forEach(
            in: buffer.bytes(0..<header.byteCount), header: header, decompressor: decompressor
        ) { entry, _ in
            if case .control(.kraftVoters(let voters)) = entry { ids = voters.map(\.id) }
            guard case .control(.leaderChange(let change)) = entry else { return }
            ids = change.voters.map(\.id)
            changesLeader = true
        }
        voterIDs = ids
        return changesLeader
    }

    /// The only batch of an epoch has no neighbour that confirms it, so it must agree with the known epochs.
    private mutating func dropDoubtfulEpochs() {
        for index in extents.indices.reversed() where extents[index].isOneBatch {
            let (batch, isLast) = (extents[index], index == extents.count - 1)
            guard isLast || extents[index + 1].epoch != batch.epoch else { continue }
            let start = batch.offsets.lowerBound
            let isAlone = index == 0 || extents[index - 1].epoch != batch.epoch
            let known = expected.epochs.last { $0.startOffset == start }?.epoch ?? batch.epoch
            guard isAlone, known != batch.epoch || batch.epoch > expected.highestEpoch ?? batch.epoch else {
                continue
            }
            let endedInDamage = endsInDamage
            note("the epoch at offset \(start) is wrong", in: batch.segment)
            endsInDamage = endedInDamage || isLast
            extents.remove(at: index)
        }
    }

    private static func isBlank(_ file: any File, _ positions: Range<Int64>) throws(IOError) -> Bool {
        let (window, zeros) = (IOBuffer(byteCount: searchByteCount), IOBuffer(byteCount: searchByteCount))
        for start in stride(from: positions.lowerBound, to: positions.upperBound, by: searchByteCount) {
            let count = try file.read(into: window, 0..<window.byteCount, at: start)
            if !window.holds(BufferSlice(zeros, 0..<count), at: 0) { return false }
        }
        return true
    }

    /// Finds the first intact batch after damage. Each skipped offset needs at least a byte.
    private func search(
        _ file: any File, after damaged: Int64, size: Int64
    ) throws(IOError) -> (position: Int64, offset: Offset)? {
        let window = IOBuffer(byteCount: Self.searchByteCount + Self.magicPosition)
        let zeros = BufferSlice(IOBuffer(byteCount: window.byteCount))
        for start in stride(from: damaged + 1, to: size, by: Self.searchByteCount) {
            let count = try file.read(into: window, 0..<window.byteCount, at: start)
            if window.holds(zeros, at: 0) { continue }
            for index in 0..<max(count - Self.magicPosition, 0)
            where window.byte(at: index + Self.magicPosition) == 2 {
                let position = start + Int64(index)
                let high = Int64(window.bigEndianUInt32(at: index)) << 32
                let offset = Offset(high | Int64(window.bigEndianUInt32(at: index + 4)))
                guard offset > next, offset - next <= position - damaged else { continue }
                var reader = BatchFile(file: file, from: position, endPosition: size)
                if (try? reader.nextVerified()) != nil { return (position, offset) }
            }
        }
        return nil
    }
}
