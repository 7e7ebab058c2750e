internal import Base
internal import BrokerCore
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Verifies all data of a node, one segment at a time, so that damage is found while good copies exist. It
/// lives on the first lane, and has each log checked by the lane that owns it.
///
/// A pass takes the partitions in the order of their names, then the files of the log directories, the
/// metadata log and the bucket. The inventories store its position with each checkpoint.
final class Scrubber: @unchecked Sendable {
    // @unchecked: touched on the first lane only.

    /// What the lane of a partition reports after one step.
    private enum Progress: Sendable {
        /// A segment was verified. There is no next offset after the last one.
        case verified(next: Offset?, byteCount: Int64)
        /// The log's files were changing.
        case busy
        case failed(String)
    }

    private typealias ListedLog = (partition: TopicPartition, endOffset: Offset, byteCount: Int64)

    /// A node without a recorded pass, such as one that has just adopted its logs, begins one this soon.
    private static let firstPassMilliseconds: Int64 = 900_000
    /// The lowest pace. A node with more data reads fast enough to finish in half of the interval.
    private static let leastBytesPerSecond = Double(4 << 20)
    /// The shortest step of a paced pass, so that thousands of small logs cause no burst either.
    private static let shortestStepMilliseconds: Int64 = 10
    /// A log that cannot be checked in this many attempts is left to the next pass.
    private static let attemptLimit = 500

    private unowned let broker: BrokerLane
    private let core: LaneCore
    private let board: IntegrityBoard
    private var position = ScrubPosition()
    /// The partitions that the pass has not finished, each with its end when the pass began. A pass that
    /// followed a growing log might never end.
    private var remaining: ArraySlice<(partition: TopicPartition, endOffset: Offset)> = []
    /// Zero in a pass at full speed.
    private var nanosecondsPerByte = 0.0
    private var attemptCount = 0
    private var timer: TimerID?
    private var startMilliseconds: Int64 = 0
    /// The milliseconds between passes by which the timer was set.
    private(set) var interval: Int64 = 0

    init(_ broker: BrokerLane, _ board: IntegrityBoard) {
        self.broker = broker
        self.board = board
        core = broker.core
    }

    private var now: Int64 { core.lane.timeSource.wallClockMilliseconds() }

    private func isCurrent(_ pass: Int) -> Bool { board.state.withLock { $0.passNumber == pass } }

    func begin() {
        startMilliseconds = now
        let stored = core.logs.store.directories.map(\.checkpoints.scrubPosition)
        position = stored.max { $0.startedMilliseconds ?? 0 < $1.startedMilliseconds ?? 0 } ?? position
        board.state.withLock { $0.figures.scrub.finishedMilliseconds = position.finishedMilliseconds }
        schedulePass()
    }

    func end() {
        if let timer = timer.take() { core.lane.cancel(timer) }
        board.state.withLock { $0.passNumber += 1 }
    }

    // MARK: Passes

    /// Sets the timer for the next pass, or for the rest of one that a restart has interrupted.
    func schedulePass() {
        interval = core.settings[BrokerSettings.scrubIntervalMilliseconds]
        if let timer = timer.take() { core.lane.cancel(timer) }
        guard interval > 0, !board.state.withLock({ $0.figures.scrub.isRunning }) else { return }
        let due =
            position.startedMilliseconds?.addingSaturated(interval)
            ?? startMilliseconds.addingSaturated(min(interval, Self.firstPassMilliseconds))
        // The upper bound holds even if the clock was set back.
        let delay = position.partition == nil ? min(due.subtractingSaturated(now), interval) : 0
        timer = core.lane.schedule(afterMilliseconds: max(delay, 100)) { [self] in
            timer = nil
            if board.state.withLock({ $0.figures.scrub.isRunning }) { return }
            beginPass(Self.announcePass(on: board), isUrgent: false)
        }
    }

    /// Shows a new pass as running, which ends the present one. On any thread.
    /// - Returns: its number.
    static func announcePass(on board: IntegrityBoard) -> Int {
        board.state.withLock { state in
            state.passNumber += 1
            state.figures.scrub.isRunning = true
            state.unscrubbed = []
            state.figures.scrub.verifiedByteCount = 0
            return state.passNumber
        }
    }

    func beginUrgentPass(_ pass: Int) {
        position.partition = nil
        beginPass(pass, isUrgent: true)
    }

    private func beginPass(_ pass: Int, isUrgent: Bool) {
        broker.gatherFromAllReplicas { lane in
            lane.core.logs.all.map {
                (partition: $0.partition, endOffset: $0.logEndOffset, byteCount: $0.byteCount)
            }
        } done: { [self] lists in
            let sort = { @Sendable () -> [ListedLog] in
                lists.joined().filter { $0.partition != MetadataLog.partition }
                    .sorted { $0.partition.precedes($1.partition) }
            }
            guard lists.joined().count > SlicedWork.turnBudget else {
                return beginPass(pass, over: sort(), isUrgent: isUrgent)
            }
            core.coldReads.run(.scrubs(of: core.logs.store.onlineDirectories.first?.directory.path ?? "")) {
                _ in
                sort()
            } then: { [self] in
                beginPass(pass, over: $0, isUrgent: isUrgent)
            }
        }
    }

    private func beginPass(_ pass: Int, over logs: [ListedLog], isUrgent: Bool) {
        guard isCurrent(pass) else { return }
        let left = logs.drop { log in position.partition.map(log.partition.precedes) ?? false }
        let total: Int64 = logs.reduce(0) { $0 + $1.byteCount }
        let done: Int64 = left.reduce(total) { $0 - $1.byteCount }
        board.state.withLock {
            ($0.figures.scrub.totalByteCount, $0.figures.scrub.verifiedByteCount) = (total, done)
        }
        let needed = Double(total) * 2_000 / Double(max(interval, 1))
        nanosecondsPerByte = isUrgent ? 0 : 1e9 / max(needed, Self.leastBytesPerSecond)
        if position.partition == nil { position.startedMilliseconds = now }
        remaining = left.map { ($0.partition, $0.endOffset) }[...]
        step(pass)
    }

    private func storePosition() {
        for opened in core.logs.store.directories { opened.checkpoints.scrubPosition = position }
    }

    private func finishPass(_ pass: Int) {
        guard isCurrent(pass) else { return }
        (position.partition, position.finishedMilliseconds) = (nil, now)
        storePosition()
        let byteCount = board.state.withLock { state in
            // Another thread may have announced a pass just now.
            state.figures.scrub.isRunning = state.passNumber != pass
            state.figures.scrub.finishedMilliseconds = position.finishedMilliseconds
            state.figures.scrub.totalByteCount = state.figures.scrub.verifiedByteCount
            return state.figures.scrub.verifiedByteCount
        }
        core.logger.log(.info, "scrub finished", [LogField("bytes", byteCount)])
        schedulePass()
    }

    // MARK: Logs

    private func step(_ pass: Int) {
        guard isCurrent(pass) else { return }
        guard let (partition, endOffset) = remaining.first else { return verifyOtherFiles(pass) }
        if position.partition != partition { (position.partition, position.offset) = (partition, .zero) }
        storePosition()
        let (offset, rate, began) = (position.offset, nanosecondsPerByte, core.lane.now)
        let pace: @Sendable (Int) -> UInt64? = { [board] byteCount in
            board.state.withLock { $0.passNumber == pass } ? UInt64(Double(byteCount) * rate) : nil
        }
        broker.ask(partition, lost: Progress.busy) { owner, reply in
            Self.verify(partition, at: offset, upTo: endOffset, on: owner, pace, reply)
        } done: { [self] progress in
            guard isCurrent(pass) else { return }
            let pause = take(progress, of: partition) - Int64((core.lane.now &- began) / 1_000_000)
            core.lane.schedule(afterMilliseconds: max(pause, 0)) { [self] in step(pass) }
        }
    }

    /// - Returns: the milliseconds that the step should have taken.
    private func take(_ progress: Progress, of partition: TopicPartition) -> Int64 {
        guard case .verified(let next, let byteCount) = progress else {
            attemptCount += 1
            if attemptCount < Self.attemptLimit { return IntegrityService.busyMilliseconds }
            core.logger.log(
                .warn, "log not scrubbed",
                [LogField("partition", partition), LogField("reason", "\(progress)")])
            let entry = IntegrityStatus.Damage(
                partition: partition, offsets: Offset.zero..<Offset.zero, path: "\(partition)",
                reason: "the scrubber could not verify the log", obstacle: "\(progress)")
            board.state.withLock { $0.unscrubbed.append(entry) }
            return take(.verified(next: nil, byteCount: 0), of: partition)
        }
        attemptCount = 0
        if let next { position.offset = next } else { remaining = remaining.dropFirst() }
        board.state.withLock { state in
            state.figures.scrubbedByteCount += byteCount
            state.figures.scrub.verifiedByteCount += byteCount
            state.figures.scrub.totalByteCount = max(
                state.figures.scrub.totalByteCount, state.figures.scrub.verifiedByteCount)
        }
        if nanosecondsPerByte == 0 { return 0 }
        return max(Int64(Double(byteCount) * nanosecondsPerByte / 1e6), Self.shortestStepMilliseconds)
    }

    /// Checks one segment, and after the last one the log's small files. On the lane of the partition.
    private static func verify(
        _ partition: TopicPartition, at offset: Offset, upTo endOffset: Offset, on owner: BrokerLane,
        _ pace: @escaping @Sendable (Int) -> UInt64?, _ reply: @escaping (Progress) -> Void
    ) {
        let logs = owner.core.logs
        guard let log = logs[partition], log.directory.failure == nil else {
            return reply(.verified(next: nil, byteCount: 0))
        }
        let resource = BlockingResource.scrubs(of: log.directory.path)
        owner.service(IntegrityService.self).check(log, at: offset, resource, pace: pace) { result in
            switch result {
            case .failure(let error): reply(.failed("\(error)"))
            case .success(nil): reply(.busy)
            case .success(let check?):
                let (end, byteCount) = (check.offsets.upperBound, check.byteCount)
                guard check.isOfLastSegment || end > endOffset, let log = logs[partition] else {
                    return reply(.verified(next: end, byteCount: byteCount))
                }
                StateFileCheck.start(of: log) { reply(.verified(next: nil, byteCount: byteCount)) }
            }
        }
    }

    // MARK: Other files

    private func verifyOtherFiles(_ pass: Int) {
        let (directories, logger) = (core.logs.store.onlineDirectories, core.logger)
        core.coldReads.run(.scrubs(of: directories.first?.directory.path ?? "")) { _ in
            for opened in directories {
                do throws(LogError) { try opened.checkpoints.scrub() } catch {
                    logger.log(.warn, "checkpoints not scrubbed", [LogField("reason", error)])
                }
            }
        } then: { [self] in
            broker.controller.host?.verifyMetadataLog { [self] integrity in
                broker.controller.metadataLogIntegrity.withLock { $0 = integrity }
                if isCurrent(pass) { verifyBucket(pass) }
            }
        }
    }

    private func verifyBucket(_ pass: Int) {
        broker.siblings.start { lane, done in
            guard let bucket = lane.hooks.bucket else { return done() }
            bucket.verifyBucket(then: done)
        } then: { [self] in
            _ = core.lane.submit { [self] in finishPass(pass) }
        }
    }
}
