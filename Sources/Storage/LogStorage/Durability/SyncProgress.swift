internal import Base
internal import RecordFormat

/// How far a log is durable, from the syncs of its files and the writes of the journal, which complete in
/// any order.
///
/// Syncs count in the order in which they began. Journal entries count when everything before them is
/// durable, including the name of their segment.
struct SyncProgress {
    /// Why a sync was started.
    enum Purpose {
        /// Appends wait for this sync of the active segment.
        case appends
        /// A sync of the active segment for the journal, which has the same records.
        case journal
        /// The files of a roll: the previous segment, its indexes, and the new segment's name.
        case roll
        /// The files and names of a new log.
        case creation
        /// The indexes of an active segment that is synced, and is to be closed.
        case indexes

        var isOfActiveSegment: Bool { self == .appends || self == .journal }
    }

    /// One or more syncs in flight, which together make the log durable below `endOffset`.
    struct Ticket {
        let token: UInt64
        let purpose: Purpose
        var endOffset: Offset
        let start: UInt64
        let files: FileSyncs?
        var remainingCount: Int
    }

    /// The records below this offset survive a power failure.
    private(set) var syncedEndOffset: Offset
    /// The records below this offset are durable without the journal.
    private(set) var segmentEndOffset: Offset
    /// Oldest first. There is at most one of the active segment: Linux reports a failed write-back to only
    /// one of two overlapping syncs of a descriptor.
    private(set) var tickets: [Ticket] = []
    private(set) var isSyncingActiveSegment = false
    /// The latest offsets that the journal has got without a gap, and how far they are durable there.
    private var stagedOffsets: Range<Offset>
    private var journaledEndOffset: Offset
    /// The tickets that are not of the active segment.
    private var fileTicketCount = 0

    init(syncedEndOffset: Offset) {
        self.syncedEndOffset = syncedEndOffset
        segmentEndOffset = syncedEndOffset
        stagedOffsets = syncedEndOffset..<syncedEndOffset
        journaledEndOffset = syncedEndOffset
    }

    /// What `syncedEndOffset` will be when all that is under way has completed.
    var coveredEndOffset: Offset {
        let known = max(syncedEndOffset, stagedOffsets.upperBound)
        return tickets.isEmpty ? known : max(known, tickets[tickets.count - 1].endOffset)
    }

    var isIdle: Bool { tickets.isEmpty && !awaitsJournal }

    var awaitsJournal: Bool { syncedEndOffset < stagedOffsets.upperBound }

    /// Whether the files of a roll, the creation or the indexes are being synced.
    var hasUnsyncedFiles: Bool { fileTicketCount > 0 }

    // MARK: Syncs

    mutating func add(_ ticket: Ticket) {
        if ticket.purpose.isOfActiveSegment {
            invariant(!isSyncingActiveSegment, "two syncs of the active segment overlap")
            isSyncingActiveSegment = true
        } else {
            fileTicketCount += 1
            // A roll syncs the same file again, and may be the one that gets the error.
            for index in tickets.indices where tickets[index].purpose.isOfActiveSegment {
                tickets[index].endOffset = segmentEndOffset
            }
        }
        tickets.append(ticket)
    }

    /// This is a plain loop because `firstIndex(where:)` allocates in debug builds, and tests check that
    /// appends do not allocate.
    func index(of token: UInt64) -> Int? {
        var index = 0
        while index < tickets.count {
            if tickets[index].token == token { return index }
            index += 1
        }
        return nil
    }

    /// One sync of the ticket at `index` has succeeded.
    /// - Returns: the ticket if that was its last.
    mutating func completeSync(at index: Int) -> Ticket? {
        invariant(tickets[index].remainingCount > 0, "a sync has completed twice")
        tickets[index].remainingCount -= 1
        let ticket = tickets[index]
        guard ticket.remainingCount == 0 else { return nil }
        if ticket.purpose.isOfActiveSegment { isSyncingActiveSegment = false }
        // Removing the first element is cheap: there is one ticket for the active segment and one per roll.
        while !tickets.isEmpty, tickets[0].remainingCount == 0 {
            segmentEndOffset = max(segmentEndOffset, tickets[0].endOffset)
            if !tickets[0].purpose.isOfActiveSegment { fileTicketCount -= 1 }
            tickets.remove(at: 0)
        }
        update()
        return ticket
    }

    /// Keeps a ticket from making anything durable, because the write before its sync has failed.
    mutating func voidTicket(at index: Int) { tickets[index].endOffset = segmentEndOffset }

    /// Forgets all that is under way. Nothing more becomes durable.
    mutating func cancel() {
        tickets.removeAll()
        isSyncingActiveSegment = false
        fileTicketCount = 0
        stagedOffsets = syncedEndOffset..<syncedEndOffset
        journaledEndOffset = syncedEndOffset
    }

    /// The caller has synced all of the log's files itself.
    mutating func noteSynced(through offset: Offset) {
        segmentEndOffset = max(segmentEndOffset, offset)
        update()
    }

    /// The log ends at `endOffset` after a truncation.
    mutating func truncate(to endOffset: Offset) {
        for index in tickets.indices { tickets[index].endOffset = min(tickets[index].endOffset, endOffset) }
        syncedEndOffset = min(syncedEndOffset, endOffset)
        segmentEndOffset = min(segmentEndOffset, endOffset)
        journaledEndOffset = min(journaledEndOffset, endOffset)
        stagedOffsets = min(stagedOffsets.lowerBound, endOffset)..<min(stagedOffsets.upperBound, endOffset)
    }

    // MARK: The journal

    /// Whether an entry that begins at `offset` would make all records up to its end durable.
    func isAnchored(at offset: Offset) -> Bool {
        fileTicketCount == 0 && runStart(for: offset) <= syncedEndOffset
    }

    private func runStart(for offset: Offset) -> Offset {
        offset == stagedOffsets.upperBound ? stagedOffsets.lowerBound : offset
    }

    /// The journal has taken `offsets`, which begin at `coveredEndOffset`.
    mutating func noteStaged(_ offsets: Range<Offset>) {
        invariant(offsets.lowerBound >= stagedOffsets.upperBound, "the journal has taken offsets twice")
        stagedOffsets = runStart(for: offsets.lowerBound)..<offsets.upperBound
    }

    mutating func noteJournaled(through offset: Offset) {
        journaledEndOffset = max(journaledEndOffset, min(offset, stagedOffsets.upperBound))
        update()
    }

    private mutating func update() {
        syncedEndOffset = max(syncedEndOffset, segmentEndOffset)
        if fileTicketCount == 0, stagedOffsets.lowerBound <= syncedEndOffset {
            syncedEndOffset = max(syncedEndOffset, journaledEndOffset)
        }
    }
}
