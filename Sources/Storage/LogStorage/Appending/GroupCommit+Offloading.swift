internal import Base
internal import RecordFormat
internal import Synchronization
internal import SystemIO

/// A job that changes a log's files on a thread of the disk.
struct OffloadedWrite {
    enum Content {
        /// The tail and the first pending appends, which stay pending until the lane has taken the result.
        case appends(sliceCount: Int, SegmentExtent, aborts: TransactionIndexWrite?)
        case roll(QueuedRoll)
    }

    let job: OffloadedJob
    let token: CompletionToken
    let content: Content
    let start: UInt64
    /// The bytes that waited for the disk at the start, with its own.
    let queuedByteCount: Int
    var hasEnded = false

    var sliceCount: Int { if case .appends(let count, _, _) = content { count } else { 0 } }
}

// On a node with several disks the lane does not write segments itself; see `AppendQueue.offloadsWrites`.
// A log has one write in flight, so that its file has no holes. Later appends wait and share the next one.
extension GroupCommit {
    /// A write to the page cache that takes longer is not merely throttled: the kernel pauses for 200 ms.
    private static let overdueNanoseconds: UInt64 = 500_000_000
    /// A disk that works off its queue at 10 MB a second is only busy, and its producers wait.
    private static let nanosecondsPerByte: UInt64 = 100
    /// Pending appends hold the memory of their requests, which the other disks need too.
    private static let congestedByteCount = 16 << 20

    /// The metadata log stays on the lane, because a node cannot serve without that disk anyway. So does the
    /// copy of a move, which has no topic ID yet.
    var offloadsWrites: Bool { disk.offloadsWrites && log?.topicID?.isReserved == false }

    /// For how long the oldest sync or offloaded write has been in flight, in nanoseconds; 0 without one.
    var requestAge: UInt64 {
        let now = disk.now
        return now - min(progress.tickets.first?.start ?? now, offloaded?.start ?? now)
    }

    /// Whether further appends would only pile up.
    var isCongested: Bool {
        guard let write = offloaded else { return false }
        let allowance = UInt64(clamping: write.queuedByteCount) * Self.nanosecondsPerByte
        return disk.directory.offloadedByteCount.load(ordering: .relaxed) > Self.congestedByteCount
            && disk.now - write.start > Self.overdueNanoseconds + allowance
    }

    /// Brings this log's part of `LogDirectory.offloadedByteCount` up to date.
    func countOffloadedBytes() {
        let count = offloaded == nil ? 0 : rolls.reduce(pendingByteCount) { $0 + $1.byteCount }
        let change = count - exchange(&countedByteCount, with: count)
        disk.directory.offloadedByteCount.add(change, ordering: .relaxed)
    }

    func offload(_ batches: [BufferSlice], _ extent: SegmentExtent) throws(IOError) {
        let (file, unwritten, aborts) = (file, tail.contents, try takeAborts())
        let slices = unwritten.map { [$0.bytes] + batches } ?? batches
        let position = unwritten?.position ?? extent.position
        invariant(position + Int64(tail.byteCount) == extent.position, "an append does not follow the tail")
        let job = OffloadedJob { () throws(IOError) in
            try file.write(slices, at: position)
            try aborts?.perform()
        }
        submit(
            track(
                job, .appends(sliceCount: batches.count, extent, aborts: aborts), byteCount: extent.byteCount)
        )
    }

    private func takeAborts() throws(IOError) -> TransactionIndexWrite? {
        if segment.unwrittenAborts.isEmpty { return nil }
        return try segment.transactionIndex.prepareWrite(of: exchange(&segment.unwrittenAborts, with: []))
    }

    /// Writes the aborted transactions of the pending appends on this thread.
    func writeAborts() throws(IOError) {
        if let write = try takeAborts() { try segment.transactionIndex.perform(write) }
    }

    /// Makes `job` the write in flight.
    func track(_ job: OffloadedJob, _ content: OffloadedWrite.Content, byteCount: Int) -> OffloadedWrite {
        let write = OffloadedWrite(
            job: job, token: newToken(), content: content, start: disk.now,
            queuedByteCount: disk.directory.offloadedByteCount.load(ordering: .relaxed) + byteCount)
        offloaded = write
        disk.jobCount += 1
        countOffloadedBytes()
        return write
    }

    func submit(_ write: OffloadedWrite) { queue?.perform(write.job, on: file, write.token, self) }

    /// Blocks until a write has ended, and takes over the files and index entries that it has made.
    /// - Returns: its error.
    func finish(_ write: OffloadedWrite) -> IOError? {
        let error = write.job.finish()
        switch write.content {
        case .appends(_, _, let aborts): if let aborts { segment.transactionIndex.adopt(aborts) }
        case .roll(let roll): takeResults(of: roll)
        }
        return error
    }

    /// Stops tracking the write in flight, without waiting for it.
    func takeOffloadedWrite() -> OffloadedWrite? {
        guard let write = offloaded.take() else { return nil }
        disk.jobCount -= 1
        countOffloadedBytes()
        return write
    }

    /// Blocks until a write whose appends were lost has ended, so that it cannot follow the cut.
    func awaitLostWrite() { if hasFailed, let write = takeOffloadedWrite() { _ = finish(write) } }

    func startUpkeep() {
        guard upkeepToken == nil, rolls.isEmpty, hasFile, let queue, let job = segment.makeUpkeepJob() else {
            return
        }
        let token = newToken()
        upkeepToken = token
        disk.jobCount += 1
        queue.perform(job, on: file, token, self)
    }

    func forgetUpkeep() { if upkeepToken.take() != nil { disk.jobCount -= 1 } }

    func endUpkeep() {
        segment.endUpkeepJob()
        forgetUpkeep()
    }

    /// The queue has performed a job.
    func noteJobEnded(_ token: CompletionToken) {
        if token == upkeepToken {
            endUpkeep()
            noteFlush()
        } else if token == offloaded?.token {
            offloaded?.hasEnded = true
            if hasFailed { awaitLostWrite() } else { noteFlush() }
        }
    }
}

extension PartitionLog {
    /// Whether threads of the disk write the log, so that appends may stay unwritten after a flush.
    public var offloadsWrites: Bool { commit.offloadsWrites }

    /// Whether the end of the process would lose records that count as written.
    public var hasUnsyncedTail: Bool { !commit.tail.isEmpty && syncedEndOffset < writtenEndOffset }

    /// Throws while the disk does not answer and the lane has other disks to serve. A change may need a file
    /// that the lane creates or truncates itself.
    func checkDiskAnswers() throws(LogError) {
        guard commit.offloadsWrites, directory.activity.isHangingNow || commit.isCongested else { return }
        throw .diskHangs(path: directory.path)
    }
}

extension IOError {
    /// Whether an operation on the way of an append was only refused: the disk is full, descriptors have run
    /// out, or the log's folder was removed. What was written before can still be synced.
    var sparesEarlierAppends: Bool {
        meansNoRoom
            || operation != .sync && operation != .syncDirectory && (meansNoHandle || errno == .noSuchFile)
    }
}
