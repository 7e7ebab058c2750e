internal import Base
internal import RecordFormat
internal import SystemIO

/// A write that the lane may not make itself: the tail, a group of appends, their aborted transactions, and
/// the index entries of earlier groups. Any of them may be missing.
final class WriteStep: LogStep {
    private let group: AppendGroup
    private let writesTail: Bool
    private var extent = SegmentExtent()
    private var target: (file: any File, position: Int64, slices: [BufferSlice])?
    private var aborts: TransactionIndexWrite?
    /// A copy of the transaction index, if the lane has not loaded that yet.
    private var transactions: TransactionIndex?
    private var entries: (indexes: SegmentIndexes, list: [IndexEntry])?

    var kind: StepKind { .write }
    var byteCount: Int { group.byteCount }

    init(_ group: AppendGroup, writesTail: Bool = true) {
        (self.group, self.writesTail) = (group, writesTail)
    }

    func begin(_ log: PartitionLog) throws(LogError) -> Bool {
        let (writer, files) = (log.writer, log.writer.active.segment.files)
        let active = writer.active
        extent = active.extent(ofByteCount: group.byteCount, endOffset: group.endOffset)
        let tail = writesTail ? writer.durability.tailContents : nil
        if tail != nil || !group.isEmpty {
            invariant(
                tail.map { $0.position + Int64($0.bytes.byteCount) == extent.position } ?? true,
                "a write to \(files.path) does not follow the tail")
            let slices = tail.map { [$0.bytes] + group.batches } ?? group.batches
            target = (active.file, tail?.position ?? extent.position, slices)
        }
        if !group.aborts.isEmpty, files.transactions.isLoaded {
            aborts = try log.directory.writing { try files.transactions.prepareWrite(of: group.aborts) }
        } else if !group.aborts.isEmpty {
            transactions = files.transactions.copy(
                at: .log(log.place.copy(), .transactionIndex, files.baseOffset))
        }
        if active.unstoredEntryCount >= writer.executor.entriesPerStep, active.isOpen {
            let list = active.takeEntries()
            entries = files.indexes.map { ($0.copy(in: log.place.copy()), list) }
        }
        return target != nil || entries != nil
    }

    func perform() throws {
        if let (indexes, list) = entries { for entry in list { indexes.store(entry) } }
        if let (file, position, slices) = target { try file.write(slices, at: position) }
        if let transactions { aborts = try transactions.prepareWrite(of: group.aborts) }
        try aborts?.perform()
    }

    func finish(_ log: PartitionLog, failure: LogError?) {
        let (writer, files) = (log.writer, log.writer.active.segment.files)
        if let entries { files.indexes = entries.indexes.copy(in: log.place) }
        if let transactions {
            files.openedTransactions = transactions.copy(
                at: .log(log.place, .transactionIndex, files.baseOffset))
        }
        if let aborts { files.transactions.adopt(aborts) }
        guard failure == nil, target != nil else { return }
        writer.durability.dropTail()
        if group.isEmpty { return }
        invariant(extent.position == writer.active.segment.byteCount, "\(files.path) has changed in a write")
        let end = extent.position + Int64(extent.byteCount)
        log.directory.noteAllocation(max(end - max(writer.active.allocatedByteCount, extent.position), 0))
        writer.durability.noteInFile(group.batches, extent)
        writer.noteWritten(group)
    }
}
