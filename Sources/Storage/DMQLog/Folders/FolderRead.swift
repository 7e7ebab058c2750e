internal import Base
internal import RecordFormat

/// One read of a partition folder. It waits for the disk, so it runs on the folder's thread.
struct FolderRead: Sendable {
    let firstOffset: Offset
    private let contents: FolderContents
    private let start: ReadStart
    private let isolation: ReadIsolation
    private var scanner: FolderScanner
    /// Found at the first transactional batch, so that other logs are read only once.
    private var outcomes: TransactionOutcomes?
    /// The last batch before `firstOffset`, until a later one shows that it really ends there.
    private var passed: StoredBatch?

    init(_ contents: FolderContents, from start: ReadStart, _ isolation: ReadIsolation) {
        (self.contents, self.start, self.isolation) = (contents, start, isolation)
        firstOffset = if case .offset(let offset) = start { Offset(offset) } else { contents.startOffset }
        scanner = FolderScanner(contents, from: firstOffset)
    }

    /// The wanted ones among the next batches, which may be none. Nil at the end.
    mutating func nextBatches() throws(DurableLogError) -> [StoredBatch]? {
        try contents.refuseIfInUse()
        if start == .end { return nil }
        if firstOffset < contents.startOffset { throw try outOfRange() }
        var (batches, byteCount): ([StoredBatch], Int) = ([], 0)
        while byteCount < StoredBatch.readByteCount {
            let before = scanner
            do throws(DurableLogError) {
                guard let batch = try scanner.next() else {
                    try passed?.verify()
                    if firstOffset > max(scanner.endOffset, contents.startOffset) { throw try outOfRange() }
                    return batches.isEmpty ? nil : batches
                }
                byteCount += batch.header.byteCount
                guard batch.header.nextOffset > firstOffset else {
                    passed = batch
                    continue
                }
                if batch.header.baseOffset > firstOffset { try passed?.verify() }
                passed = nil
                switch try outcome(of: batch, from: before) {
                case .visible: batches.append(batch)
                case .aborted: continue
                case .open:
                    scanner = before
                    return batches.isEmpty ? nil : batches
                }
            } catch {
                // The reader gets the earlier batches first, and the next call meets the error again.
                scanner = before
                if batches.isEmpty { throw error }
                break
            }
        }
        return batches
    }

    private mutating func outcome(of batch: StoredBatch, from place: FolderScanner) throws(DurableLogError)
        -> TransactionOutcomes.Outcome
    {
        let attributes = batch.header.attributes
        guard isolation == .committed, attributes.isTransactional, !attributes.isControl else {
            return .visible
        }
        let known = outcomes ?? TransactionOutcomes(scanning: place)
        outcomes = known
        return try known.outcome(of: batch.header)
    }

    private func outOfRange() throws(DurableLogError) -> DurableLogError {
        var last = FolderScanner(contents, from: Offset(.max))
        while try last.next() != nil {}
        let (start, end) = (contents.startOffset.rawValue, last.endOffset.rawValue)
        return .offsetOutOfRange(offset: firstOffset.rawValue, available: start..<max(start, end))
    }
}

/// The place of a reader in a `PartitionFolder`.
struct FolderCursor: BatchCursor {
    private let folder: PartitionFolder
    private var read: FolderRead

    init(_ folder: PartitionFolder, _ read: FolderRead) { (self.folder, self.read) = (folder, read) }

    var firstOffset: Offset { read.firstOffset }

    mutating func nextBatches() async throws(DurableLogError) -> [StoredBatch] {
        while !Task.isCancelled {
            let (batches, advanced) = try await folder.perform { [read] in
                var read = read
                return (try read.nextBatches(), read)
            }
            read = advanced
            guard let batches else { return [] }
            if !batches.isEmpty { return batches }
        }
        throw .cancelled
    }
}
