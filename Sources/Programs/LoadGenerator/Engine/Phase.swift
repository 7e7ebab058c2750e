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
        var rate: Int?
        var nanoseconds: UInt64
        /// With `isOpenEnded`, it alone ends the phase.
        var recordLimit: Int?
        var isOpenEnded = false
        var buildsBacklog = false
        var intervalNanoseconds: UInt64 = 1_000_000_000
    }

    /// Records count as lost when the consumers have got none for so long.
    static let catchUpNanoseconds: UInt64 = 15_000_000_000

    private let plan: Plan
    private let run: RunState
    private let fleet: Fleet
    private let conductor: Conductor
    /// How often each record is to be read; nil if that is unknown.
    private let readCount: Int?
    /// On the monotonic clock.
    private let start: UInt64
    private let deadline: Deadline
    /// The counts of all machines.
    private let before: Counts
    private var total: Counts
    private var progress: Progress
    private var stopTime: UInt64?
    private var steering: BacklogSteering?

    init(
        _ plan: Plan, _ run: RunState, _ fleet: Fleet, _ conductor: Conductor, readCount: Int?, start: UInt64,
        before: Counts
    ) {
        (self.plan, self.run, self.fleet, self.conductor) = (plan, run, fleet, conductor)
        (self.readCount, self.start, self.before, total) = (readCount, start, before, before)
        deadline = Deadline(plan.isOpenEnded || plan.buildsBacklog ? .max : start + plan.nanoseconds)
        progress = Progress(start: start, before)
        if plan.buildsBacklog { steering = BacklogSteering(run.workload) }
        for tally in fleet.tallies {
            for meter in [tally.written, tally.read] {
                meter.withLock { $0.restart(at: start, intervalNanoseconds: plan.intervalNanoseconds) }
            }
        }
    }

    /// The records that the subscriptions have yet to read, without those that earlier phases have lost.
    private var unreadCount: Int {
        guard let readCount else { return 0 }
        let own = total - before
        return max(0, own[.written] * readCount - own[.read])
    }

    /// Writes, and waits for the consumers.
    /// - Returns: what this machine has measured.
    func write() async -> Measurement {
        let effort = GeneratorEffort()
        run.holdsConsumers.withLock { $0 = plan.buildsBacklog }
        let job = Conductor.Job { [fleet, rate = plan.rate, limit = plan.recordLimit, start, deadline] in
            try await fleet.write(
                rate: rate, recordLimit: limit, start: start, deadline)
        }
        repeat {
            await tick(job.counts)
            steerBacklog()
        } while total[.busy] > 0 && total[.impatient] == 0
        run.holdsConsumers.withLock { $0 = false }
        let offered = min(deadline.moment, conductor.now).subtractingSaturated(start)
        await catchUp(job) { unreadCount > 0 }

        let threads = (try? job.result?.get()) ?? []
        var result = measurement(job, offeredNanoseconds: plan.isOpenEnded ? 0 : offered)
        result.queuedCount = threads.reduce(0) { $0 + $1.recordCount }
        result.bottlenecks = effort.bottlenecks(threads, hasRate: plan.rate != nil, result)
        return result
    }

    /// Reads what a topic has.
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
        let isShort = { [self] in
            left.withLock { $0.contains { !$0.isEmpty } }
                && (total - before)[.read] < plan.recordLimit ?? .max
        }
        await catchUp(job, while: isShort)
        var result = measurement(job, offeredNanoseconds: 0)
        if isShort(), !conductor.isStopping, result.firstError == nil {
            result.fail("the consumers have stopped before the end of the topic")
        }
        result.bottlenecks = effort.bottlenecks([], hasRate: false, result)
        return result
    }

    private func tick(_ own: @autoclosure () -> Counts) async {
        total = await conductor.tick {
            var counts = fleet.counts + own()
            if let stopTime, conductor.now - stopTime > Conductor.graceNanoseconds { counts[.impatient] = 1 }
            return counts
        }
        let isRefused = total[.written] == 0 && total[.failed] > 0
        if conductor.isStopping || isRefused || total[.broken] + total[.failedConsumers] > 0 {
            deadline.moment = min(deadline.moment, conductor.now)
            if conductor.isStopping { stopTime = stopTime ?? conductor.now }
        }
        progress.note(total, at: conductor.now)
        conductor.show(progress.line(plan.title, unreadCount: unreadCount, fleet.tallies))
    }

    private func steerBacklog() {
        guard var steering else { return }
        steering.note(unreadCount: unreadCount, at: conductor.now.subtractingSaturated(start))
        self.steering = steering
        run.holdsConsumers.withLock { $0 = steering.isBuilding }
        if let end = steering.end { deadline.moment = min(deadline.moment, start + end) }
    }

    private func catchUp<Value>(_ job: Conductor.Job<Value>, while isBehind: () -> Bool) async {
        var (readCount, lastChange) = (total[.read], conductor.now)
        while isBehind(), total[.impatient] + total[.broken] + total[.failedConsumers] == 0 {
            if total[.read] != readCount { (readCount, lastChange) = (total[.read], conductor.now) }
            var own = job.counts
            if conductor.now - lastChange > Self.catchUpNanoseconds { own[.impatient] = 1 }
            await tick(own)
        }
    }

    private func measurement<Value>(_ job: Conductor.Job<Value>, offeredNanoseconds: UInt64) -> Measurement {
        var result = Measurement(rate: plan.rate, offeredNanoseconds: offeredNanoseconds)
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
