internal import Base
internal import RecordFormat
internal import Synchronization
internal import SystemIO

/// A write of a log's tail and of its first pending appends, on a thread of the disk. The appends stay
/// pending until the lane has taken its result.
struct OffloadedWrite {
    let job: OffloadedJob
    let token: CompletionToken
    let sliceCount: Int
    let extent: SegmentExtent
    let start: UInt64
    /// The bytes that waited for the disk at the start, with its own.
    let queuedByteCount: Int
    var hasEnded = false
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

    /// Whether further appends would only pile up.
    var isCongested: Bool {
        guard let write = offloaded else { return false }
        let allowance = UInt64(clamping: write.queuedByteCount) * Self.nanosecondsPerByte
        return disk.directory.offloadedByteCount.load(ordering: .relaxed) > Self.congestedByteCount
            && disk.now - write.start > Self.overdueNanoseconds + allowance
    }

    /// Brings this log's part of `LogDirectory.offloadedByteCount` up to date.
    func countOffloadedBytes() {
        let count = offloaded == nil ? 0 : pendingByteCount
        let change = count - exchange(&countedByteCount, with: count)
        disk.directory.offloadedByteCount.add(change, ordering: .relaxed)
    }

    func offload(_ batches: [BufferSlice], _ extent: SegmentExtent) {
        let (file, token, unwritten) = (file, newToken(), tail.contents)
        let slices = unwritten.map { [$0.bytes] + batches } ?? batches
        let position = unwritten?.position ?? extent.position
        invariant(position + Int64(tail.byteCount) == extent.position, "an append does not follow the tail")
        let job = OffloadedJob { () throws(IOError) in try file.write(slices, at: position) }
        offloaded = OffloadedWrite(
            job: job, token: token, sliceCount: batches.count, extent: extent, start: disk.now,
            queuedByteCount: disk.directory.offloadedByteCount.load(ordering: .relaxed) + extent.byteCount)
        disk.jobCount += 1
        countOffloadedBytes()
        queue?.perform(job, on: file, token, self)
    }

    /// Stops tracking the write in flight, without waiting for it.
    func takeOffloadedWrite() -> OffloadedWrite? {
        guard let write = offloaded.take() else { return nil }
        disk.jobCount -= 1
        countOffloadedBytes()
        return write
    }

    /// Blocks until a write whose appends were lost has ended, so that it cannot follow the cut.
    func awaitLostWrite() { if hasFailed { _ = takeOffloadedWrite()?.job.finish() } }

    func startUpkeep() {
        guard upkeepToken == nil, hasFile, let queue, let job = segment.makeUpkeepJob() else { return }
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
