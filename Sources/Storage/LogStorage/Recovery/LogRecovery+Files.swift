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
                try fileSystem.remove(LogLayout.path(place.path, entry.name))
            }
        }
        let present = Set(files)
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
                _ = try names()
                try fileSystem.remove(place.filePath(file.kind, file.baseOffset, suffix: file.suffix))
                removed = true
            case .completeSwap?: if file.kind == .log { swaps.append(file.baseOffset) }
            case nil: invariantFailed("no row of the table for \(facts)")
            }
        }
        if removed { try names().sync() }
        var bases = Set(files.filter { $0.kind == .log && $0.suffix == nil }.map(\.baseOffset))
        for swap in swaps.sorted() {
            let end = try swapEndOffset(swap)
            let covered = bases.filter { $0 > swap && $0 < end }
            try SegmentSwap.complete(swap, covered: covered.sorted(), in: place, try names())
            bases.subtract(covered)
            bases.insert(swap)
            logger.log(.info, "compaction completed", [LogField("path", place.filePath(.log, swap))])
        }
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
