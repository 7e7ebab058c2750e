internal import SystemIO

/// The entries of an active segment's indexes that were not durable at some moment.
struct UnsyncedIndexes {
    private let files: SegmentFiles
    private var offsets: MappedIndex.Unsynced?
    private var times: MappedIndex.Unsynced?
    private let transactions: TransactionIndex.Unsynced?
    /// The mappings count until they are synced, even if the segment is closed meanwhile.
    private var claim: FileClaim?

    init(of segment: LogSegment) {
        files = segment.files
        offsets = files.indexes?.offsets.unsynced
        times = files.indexes?.times.unsynced
        transactions = files.openedTransactions?.unsynced
        if !isEmpty { claim = files.claim }
    }

    var isEmpty: Bool { offsets == nil && times == nil && transactions == nil }

    /// The error that has kept an index from growing, if the disk may have failed.
    var failure: IOError? { files.indexes.flatMap { $0.offsets.failure ?? $0.times.failure } }

    /// Syncs them, on any thread.
    mutating func sync() throws(IOError) {
        try offsets?.sync()
        try times?.sync()
        try transactions?.sync()
        if transactions == nil { claim = nil }
    }

    /// Opens their files for syncs through the lane's queue, after which they count as synced.
    func prepareSyncs() throws(IOError) -> FileSyncs {
        let syncs = FileSyncs()
        if offsets != nil, let index = files.indexes?.offsets { syncs.add(try index.fileToChange()) }
        if times != nil, let index = files.indexes?.times { syncs.add(try index.fileToChange()) }
        try transactions?.add(to: syncs)
        syncs.onSynced = { noteSynced() }
        return syncs
    }

    /// Tells the indexes, on their lane, that these entries are durable.
    func noteSynced() {
        if let offsets { files.indexes?.offsets.noteSynced(offsets) }
        if let times { files.indexes?.times.noteSynced(times) }
        if let transactions { files.openedTransactions?.noteSynced(transactions) }
    }
}
