internal import SystemIO

/// The entries of an active segment's indexes that were not durable at some moment.
struct UnsyncedIndexes {
    private let segment: LogSegment
    private var offsets: MappedIndex.Unsynced?
    private var times: MappedIndex.Unsynced?
    private let transactions: TransactionIndex.Unsynced?
    /// The mappings count until they are synced, even if the segment is closed meanwhile.
    private var claim: FileClaim?

    init(of segment: LogSegment) {
        self.segment = segment
        offsets = segment.openedOffsetIndex?.unsynced
        times = segment.openedTimeIndex?.unsynced
        transactions = segment.openedTransactionIndex?.unsynced
        if !isEmpty { claim = segment.claim }
    }

    var isEmpty: Bool { offsets == nil && times == nil && transactions == nil }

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
        if offsets != nil, let index = segment.openedOffsetIndex { syncs.add(try index.fileToChange()) }
        if times != nil, let index = segment.openedTimeIndex { syncs.add(try index.fileToChange()) }
        try transactions?.add(to: syncs)
        syncs.onSynced = { noteSynced() }
        return syncs
    }

    /// Tells the indexes, on their lane, that these entries are durable.
    func noteSynced() {
        if let offsets { segment.openedOffsetIndex?.noteSynced(offsets) }
        if let times { segment.openedTimeIndex?.noteSynced(times) }
        if let transactions { segment.openedTransactionIndex?.noteSynced(transactions) }
    }
}
