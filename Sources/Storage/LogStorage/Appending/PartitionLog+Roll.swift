internal import Base
internal import RecordFormat
internal import SystemIO

// A roll does not wait for syncs. They run in the background, and until they have completed no record of the
// new segment counts as synced and the recovery point does not advance.
extension PartitionLog {
    /// The segment that takes the next append. It is not in `segments` while its roll is queued.
    var lastSegment: LogSegment { commit.rolls.isEmpty ? segments.active : commit.lastRoll.segment }

    /// Ends the active segment and begins the next at the log's end.
    public func roll() throws(LogError) {
        try checkChangeable()
        try roll(now: lane.now)
    }

    /// Rolls so that the active segment can be uploaded or compacted, unless that would wait for the disk.
    public func rollUnlessBusy() throws(LogError) {
        if directory.activity.pace == .normal, !isLeavingLane, !hasFileWork { try roll() }
    }

    /// Rolls on this thread, after it has written the queued appends.
    func roll(now: Timestamp) throws(LogError) {
        try checkDiskAnswers()
        try directory.writing {
            try commit.drainWrites()
            // A write has just failed, and the log is not yet truncated to remove the lost appends.
            if cutTarget != nil { throw interruption }
            guard segments.active.byteCount > 0 else { return }
            isUntouched = false
            let roll = SegmentRoll(of: self, now: now)
            let outcome = Result {
                try roll.perform(on: segments.active, mayHoldFiles: commit.disk.mayHoldFiles)
            }
            finishRoll(roll, newSegment: roll.newSegment)
            try outcome.get()
        }
    }

    /// Rolls because an append does not fit. A log that offloads its writes only queues the roll, except near
    /// the disk's reserve, where an append must be refused before it has offsets.
    func rollForAppend(now: Timestamp) throws(LogError) {
        try admitAppend()
        let endOffset = logEndOffset
        guard commit.offloadsWrites, !segments.active.isSealed, !directory.isShortOfSpace else {
            try roll(now: now)
            // The append was validated as following the earlier ones, which the roll may have lost.
            guard logEndOffset == endOffset else { throw interruption }
            return
        }
        guard commit.rolls.count < GroupCommit.maximumRollCount else {
            throw .diskHangs(path: directory.path)
        }
        if !commit.hasFile { try reopenActiveSegment() }
        commit.enqueue(QueuedRoll(of: self, now: now))
    }

    /// Takes over the results of a roll, also of one that has failed halfway.
    func finishRoll(_ roll: SegmentRoll, newSegment: LogSegment?) {
        if roll.hasWrittenSnapshot { snapshots.noteWritten(at: roll.baseOffset, segments) }
        if let newSegment {
            invariant(roll.baseOffset == writtenEndOffset, "\(path) rolls before its appends are written")
            segments.append(newSegment)
            commit.begin(newSegment)
        }
        if let syncs = roll.syncs { commit.sync(syncs, for: .roll) }
    }
}
