import Base
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// One stretch of load on all machines. It begins with no record on its way, and ends when all have arrived.
final class Phase {
    struct Plan {
        /// For the progress line.
        var title: String
        /// Nil for as many records as the cluster takes.
        var pace: Pace?
        var nanoseconds: UInt64
        /// With `isOpenEnded`, it alone ends the phase.
        var recordLimit: Int?
        var isOpenEnded = false
        var buildsBacklog = false
        /// Whether it waits for consumers however slow a quota makes them, for the sake of the next phase.
        var outwaitsQuota = false
        var intervalNanoseconds: UInt64 = 1_000_000_000
    }

    /// After so long without a record, a phase looks whether the logs still have the missing ones. It waits
    /// `usual` for consumers under a quota, and `longest` for others: that outlasts the session of a group's
    /// member and the lock of a queue's record, for which consumers may wait after a broker's crash.
    private enum Patience: UInt64 {
        case brief = 3_000_000_000
        case usual = 15_000_000_000
        case longest = 75_000_000_000
    }

    private let plan: Plan
    private let run: RunState
    private let fleet: Fleet
    private let conductor: Conductor
    /// Nil if it is unknown how often each record is to be read.
    private let audit: Audit?
    /// The records that earlier phases have left on their way, and those that they have given up.
    private let owedCount: Int
    private let goneCount: Int
    /// On the monotonic clock.
    private let start: UInt64
    private let deadline: Deadline
    /// The counts of all machines.
    private let before: Counts
    private var total: Counts
    private var progress: Progress
    private var stopTime: UInt64?
    /// When the consumers have last got a record, or when the writing has ended.
    private var lastArrival: UInt64
    private var steering: BacklogSteering?

    init(
        _ plan: Plan, _ run: RunState, _ fleet: Fleet, _ conductor: Conductor, _ audit: Audit?, start: UInt64,
        before: Counts
    ) {
        (self.plan, self.run, self.fleet, self.conductor) = (plan, run, fleet, conductor)
        (self.audit, self.start, self.before, total) = (audit, start, before, before)
        (lastArrival, goneCount) = (start, audit?.goneCount ?? 0)
        owedCount = audit.map { max(0, before.missingCount(readCount: $0.readCount) - $0.goneCount) } ?? 0
        deadline = Deadline(plan.isOpenEnded || plan.buildsBacklog ? .max : start + plan.nanoseconds)
        progress = Progress(start: start, before)
        if plan.buildsBacklog { steering = BacklogSteering(run.workload) }
        for tally in fleet.tallies {
            for meter in [tally.written, tally.read] {
                meter.withLock { $0.restart(at: start, intervalNanoseconds: plan.intervalNanoseconds) }
            }
        }
    }

    /// The records that the subscriptions have yet to read, without those that earlier phases have given up.
    private var unreadCount: Int {
        guard let audit else { return 0 }
        let own = total - before
        return max(0, owedCount + own[.written] * audit.readCount - own[.read])
    }

    private var isBroken: Bool { total[.broken] + total[.failedConsumers] > 0 }

    /// Writes, and waits for the consumers.
    /// - Returns: what this machine has measured.
    func write() async -> Measurement {
        let effort = GeneratorEffort()
        await fleet.holdConsumers(plan.buildsBacklog)
        let job = Conductor.Job { [fleet, pace = plan.pace, limit = plan.recordLimit, start, deadline] in
            try await fleet.write(pace: pace, recordLimit: limit, start: start, deadline)
        }
        repeat {
            await tick(job.counts)
            await steerBacklog()
        } while total[.busy] > 0 && total[.impatient] == 0
        await fleet.holdConsumers(false)
        let offered = min(deadline.moment, conductor.now).subtractingSaturated(start)
        await awaitConsumers(job)

        let threads = (try? job.result?.get()) ?? []
        var result = measurement(job, offeredNanoseconds: plan.isOpenEnded ? 0 : offered)
        result.queuedCount = threads.reduce(0) { $0 + $1.recordCount }
        result.bottlenecks = effort.bottlenecks(threads, hasRate: plan.pace != nil, result)
        return result
    }

    private func awaitConsumers<Value>(_ job: Conductor.Job<Value>) async {
        guard let audit, total[.impatient] == 0 else { return }
        lastArrival = conductor.now
        let isBehind = { [self] in unreadCount > audit.goneCount - goneCount }
        // A quota could stretch the end to many times the phase.
        let length = max(Patience.usual.rawValue, lastArrival.subtractingSaturated(start))
        let throttledEnd = plan.outwaitsQuota ? .max : lastArrival + length
        // Otherwise records may still wait for a quota of the producers, or for a follower.
        var waits: ArraySlice<Patience> = audit.isImmediate ? [.brief, .usual, .longest] : [.longest]
        var hasAnswered = false
        while let patience = waits.popFirst() {
            await catchUp(job, nanoseconds: patience.rawValue, throttledEnd: throttledEnd, while: isBehind)
            if !isBehind() || isBroken || conductor.isStopping { return }
            let findings = try? await audit.examine().get()
            if patience != .brief, !plan.outwaitsQuota, findings?.isThrottled == true { return }
            // Sessions and locks begin to expire only when the brokers are back.
            if findings != nil, !hasAnswered {
                lastArrival = conductor.now
                if waits.isEmpty { waits = [.longest] }
            }
            hasAnswered = findings != nil
        }
    }

    /// Reads what a topic has, or with a `recordLimit` so many records, for which it waits.
    /// - Parameter ends: for each consumer, or for their group, where its partitions end.
    func read(until ends: [[TopicPartition: Offset]]) async -> Measurement {
        let (effort, left) = (GeneratorEffort(), Locked(ends))
        let job = Conductor.Job { [fleet] in
            try await fleet.startReading(at: .earliest) { place, partition, position in
                left.withLock { left in
                    let place = place % left.count
                    if let end = left[place][partition], position >= end { left[place][partition] = nil }
                }
            }
        }
        let hasRest = { left.withLock { $0.contains { !$0.isEmpty } } }
        let isShort = { [self] in plan.recordLimit.map { (total - before)[.read] < $0 } ?? hasRest() }
        await catchUp(job, nanoseconds: run.workload.idleNanoseconds, while: isShort)
        if isShort() { await dropDeleted(from: left) }
        await catchUp(job, nanoseconds: Patience.longest.rawValue) {
            isShort() && (hasRest() || total[.throttledConsumers] > 0)
        }
        if isShort() { await dropDeleted(from: left) }
        var result = measurement(job, offeredNanoseconds: 0)
        if isShort(), !conductor.isStopping, result.firstError == nil {
            if hasRest() {
                result.fail("the consumers have stopped before the end of the topic")
            } else if result.read?.recordCount == 0 {
                result.fail("topic \(run.topic(0)) has no records to read: produce first")
            }
        }
        result.bottlenecks = effort.bottlenecks([], hasRate: false, result)
        return result
    }

    /// Removes the ends before which the logs have nothing any more. No record will tell a consumer of them.
    private func dropDeleted(from ends: Locked<[[TopicPartition: Offset]]>) async {
        let partitions = Set(ends.withLock { $0.flatMap(\.keys) })
        if partitions.isEmpty || isBroken { return }
        _ = await conductor.delegate("looking at the logs", nanoseconds: Patience.usual.rawValue) {
            [client = conductor.client] in
            let starts = try await client.offsets(Array(partitions), .earliest)
            ends.withLock { ends in
                ends = ends.map { $0.filter { $0.value > starts[$0.key]?.offset ?? .zero } }
            }
            return Counts()
        }
    }

    private func tick(_ own: @autoclosure () -> Counts) async {
        let readCount = total[.read]
        total = await conductor.tick {
            var counts = fleet.counts + own()
            if let stopTime, conductor.now - stopTime > Conductor.graceNanoseconds { counts[.impatient] = 1 }
            return counts
        }
        if total[.read] != readCount { lastArrival = conductor.now }
        let isRefused = total[.written] == 0 && total[.failed] > 0
        if conductor.isStopping || isRefused || isBroken {
            deadline.moment = min(deadline.moment, conductor.now)
            if conductor.isStopping { stopTime = stopTime ?? conductor.now }
        }
        progress.note(total, at: conductor.now)
        conductor.show(progress.line(plan.title, unreadCount: unreadCount, fleet.tallies))
    }

    private func steerBacklog() async {
        guard var steering else { return }
        steering.note(unreadCount: unreadCount, at: conductor.now.subtractingSaturated(start))
        self.steering = steering
        await fleet.holdConsumers(steering.isBuilding)
        if let end = steering.end { deadline.moment = min(deadline.moment, start + end) }
    }

    /// - Parameters:
    ///   - nanoseconds: how long the consumers may get nothing, beyond the wait of their fetches.
    ///   - throttledEnd: from when on it does not wait for consumers under a quota.
    private func catchUp<Value>(
        _ job: Conductor.Job<Value>, nanoseconds: UInt64, throttledEnd: UInt64 = .max,
        while isBehind: () -> Bool
    ) async {
        let patience = nanoseconds.adding(milliseconds: fleet.settings.group.fetching.waitMilliseconds)
        while isBehind(), !isBroken {
            var own = job.counts
            if conductor.now.subtractingSaturated(lastArrival) > patience { own[.impatient] = 1 }
            if total[.throttledConsumers] > 0, conductor.now > throttledEnd { own[.impatient] = 1 }
            await tick(own)
            if total[.impatient] > 0 { return }
        }
    }

    private func measurement<Value>(_ job: Conductor.Job<Value>, offeredNanoseconds: UInt64) -> Measurement {
        var result = Measurement(rate: plan.pace?.points[0].rate, offeredNanoseconds: offeredNanoseconds)
        result.ramp = Array(plan.pace?.points.dropFirst() ?? [])
        let merged = { [fleet, plan] (meter: (Tally) -> Locked<FlowMeter>) in
            var flow = Flow(intervalNanoseconds: plan.intervalNanoseconds, nanoseconds: offeredNanoseconds)
            for tally in fleet.tallies { flow.merge(meter(tally).withLock { $0 }.flow) }
            return flow
        }
        if run.workload.writes { result.written = merged(\.written) }
        if run.workload.reads { result.read = merged(\.read) }
        result.backlog = steering?.backlog
        result.firstError =
            job.error.map { "\($0)" } ?? fleet.tallies.compactMap { $0.takeFirstError() }.first
        let own = total - before
        result.failureCount = own[.failed] + own[.broken] + own[.failedConsumers]
        result.unreadCount = unreadCount
        result.isCutShort =
            unreadCount > 0 && (conductor.isStopping || own[.broken] + own[.failedConsumers] > 0)
        if steering?.isStuck == true {
            result.fail("the backlog has stopped " + (steering?.isBuilding == true ? "growing" : "shrinking"))
        }
        result.rebalanceCount = own[.rebalances]
        return result
    }
}
