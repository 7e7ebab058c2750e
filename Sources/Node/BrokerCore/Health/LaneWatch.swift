internal import Base
internal import ClusterRules
internal import LogStorage
internal import RaftController
internal import Settings
internal import Synchronization
package import SystemIO
internal import Transport

/// Finds the lanes that do not end their turn, whatever the cause, and has the node give up its leaderships
/// until they do (decision 0041).
///
/// Once a second, the first lane postpones an alarm if all other lanes have ended a turn. Only when the alarm
/// rings does the watch's thread wake, and observe the lanes with `LaneProgress`.
package final class LaneWatch: TimerHandler, @unchecked Sendable {
    // @unchecked: the comments below say which single thread touches each variable.

    private let lanes: BrokerLanes
    private let nodeID: Int32
    private let findings: NodeFindings
    private let logger: Logger
    private let limit: Duration
    /// Each log directory as it is set and as the kernel names it, the longest first.
    private let directories: [(prefix: String, path: String)]
    private let alarm: Alarm
    private let pause = Pause()
    private let threads = Locked<[Int: ObservedThread]>([:])
    /// Whether a controller can replace this node while its first lane is stalled.
    private let hasOtherControllers = Atomic(false)

    /// For the caller of `start` and `stop`.
    private var thread: JoinableThread?
    /// For the first lane: the lanes' turns when it last postponed the alarm, and whether it has prompted
    /// them since.
    private var postponedCounts: [Int]
    private var hasPrompted = false
    /// For the watch's thread.
    private var stalls: [Int: LaneStall] = [:]

    private static let tickMilliseconds: Int64 = 1_000
    /// More than two ticks, because a lane without timers ends a turn only after a tick has prompted it.
    private static let alarmDelay = Duration.milliseconds(2_500)
    /// A stall has usually lasted at least this long when the alarm rings.
    private static let unobservedTime = Duration.milliseconds(1_500)
    private static let shortestLimit = Duration.seconds(1)

    /// Before the lanes run.
    package init(_ lanes: BrokerLanes) throws(IOError) {
        let core = lanes.first.core
        self.lanes = lanes
        (nodeID, findings, logger) = (core.nodeID, core.findings, core.logger)
        let timeout = Duration.milliseconds(core.settings[BrokerSettings.diskTimeoutMilliseconds])
        limit = max(timeout - Self.unobservedTime, Self.shortestLimit)
        directories = core.logs.store.directories.map(\.directory.path)
            .flatMap { path in [path, PosixFileSystem.resolvedPath(path) ?? path].map { ($0 + "/", path) } }
            .sorted { $0.0.count > $1.0.count }
        postponedCounts = lanes.all.map { _ in -1 }
        alarm = try Alarm()
    }

    /// When the lanes run.
    package func start() {
        do {
            thread = try JoinableThread(name: "dmq-lane-watch") { [self] in run() }
        } catch {
            return logger.log(.warn, "stalled lanes will not be noticed", [LogField("reason", error)])
        }
        for lane in lanes.transportLanes {
            _ = lane.submit { [threads, index = lane.index] in threads.withLock { $0[index] = .current } }
        }
        alarm.set(after: Self.alarmDelay)
        lanes.first.perform { [self] _ in timerFired(0) }
    }

    /// Ends the thread. Before the lanes stop.
    package func stop() {
        alarm.end()
        pause.end()
        thread.take()?.join()
    }

    // MARK: On the first lane

    package func timerFired(_ tag: UInt64) {
        let (first, all) = (lanes.first, lanes.transportLanes)
        _ = first.core.lane.schedule(
            at: first.core.lane.nextMoment(everyMilliseconds: Self.tickMilliseconds), self)
        hasOtherControllers.store(first.controller.host?.controller.isOnlyVoter == false, ordering: .relaxed)
        var haveAllAdvanced = true
        for lane in all.dropFirst() where lane.counters.turns.value == postponedCounts[lane.index] {
            haveAllAdvanced = false
            if !hasPrompted { prompt(lane) }
        }
        hasPrompted = !haveAllAdvanced
        guard haveAllAdvanced else { return }
        for lane in all { postponedCounts[lane.index] = lane.counters.turns.value }
        alarm.set(after: Self.alarmDelay)
    }

    /// Has a lane take a turn, so that one that sleeps can be told from one that is stalled.
    private func prompt(_ lane: Lane) { _ = lane.submit {} }

    // MARK: On the watch's thread

    private func run() {
        while alarm.wait() {
            observeUntilAllAdvance()
            alarm.set(after: Self.alarmDelay)
        }
    }

    private func observeUntilAllAdvance() {
        let (all, clock) = (lanes.transportLanes, SystemClock())
        var progress = all.map { _ in LaneProgress(limit: limit) }
        var promptedCounts = all.map { _ in -1 }
        repeat {
            for lane in all {
                let count = lane.counters.turns.value
                if count != exchange(&promptedCounts[lane.index], with: count) { prompt(lane) }
                let usage = thread(of: lane.index)?.usage()
                let observation = LaneProgress.Observation(
                    turnCount: count, cpuTime: usage?.cpuTime ?? .zero, isRunnable: usage?.isRunnable ?? false
                )
                progress[lane.index].observe(observation, now: .nanoseconds(clock.monotonicNanoseconds()))
            }
            update(stalled: progress.indices.filter { progress[$0].isStalled })
            if stalls.isEmpty, progress.allSatisfy(\.hasAdvanced) { return }
        } while pause.wait(nanoseconds: UInt64(LaneProgress.interval.wholeNanoseconds))
    }

    private func thread(of lane: Int) -> ObservedThread? { threads.withLock { $0[lane] } }

    private func update(stalled: [Int]) {
        let begun = stalled.filter { stalls[$0] == nil }
        let ended = stalls.keys.filter { !stalled.contains($0) }.sorted()
        if begun.isEmpty && ended.isEmpty { return }
        for lane in ended { stalls[lane] = nil }
        for lane in begun { stalls[lane] = LaneStall(lane: lane, call: nil, directory: nil) }
        for lane in lanes.transportLanes { lane.setStalled(stalls[lane.index] != nil) }
        // Act first: reading /proc and writing the log may wait for the same cause as the lane.
        publish()
        if begun.contains(0) { deposeOtherLanes() }
        if ended.contains(0) { reinstateOtherLanes() }
        let calls = begun.map { thread(of: $0)?.call() }
        for (lane, call) in zip(begun, calls) {
            let directory = call?.path.flatMap { path in
                directories.first { (path + "/").hasPrefix($0.prefix) }
            }
            stalls[lane] = LaneStall(lane: lane, call: call?.name, directory: directory?.path)
        }
        publish()
        for (lane, call) in zip(begun, calls) { logStall(of: lane, call) }
        for lane in ended { logger.log(.info, "lane runs again", [LogField("lane", lane)]) }
    }

    private func publish() {
        let description = LaneStall.describe(stalls.values.sorted { $0.lane < $1.lane })
        findings.stallDescription.withLock { $0 = description }
        guard let description else { return findings.withdraw(.laneStalled) }
        findings.report(.ofStalledLanes(node: nodeID, description))
    }

    private func logStall(of lane: Int, _ call: ObservedThread.Call?) {
        var fields = [LogField("lane", lane)]
        if let call { fields.append(LogField("call", call.name)) }
        if let directory = stalls[lane]?.directory { fields.append(LogField("directory", directory)) }
        if let path = call?.path { fields.append(LogField("path", path)) }
        logger.log(.warn, "lane is stalled", fields + [LogField("hint", "dmq runbook lane-stalled")])
    }

    /// Without the first lane, the others get no metadata, and would not learn that they were replaced.
    private func deposeOtherLanes() {
        guard hasOtherControllers.load(ordering: .relaxed) else { return }
        for lane in lanes.all.dropFirst() {
            lane.perform {
                var view = $0.core.peerView
                view.isDeposed = true
                $0.applyMetadataChange(.peers(view))
            }
        }
    }

    /// The first lane still has the view that `PeerWatch` has published.
    private func reinstateOtherLanes() {
        lanes.first.perform { first in
            let view = first.core.peerView
            for lane in first.siblings.all.dropFirst() {
                lane.perform { $0.applyMetadataChange(.peers(view)) }
            }
        }
    }
}
