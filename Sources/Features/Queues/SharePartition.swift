internal import Base
public import KafkaProtocol

/// The records of one partition as one share group sees them (KIP-932). The partition's leader feeds it with
/// what the log contains, and stores the changes that it returns.
///
/// | state | event | next |
/// | --- | --- | --- |
/// | unread | `admit` | blocked behind its key, delayed, or ready |
/// | blocked | the end of the key's previous record is stored | delayed or ready |
/// | delayed | its time comes | ready |
/// | ready | `acquire` | locked |
/// | locked | accepted | finished |
/// | locked | released, or the lock expires | delayed or ready; after the last attempt as if rejected |
/// | locked | rejected | archiving; finished if the group has no dead-letter topic |
/// | archiving | its dead letter is durable | finished |
///
/// Finished records take no memory, so a stuck record does not hold up those behind it.
public final class SharePartition {
    /// Why a record gets a dead letter.
    public struct Failure: Equatable, Sendable {
        public let deliveryCount: Int16
        /// False if it has run out of attempts.
        public let isRejected: Bool
        /// What the last worker has said, or why it could say nothing.
        package internal(set) var report: FailureReport?
        var isStored = false
    }

    /// Changes on their way to the share coordinator.
    public struct Write {
        public internal(set) var state = StoredState()
        /// Keys whose next records wait for this write. If they went ahead and the write were lost, a new
        /// leader would deliver the previous ones after them.
        var finishedKeys: [UInt64] = []
    }

    /// With so many unwritten dead letters, deliveries pause.
    static let archivingLimit = 10_000
    /// Only so many unwritten dead letters keep their error output, and their report over a change of
    /// leaders.
    private static let outputLimit = 1000
    private static let storedReportLimit = 100
    /// The runs that one call handles, or one write collects while the log is read.
    private static let stepLimit = 10_000

    public var rules: QueueRules
    /// The first offset that has not been read from the log.
    public private(set) var nextOffset: Int64
    /// Records before this offset may have been admitted whatever the outcome of their transactions.
    public var uncheckedEndOffset: Int64 = 0
    private var logStartOffset: Int64 = 0
    private var deadCount: Int64
    private var expiredCount: Int64

    /// All records that are blocked, delayed, ready, locked or archiving.
    private var unfinished = OffsetSet()
    private var keys = KeyOrder()
    /// Records before their first delivery, by the wall clock.
    private var delayed = DelayedRecords()
    /// Records after a failed attempt, by the monotonic clock.
    private var backingOff = DelayedRecords()
    /// With the number of deliveries so far.
    var ready = RunMap<Int16>()
    var locks = RecordLocks()
    /// Records that come in portions from now on, with the size of their last unlimited delivery.
    var suspects = RunMap<Int>()
    private(set) var archiving = RunMap<Failure>()

    /// What earlier leaders have stored about unread records: those that need no delivery, and failed ones.
    private var settledAhead = OffsetSet()
    private var failedAhead = RunMap<StoredRecord>()

    private var unstored = Write()
    private var writtenStartOffset: Int64
    private var random: SeededGenerator

    /// - Parameters:
    ///   - initialOffset: where the group begins if `stored` has no start offset.
    ///   - seed: for the jitter of back-offs.
    public init(_ stored: StoredState, initialOffset: Int64 = 0, rules: QueueRules, seed: UInt64) {
        self.rules = rules
        nextOffset = stored.startOffset >= 0 ? stored.startOffset : initialOffset
        writtenStartOffset = stored.startOffset
        deadCount = stored.deadCount
        expiredCount = stored.expiredCount
        random = SeededGenerator(seed: seed)
        for run in stored.records.all {
            let count = run.value.deliveryCount
            if run.value.state == .archiving {
                let failure = Failure(
                    deliveryCount: count, isRejected: count < rules.deliveryLimit, report: run.value.report,
                    isStored: true)
                archiving.set(run.offsets, to: failure)
                unfinished.insert(run.offsets)
            }
            if run.value.isFinished || run.value.state == .archiving {
                settledAhead.insert(run.offsets)
            } else {
                failedAhead.set(run.offsets, to: run.value)
            }
        }
        advance(to: nextOffset)
    }

    /// The first unfinished offset.
    public var startOffset: Int64 { min(unfinished.first?.offsets.lowerBound ?? .max, nextOffset) }
    public var readyCount: Int { ready.offsetCount }
    /// The entries that grow as the log is read ahead of deliveries. The caller limits them.
    public var postponedCount: Int {
        delayed.runCount + backingOff.runCount + keys.blockedCount + ready.runCount
    }
    /// About the memory that those entries take, and the part of it that order per key takes.
    public var postponedByteCount: Int {
        32 * (delayed.runCount + backingOff.runCount + ready.runCount + suspects.runCount) + keys.byteCount
    }
    public var keyByteCount: Int { keys.byteCount }
    /// When the last delayed record is due, on the wall clock.
    public func latestDeliveryTime(_ now: QueueMoment) -> Int64 {
        if backingOff.runCount == 0 { return delayed.latestTime }
        let wait = backingOff.latestTime.subtractingSaturated(now.monotonic)
        return max(delayed.latestTime, now.wallClock.addingSaturated(wait))
    }
    /// Whether forgetting this object would lose nothing.
    public var isAtRest: Bool { locks.recordCount == 0 && archiving.isEmpty && !hasChanges }

    /// - Parameter endOffset: up to where the group may read the log.
    public func figures(endOffset: Int64) -> QueueFigures {
        var figures = QueueFigures()
        let unread = max(0, max(0, endOffset - nextOffset) - Int64(settledAhead.offsetCount))
        let postponed = unfinished.offsetCount - readyCount - locks.recordCount - archiving.offsetCount
        // Lines keep deleted records until it is their turn.
        figures.blocked = Int64(min(keys.blockedCount, postponed))
        figures.delayed = Int64(postponed) - figures.blocked
        figures.waiting = unread + Int64(readyCount) + figures.blocked
        figures.inFlight = Int64(locks.recordCount)
        figures.archiving = Int64(archiving.offsetCount)
        figures.dead = deadCount
        figures.expired = expiredCount
        figures.blockingKey = keys.blockingKey
        return figures
    }

    // MARK: Reading the log

    /// False while too many changes wait to be stored.
    public var mayRead: Bool { unstored.state.records.runCount < Self.stepLimit }

    /// Takes the next records of the log, at most one batch. Unread offsets before them are skipped.
    ///
    /// - Parameters:
    ///   - time: the earliest delivery, on the wall clock.
    ///   - key: of a single record that is to be delivered in order.
    public func admit(_ offsets: Range<Int64>, time: Int64 = 0, key: [UInt8]? = nil, _ now: QueueMoment) {
        skip(to: offsets.lowerBound)
        while nextOffset < offsets.upperBound {
            let open = settledAhead.prefix(of: nextOffset..<offsets.upperBound).offsets
            let (part, failed) = failedAhead.prefix(of: open)
            let record = KeyOrder.Blocked(
                offset: part.lowerBound, time: max(time, failed?.retryTime ?? 0),
                deliveryCount: failed?.deliveryCount ?? 0)
            unfinished.insert(part)
            if key.map({ keys.add(record, key: $0) }) ?? true {
                schedule(part, deliveryCount: record.deliveryCount, at: record.time, now)
            }
            advance(to: part.upperBound)
        }
    }

    /// Finishes the unread offsets before `offset`: markers, aborted records, and gaps left by compaction.
    public func skip(to offset: Int64) {
        if offset <= nextOffset { return }
        for part in settledAhead.gaps(in: nextOffset..<offset) {
            unstored.state.note(part, StoredRecord(deliveryCount: 0, state: .archived))
        }
        advance(to: offset)
    }

    private func advance(to offset: Int64) {
        nextOffset = offset
        if let run = settledAhead.first(from: offset), run.offsets.lowerBound == offset {
            nextOffset = run.offsets.upperBound
        }
        settledAhead.remove(0..<nextOffset)
        failedAhead.remove(0..<nextOffset)
    }

    /// Finishes the ready records among `offsets`, which have turned out to be compacted or aborted.
    public func discard(_ offsets: Range<Int64>) {
        for run in ready.runs(in: offsets) { finish(run.offsets, as: .archived, deliveryCount: run.value) }
        ready.remove(offsets)
    }

    /// Finishes the records that the log has deleted. Members may still acknowledge those that they hold.
    public func trim(to offset: Int64) {
        if offset <= logStartOffset { return }
        logStartOffset = offset
        if offset <= startOffset { return }
        delayed.removeAll(before: offset)
        backingOff.removeAll(before: offset)
        for part in settledAhead.gaps(in: min(nextOffset, offset)..<offset) { countExpired(part) }
        skip(to: offset)
        ready.remove(0..<offset)
        for run in unfinished.runs(in: 0..<offset) {
            for part in locks.byOffset.gaps(in: run.offsets).flatMap(archiving.gaps) {
                countExpired(part)
                finish(part, as: .archived, deliveryCount: 0)
            }
        }
    }

    private func countExpired(_ offsets: Range<Int64>) {
        expiredCount = expiredCount.addingSaturated(Int64(offsets.count))
    }

    // MARK: Time

    /// When `advanceTime` has work next, on the monotonic clock; `Int64.max` for never.
    public func nextDeadline(_ now: QueueMoment) -> Int64 {
        let deadline = min(locks.earliestDeadline, backingOff.earliestTime)
        if delayed.runCount == 0 { return deadline }
        let wait = delayed.earliestTime.subtractingSaturated(now.wallClock)
        return min(deadline, now.monotonic.addingSaturated(wait))
    }

    /// Ends the locks and delays whose time is over.
    public func advanceTime(_ now: QueueMoment) {
        for run in locks.removeExpired(now.monotonic) {
            retry(run.offsets, deliveryCount: run.value.deliveryCount, backsOff: true, Self.expiry, now)
        }
        var due = backingOff.takeDue(now.monotonic, limit: Self.stepLimit)
        due += delayed.takeDue(now.wallClock, limit: Self.stepLimit - due.count)
        for run in due { ready.set(run.offsets, to: run.deliveryCount) }
    }

    // MARK: Transitions

    /// Makes records ready at `time` of the wall clock, unless the log has deleted them.
    func schedule(_ offsets: Range<Int64>, deliveryCount: Int16, at time: Int64, _ now: QueueMoment) {
        if offsets.lowerBound < logStartOffset {
            countExpired(offsets.clamped(to: 0..<logStartOffset))
            finish(offsets.clamped(to: 0..<logStartOffset), as: .archived, deliveryCount: deliveryCount)
        }
        let kept = offsets.clamped(to: logStartOffset..<Int64.max)
        if time <= now.wallClock {
            ready.set(kept, to: deliveryCount)
        } else if deliveryCount == 0 {
            delayed.add(kept, deliveryCount: deliveryCount, at: time)
        } else {
            // The stored end of a back-off may come from a clock that was ahead.
            let wait = min(
                time.subtractingSaturated(now.wallClock), rules.backoffs(after: deliveryCount).upperBound)
            backingOff.add(kept, deliveryCount: deliveryCount, at: now.monotonic.addingSaturated(wait))
        }
    }

    static let expiry = FailureReport(cause: "its lock has expired")
    static let departure = FailureReport(cause: "its worker has left or disconnected")

    /// Handles a failed attempt.
    func retry(
        _ offsets: Range<Int64>, deliveryCount: Int16, backsOff: Bool, _ report: FailureReport?,
        _ now: QueueMoment
    ) {
        if deliveryCount >= rules.deliveryLimit {
            return giveUp(offsets, Failure(deliveryCount: deliveryCount, isRejected: false, report: report))
        }
        let pause = backsOff ? rules.backoff(after: deliveryCount, &random) : 0
        let time = pause > 0 ? now.wallClock.addingSaturated(pause) : 0
        unstored.state.note(
            offsets, StoredRecord(retryTime: time, deliveryCount: deliveryCount, state: .available))
        schedule(offsets, deliveryCount: deliveryCount, at: time, now)
    }

    func giveUp(_ offsets: Range<Int64>, _ failure: Failure) {
        deadCount = deadCount.addingSaturated(Int64(offsets.count))
        guard rules.writesDeadLetters else {
            return finish(offsets, as: .archived, deliveryCount: failure.deliveryCount)
        }
        var failure = failure
        if archiving.offsetCount >= Self.outputLimit { failure.report = failure.report?.withoutOutput }
        archiving.set(offsets, to: failure)
        var stored = StoredRecord(deliveryCount: failure.deliveryCount, state: .archiving)
        if archiving.offsetCount <= Self.storedReportLimit { stored.report = failure.report }
        unstored.state.note(offsets, stored)
        unstored.finishedKeys += keys.endTurns(of: offsets)
    }

    func finish(_ offsets: Range<Int64>, as state: DeliveryState, deliveryCount: Int16) {
        unfinished.remove(offsets)
        suspects.remove(offsets)
        unstored.state.note(offsets, StoredRecord(deliveryCount: deliveryCount, state: state))
        unstored.finishedKeys += keys.endTurns(of: offsets)
    }

    // MARK: Dead letters

    /// The first records whose dead letters are due. Their failure is stored, so no leader delivers them
    /// again.
    public func dueDeadLetters(from start: Int64, limit: Int) -> [(offset: Int64, failure: Failure)] {
        var due: [(offset: Int64, failure: Failure)] = []
        for run in archiving.runs(in: start..<Int64.max, limit: limit) where run.value.isStored {
            for offset in run.offsets.prefix(limit - due.count) { due.append((offset, run.value)) }
        }
        return due
    }

    /// Finishes a record whose dead letter is durable.
    public func archive(_ offset: Int64) {
        guard let failure = archiving.prefix(of: offset..<offset + 1).value else { return }
        archiving.remove(offset..<offset + 1)
        finish(offset..<offset + 1, as: .archived, deliveryCount: failure.deliveryCount)
    }

    // MARK: The progress of a redrive

    /// Finishes records without delivering them.
    public func settle(_ offsets: Range<Int64>) {
        discard(offsets)
        let unread = offsets.clamped(to: nextOffset..<Int64.max)
        unstored.state.note(unread, StoredRecord(deliveryCount: 0, state: .archived))
        settledAhead.insert(unread)
        advance(to: nextOffset)
    }

    /// All finished offsets, in ascending order.
    public var settledOffsets: [Range<Int64>] {
        unfinished.gaps(in: 0..<nextOffset) + settledAhead.all.map(\.offsets)
    }

    // MARK: Storing

    /// Whether `beginWrite` has something to store.
    public var hasChanges: Bool {
        !unstored.state.records.isEmpty || !unstored.finishedKeys.isEmpty || startOffset != writtenStartOffset
    }

    /// Returns all changes so far. Call `endWrite` before the next call.
    public func beginWrite() -> Write {
        writtenStartOffset = startOffset
        unstored.state.advance(to: startOffset, deadCount: deadCount)
        unstored.state.expiredCount = expiredCount
        return exchange(&unstored, with: Write())
    }

    /// - Parameter isStored: false if the outcome is unknown. The next write then repeats the changes.
    public func endWrite(_ write: Write, isStored: Bool, _ now: QueueMoment) {
        guard isStored else {
            unstored.state.merge(write.state)
            unstored.finishedKeys += write.finishedKeys
            writtenStartOffset = -1
            return
        }
        for stored in write.state.records.all where stored.value.state == .archiving {
            for run in archiving.runs(in: stored.offsets) {
                var failure = run.value
                failure.isStored = true
                archiving.set(run.offsets, to: failure)
            }
        }
        for key in write.finishedKeys {
            guard let next = keys.passTurn(of: key, logStartOffset: logStartOffset) else { continue }
            schedule(next.offset..<next.offset + 1, deliveryCount: next.deliveryCount, at: next.time, now)
        }
    }
}
