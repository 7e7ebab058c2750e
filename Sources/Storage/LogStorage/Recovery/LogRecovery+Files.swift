internal import Base
internal import RecordFormat
internal import SystemIO

// The first step of recovery, which finds the segments of the log among its files.
extension LogRecovery {
    /// Keeps, removes or swaps each file in the log's directory, as the table in `FileRecovery` decides.
    /// - Returns: the base offsets of the remaining segments, in ascending order.
    mutating func tidyFiles() throws -> [Offset] {
        var files: [LogFileName] = []
        for entry in entries where entry.kind == .regular {
            if let file = LogLayout.parse(fileName: entry.name) {
                files.append(file)
            } else if entry.name.hasSuffix(LogLayout.temporarySuffix) {
                try SegmentSwap.removeIfPresent(LogLayout.path(place.path, entry.name), fileSystem)
            }
        }
        try dropLeftoverSwaps(&files)
        let present = Set(files)
        var bases = Set(files.filter { $0.kind == .log && $0.suffix == nil }.map(\.baseOffset))
        let first = bases.min()
        var swaps: [Offset] = []
        var orphans: [LogFileName] = []
        var removed = false
        for file in files {
            let log = LogFileName(
                kind: .log, baseOffset: file.baseOffset, suffix: file.suffix == .swap ? .swap : nil)
            let facts = FileRecovery.Facts(
                kind: file.kind, suffix: file.suffix, hasLog: present.contains(log))
            switch FileRecovery.action(for: facts) {
            case .keep?: continue
            case .remove? where file.suffix == nil: orphans.append(file)
            case .remove?:
                if keepsAsEvidence(file, firstSegment: first) { continue }
                _ = try names()
                try SegmentSwap.removeIfPresent(
                    place.filePath(file.kind, file.baseOffset, suffix: file.suffix), fileSystem)
                removed = true
            case .completeSwap?: if file.kind == .log { swaps.append(file.baseOffset) }
            case nil: invariantFailed("no row of the table for \(facts)")
            }
        }
        if removed { try names().sync() }
        for swap in swaps.sorted() {
            let end = try swapEndOffset(swap)
            let covered = bases.filter { $0 > swap && $0 < end }
            // The swap may be that of a repair, or be damaged itself.
            try SegmentSwap.complete(
                swap, covered: covered.sorted(), in: place, try names(), because: .freshCopy)
            bases.subtract(covered)
            bases.insert(swap)
            logger.log(.info, "compaction completed", [LogField("path", place.filePath(.log, swap))])
        }
        if opening.isRepairable { try dropLeftovers(among: &bases) }
        let restored = try audit.restoreSegments(beside: bases.sorted(), files)
        bases.formUnion(restored)
        // The transaction index of a lost segment still says which earlier records were aborted.
        orphans.removeAll { bases.contains($0.baseOffset) }
        if !restored.isEmpty || !orphans.isEmpty {
            let names = try names()
            for file in orphans {
                try SegmentSwap.removeIfPresent(place.filePath(file.kind, file.baseOffset), fileSystem)
            }
            try names.sync()
        }
        return bases.sorted()
    }

    /// Whether a file has to stay because it alone shows that retention has deleted its segment.
    private mutating func keepsAsEvidence(_ file: LogFileName, firstSegment: Offset?) -> Bool {
        guard file.kind == .timeIndex, file.suffix == .deleted, audit.inventory != nil, let firstSegment,
            file.baseOffset < firstSegment, firstSegment > opening.logStartOffset ?? .zero
        else { return false }
        let segment = SegmentFiles(place, file.baseOffset, .sealed)
        log.deletedFiles.add(segment, dueMilliseconds: 0, unrecordedEnd: firstSegment)
        return true
    }

    /// An orderly stop ends all swaps. So one that is found afterwards is old, and must replace nothing.
    private mutating func dropLeftoverSwaps(_ files: inout [LogFileName]) throws(IOError) {
        guard audit.closedEndOffset != nil else { return }
        for file in files where file.kind == .log && file.suffix == .swap {
            let names = try names()
            try RecordRemoval(.leftover, from: place).removeFile(
                place.filePath(.log, file.baseOffset, suffix: .swap))
            try names.sync()
            files.removeAll { $0 == file }
        }
    }

    private mutating func dropLeftovers(among bases: inout Set<Offset>) throws {
        let search = LeftoverSegments(
            opening: opening, place: place, context: context, records: audit.records)
        let expired = search.expired(among: bases.sorted())
        try dropSegments(expired[...], RecordRemoval(.retention, from: place))
        bases.subtract(expired)
        let covered = try search.covered(among: bases.sorted())
        try dropSegments(covered[...], RecordRemoval(.leftover, from: place))
        bases.subtract(covered)
    }

    /// The offset after the last batch of a `.swap` file, a compacted segment not yet renamed into place.
    private func swapEndOffset(_ baseOffset: Offset) throws -> Offset {
        let file = try fileSystem.open(place.filePath(.log, baseOffset, suffix: .swap), .read)
        var scanner = BatchScanner(file: file, from: 0, to: try file.byteCount(), buffer: context.buffer)
        var end = baseOffset
        do throws(LogError) {
            while let header = try scanner.next() { end = header.nextOffset }
        } catch {
            // Treat a corrupt `.swap` file as empty, so it replaces no later segment. Rethrow I/O errors.
            guard case .corrupt = error else { throw error }
            return baseOffset
        }
        return end
    }
}
