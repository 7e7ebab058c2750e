internal import Base
internal import RecordFormat
internal import SystemIO

/// A roll of a log that offloads its writes, with the appends that follow it.
///
/// | state | until | meanwhile |
/// | --- | --- | --- |
/// | queued | the earlier appends are written | later appends get offsets, and `segment` counts them |
/// | running | a thread of the disk has done the `SegmentRoll` | the old segment stays the active one |
/// | done | | `segment` has files and is in the log, and `appends` are pending |
///
/// A failure in any state loses the later appends, like a failed write.
final class QueuedRoll {
    fileprivate let work: SegmentRoll
    /// The producer state before `appends`.
    fileprivate let producers: ProducerStates
    /// The new segment. It has no files before the roll is done.
    let segment: LogSegment
    private(set) var appends: [BufferSlice] = []
    private(set) var byteCount = 0
    /// The stand-in for the old segment that the disk's thread seals.
    fileprivate var twin: LogSegment?

    init(of log: PartitionLog, now: Timestamp) {
        (work, producers) = (SegmentRoll(of: log, now: now), log.producers)
        segment = LogSegment(
            baseOffset: work.baseOffset, place: log.place, byteCount: 0, isSealed: false,
            createdMilliseconds: now.rawValue, jitterMilliseconds: work.jitterMilliseconds)
    }

    func append(_ slice: BufferSlice) {
        appends.append(slice)
        byteCount += slice.byteCount
    }
}

extension GroupCommit {
    /// Each queued roll holds a copy of the producer state, which the bytes of its appends do not account
    /// for. An append that needs a further roll is refused.
    static let maximumRollCount = 100

    var lastRoll: QueuedRoll { rolls[rolls.count - 1] }

    func enqueue(_ roll: QueuedRoll) {
        rolls.append(roll)
        noteFlush()
    }

    /// Makes the job of the first queued roll, which also writes the tail. No append may be pending.
    func makeRollJob() -> OffloadedWrite {
        let (roll, twin) = (rolls[0], segment.makeTwin())
        roll.twin = twin
        // The twin ends the upkeep.
        forgetUpkeep()
        let (work, file, unwritten, mayHoldFiles) = (roll.work, file, tail.contents, disk.mayHoldFiles)
        let job = OffloadedJob { () throws(IOError) in
            if let (bytes, position) = unwritten { try file.write([bytes], at: position) }
            try work.perform(on: twin, mayHoldFiles: mayHoldFiles)
        }
        return track(job, .roll(roll), byteCount: tail.byteCount)
    }

    /// Takes over the results of a roll's job, which has ended.
    func takeResults(of roll: QueuedRoll) {
        let work = roll.work
        if let twin = roll.twin.take() { segment.adoptSealing(of: twin, deferring: work.syncs) }
        if work.newSegment == nil { log?.truncations.producersAtRoll = (work.baseOffset, roll.producers) }
        guard work.syncs != nil else { return }
        dropTail()
        if let created = work.newSegment { roll.segment.adoptFiles(of: created) }
        log?.finishRoll(work, newSegment: work.newSegment == nil ? nil : roll.segment)
    }
}
