import Base
@_spi(Commands) import DMQClient
import SystemIO
internal import TextFormats

/// A workload on a cluster, from the creation of its topics to their removal.
package final class LoadRun {
    /// How long groups may take to divide their partitions.
    private static let rebalanceNanoseconds: UInt64 = 120_000_000_000
    private static let firstContactMilliseconds: Int64 = 15_000
    /// For a cluster that has already let the grace time of an interruption pass.
    private static let lastContactMilliseconds: Int64 = 3_000

    private let setup: LoadSetup
    private let client: Client
    private let conductor: Conductor
    private let clocks: MachineClocks
    private let fixtures: Fixtures
    /// The topic of the meeting, which is removed even with `keepsTopics`.
    private let meetingPlace: MeetingPlace

    private var opened: (run: RunState, fleet: Fleet, cluster: ClusterFacts)?
    private var extent = TopicExtent()
    /// Nil if it is unknown how often each record is to be read.
    private var audit: Audit?
    /// Whether this machine makes the topics and removes them.
    private var isFirst = true
    private var warmUpRecordCount = 0
    /// The failures of the warm-up.
    private var earlierFailures: (count: Int, first: String?) = (0, nil)
    private let startTime = SystemClock().wallClockMilliseconds()

    init(_ setup: LoadSetup, isSignalled: @escaping @Sendable () -> Bool = { false }) throws {
        var setup = setup
        setup.fit()
        self.setup = setup
        client = try Client(setup.settings.access)
        conductor = Conductor(client, showsProgress: setup.showsProgress, isSignalled: isSignalled)
        clocks = MachineClocks(conductor)
        (fixtures, meetingPlace) = (Fixtures(client), MeetingPlace(client))
    }

    var workload: Workload { setup.workload }
    var isStopping: Bool { conductor.isStopping }
    /// Known after `open`.
    var cluster: ClusterFacts { opened?.cluster ?? ClusterFacts() }

    /// What the names of the run's own topics begin with; nil while it has none to remove.
    var ownPrefix: String? { workload.namedTopic == nil && !setup.keepsTopics ? opened?.run.prefix : nil }
    private var meetingTopic: String { "\(workload.topicPrefix)-meeting-\(setup.meetingName)" }

    func eraseStatus() { conductor.eraseStatus() }

    // MARK: Preparing

    /// Connects all clients, and writes for the warm-up time. Call `close` afterwards, also if this throws.
    package func warmUp() async throws {
        try await open()
        try await warmUp(rate: workload.rate)
    }

    func warmUp(rate: Int?) async throws {
        guard workload.writes, workload.warmUpNanoseconds > 0, workload.warmUpRecordLimit != 0 else { return }
        var plan = Phase.Plan(
            title: "warming up", pace: rate.map { Pace(rate: $0) }, nanoseconds: workload.warmUpNanoseconds)
        plan.recordLimit = workload.warmUpRecordLimit
        let result = try await measure(plan)
        try conductor.checkGoesOn()
        if result.written?.recordCount == 0, let error = result.firstError {
            throw LoadError.cluster("no record was written: \(error)")
        }
        warmUpRecordCount = result.queuedCount
        earlierFailures = (result.failureCount, result.firstError)
    }

    func open() async throws {
        if let pid = setup.brokerPID { _ = try ProcessorTime.of(pid: pid) }
        // Without a cluster, the run ends before it has anything to clean up.
        _ = try await conductor.together("connecting") { [client] in
            try await Admin(client).within(milliseconds: Self.firstContactMilliseconds).describeTopics([])
        }
        if setup.machineCount > 1 { try await meetingPlace.gather(at: meetingTopic, conductor, setup) }
        let run = RunState(workload, id: conductor.meeting?.runID ?? SystemRandom.seed())
        isFirst = conductor.place == 0
        let (settings, client, fixtures, isFirst) = (setup.settings, client, fixtures, isFirst)
        let fleet = try Fleet(run, setup, machine: (conductor.place, conductor.machineCount))
        opened = (run, fleet, ClusterFacts())
        try await conductor.together("creating topics") {
            if isFirst { try await fixtures.create(run, settings) }
        }
        let (cluster, extent) = try await conductor.together("connecting") {
            let topic = try await client.topic(run.topic(0), milliseconds: settings.access.apiMilliseconds)
            let cluster = await ClusterFacts(client, topic, hasKeys: run.workload.keys != nil)
            let extent = try await TopicExtent(topic, client, run.workload, settings)
            try fleet.openConsumers(cluster, partitions: extent.partitions)
            if run.workload.writes { try await fleet.startReading(at: .latest) }
            try await fleet.openProducers(isCompressed: cluster.compresses)
            return (cluster, extent)
        }
        (opened, self.extent) = ((run, fleet, cluster), extent)
        let readsOnce =
            workload.reading != .assigned || workload.consumersPerSubscription <= cluster.partitionCount
        if workload.stampSize != .none, readsOnce {
            let inspection = LogInspection(
                run: run, settings: settings, cluster: cluster, begins: extent.begins)
            audit = Audit(inspection, fleet, conductor)
        }
        if workload.writes, workload.reading == .group {
            try await awaitGroups(fleet, cluster.partitionCount)
        }
        await clocks.align(run)
    }

    private func awaitGroups(_ fleet: Fleet, _ partitionCount: Int) async throws {
        let (start, groupCount) = (conductor.now, workload.subscriptionCount)
        let memberCount = groupCount * min(workload.consumersPerSubscription, partitionCount)
        while true {
            let sum = await conductor.tick {
                var own = fleet.counts + fleet.assignments
                if conductor.now - start > Self.rebalanceNanoseconds { own[.impatient] = 1 }
                return own
            }
            try conductor.checkGoesOn()
            if sum[.assignedPartitions] == groupCount * partitionCount, sum[.activeMembers] == memberCount {
                return
            }
            let text = "\(sum[.activeMembers]) of \(memberCount) consumers have partitions"
            if sum[.failedConsumers] + sum[.impatient] > 0 {
                throw LoadError.cluster(
                    fleet.tallies.compactMap { $0.takeFirstError() }.first ?? "only \(text)")
            }
            conductor.show("joining groups: \(text)")
        }
    }

    // MARK: Measuring

    /// Warms up, measures and closes.
    package func run() async throws -> LoadResult {
        do {
            try await warmUp()
            let result = try await measure()
            await close()
            return result
        } catch {
            await close()
            throw error
        }
    }

    /// Runs the workload as it is described, and judges it.
    func measure() async throws -> LoadResult { await result(try await measureTraffic()) }

    /// Runs the workload as it is described.
    package func measureTraffic() async throws -> Measurement {
        var plan = Phase.Plan(
            title: workload.name, pace: workload.rate.map { Pace(rate: $0, ramp: workload.ramp) },
            nanoseconds: workload.durationNanoseconds)
        plan.recordLimit = workload.recordLimit.map { $0 - (workload.countsWarmUp ? warmUpRecordCount : 0) }
        plan.isOpenEnded = plan.recordLimit != nil
        plan.buildsBacklog = workload.backlogByteCount > 0
        var measurement = try await measure(plan)
        measurement.failureCount += earlierFailures.count
        measurement.firstError = earlierFailures.first ?? measurement.firstError
        return measurement
    }

    /// - Returns: the measurement of all machines.
    func measure(_ plan: Phase.Plan) async throws -> Measurement {
        guard let (run, fleet, _) = opened else {
            invariantFailed("a run is measured before it is open")
        }
        let before = await conductor.sum(fleet.counts)
        let phase = Phase(
            plan, run, fleet, conductor, audit, start: await clocks.agreeOnStart(run), before: before)
        let own = ProcessorTime.ofThisProcess()
        let broker = try setup.brokerPID.map { try ProcessorTime.of(pid: $0) }

        var result =
            workload.writes ? await phase.write() : await phase.read(until: extent.ends(of: workload))
        result.client = .ofThisProcess() - own
        if let pid = setup.brokerPID, let broker {
            result.broker = (try? ProcessorTime.of(pid: pid)).map { $0 - broker }
        }
        if let all = await conductor.withMeeting({
            try await $0.gather { result.write(to: &$0, isWhole: true) }
        }) {
            let isCutShort = result.isCutShort
            result = Measurement(merging: try all.map { try Measurement($0) })
            result.isCutShort = isCutShort
        }
        await clocks.align(run)
        return result
    }

    /// Looks at the logs, and adds what is known of the whole run to its main measurement.
    package func result(_ measurement: Measurement) async -> LoadResult {
        guard let (run, fleet, cluster) = opened else {
            invariantFailed("a run has a result before it is open")
        }
        let total = await conductor.sum(fleet.counts)
        var findings: (outcome: Result<Audit.Findings, LoadError>, missingCount: Int)?
        if let audit, !measurement.isCutShort {
            findings = (await audit.conclude(total), total.missingCount(readCount: audit.readCount))
        }
        var result = LoadResult(
            name: workload.name, startTime: startTime, settings: setup.described(cluster),
            measurement: measurement)
        result.isInterrupted = conductor.isInterrupted
        result.clockErrorNanoseconds = workload.reads ? clocks.errorNanoseconds : nil
        if workload.stampSize != .none, conductor.meetingFailure == nil {
            result.judge(total, workload, findings)
        }
        if let failure = conductor.meetingFailure {
            result.measurement.fail("\(failure), so the figures may be those of this machine alone")
            result.measurement.rate = nil
        }
        result.notes = setup.warnings + result.notes + result.observations(setup, total)
        if setup.keepsTopics {
            result.notes.append("the topics and groups that begin with \(run.prefix) are kept")
        }
        return result
    }

    // MARK: The end

    /// - Returns: what the run has left behind in the cluster, and why.
    @discardableResult
    package func close() async -> [String] {
        let hasMadeMeeting = !meetingPlace.topics.names.isEmpty
        var problems: [String]
        if conductor.isInterrupted, let error = await silence() {
            problems = meetingPlace.topics.leave(because: error)
            if !setup.keepsTopics { problems += fixtures.topics.leave(because: error) }
            await conductor.meeting?.close()
            await opened?.fleet.close()
        } else {
            if let fleet = opened?.fleet {
                // Groups can only be deleted when their members on all machines have left.
                await conductor.finish("leaving groups") { await fleet.closeConsumers() }
                await fleet.close()
            }
            await conductor.leaveMeeting(waits: hasMadeMeeting)
            problems = await meetingPlace.topics.remove()
            if !setup.keepsTopics { problems += await fixtures.remove() }
        }
        if conductor.meetingFailure != nil {
            if !isFirst, let prefix = ownPrefix {
                problems.append(
                    "the topics and groups that begin with \(prefix) remain if machine 1 has died")
            }
            if !hasMadeMeeting { problems.append("topic \(meetingTopic) may remain") }
        }
        conductor.eraseStatus()
        await client.close()
        return problems
    }

    /// Why the cluster does not answer. Each step of the clean-up would then wait for it again.
    private func silence() async -> ClientError? {
        guard opened != nil && workload.namedTopic == nil || !meetingPlace.topics.names.isEmpty else {
            return nil
        }
        let milliseconds =
            conductor.hasWaitedInVain ? Self.lastContactMilliseconds : OwnTopics.probeMilliseconds
        do throws(ClientError) {
            _ = try await Admin(client).within(milliseconds: milliseconds).describeTopics([])
            return nil
        } catch {
            return error
        }
    }
}
