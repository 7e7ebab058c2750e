internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import RaftController
internal import Settings
internal import SystemIO
internal import Transport

/// The balancer of the active controller: has plans made on another thread for its `MoveRunner`. It exists
/// while this node is the active controller, on the first lane. What must outlast it is in the metadata.
///
///     change or report → survey → plan (another thread) → round of moves → commit → next round
///
/// No move begins between a survey and its plan, and no survey is taken while moves await their commit. So
/// each plan knows all moves that have begun. Times are milliseconds of the lane's clock.
final class Balancer: @unchecked Sendable {
    // @unchecked: carried through the planning thread, touched on the first lane only.

    let core: LaneCore
    unowned let host: ControllerHost
    private var values: SettingValues
    private(set) var settings: BalancerSettings
    /// What operators have asked for, without the brokers that are being filled.
    private var steering: BalancerImage
    var reports = LoadReports()
    private(set) var presence: BrokerPresence
    private(set) lazy var runner = MoveRunner(self)

    private(set) var outlook: Outlook?
    /// The moves of `outlook` whose partitions were held when it was made.
    private(set) var heldMoves: BlockerText?
    /// Whether the moves of `outlook` may begin: nothing that it rests on has changed since.
    private(set) var mayMove = false
    /// Counts the changes that outdate a plan.
    private var generation = 0
    /// No plan is carried out before this.
    private var quietEnd: Int64
    private var last = (generation: -1, end: Int64(0), duration: Int64(0))
    private var isPlanning = false
    private var isPlanWanted = false
    private var commandCount = 0
    private var dryRunCount = 0
    /// Requests that wait for the next plan.
    private var waiters: [(CommandRefusal?) -> Void] = []
    private var planTimer: (id: TimerID, time: Int64)?
    private(set) var hasEnded = false
    private var loggedBlocker: BlockerText.Cause?

    /// Of requests that wait for a plan, and of dry runs.
    private static let waiterLimit = 256
    private static let dryRunLimit = 8

    var image: MetadataImage { host.image }
    var now: Int64 { Int64(core.lane.now / 1_000_000) }
    /// Whether no plan and no command is under way.
    var isIdle: Bool { !isPlanning && !isPlanWanted && commandCount == 0 }
    var isOn: Bool { settings.isEnabled || steering.run != nil || !steering.drains.isEmpty }

    init(_ host: ControllerHost) {
        core = host.core
        self.host = host
        values = core.configuration.settings.overridden(by: host.image, nodeID: core.nodeID)
        settings = BalancerSettings(values)
        steering = host.image.balancer
        steering.filling = []
        let now = Int64(core.lane.now / 1_000_000)
        quietEnd = host.quorumMember.isAlone ? now : now.addingSaturated(settings.delayMilliseconds)
        presence = BrokerPresence(fencedMilliseconds: host.controller.fencedMilliseconds, settings, now: now)
        presence.update(image, now: now)
        for partition in image.balancingPartitions { runner.noteChange(of: partition) }
        if !host.quorumMember.isAlone || steering.run != nil {
            requestPlan(after: settings.delayMilliseconds)
        }
    }

    /// This node is not the active controller any more.
    func end() {
        hasEnded = true
        if let planTimer { core.lane.cancel(planTimer.id) }
        runner.end()
        for waiter in exchange(&waiters, with: []) { waiter(Self.inactive) }
    }

    static let inactive = CommandRefusal(
        .notController, "no active controller with a balancer was found; it may run Kafka")
    private static let busy = CommandRefusal(
        .throttlingQuotaExceeded, "too many requests wait for a plan; try again")

    // MARK: Changes

    /// Committed records have changed the image.
    func metadataChanged(_ delta: MetadataDelta) {
        reports.forget(delta, image)
        runner.noteCopies(delta)
        if !delta.changedBrokers.isEmpty {
            presence.update(image, now: now)
            // Later changes do not prolong the wait, or a broker that comes and goes would stop all moves.
            if now >= quietEnd, !host.quorumMember.isAlone {
                quietEnd = now.addingSaturated(settings.delayMilliseconds)
            }
            outdatePlan(isAsked: false)
        }
        if delta.configurations.contains(.allBrokers) || delta.configurations.contains(.broker(core.nodeID)) {
            values = core.configuration.settings.overridden(by: image, nodeID: core.nodeID)
            settings = BalancerSettings(values)
            if !settings.isEnabled { reports.withdrawOrders() }
        }
        // Settings cordon brokers and exclude topics too.
        if !delta.configurations.isEmpty { outdatePlan(isAsked: false) }
        var asked = image.balancer
        asked.filling = []
        if asked != steering {
            steering = asked
            runner.scheduler.releaseHolds()
            if asked.isPaused { reports.withdrawOrders() }
            outdatePlan(isAsked: true)
        }
        if !host.quorumMember.isAlone, !delta.topics.isEmpty || !delta.deletedTopics.isEmpty {
            requestPlan(delays: 1)
        }
    }

    func outdatePlan(isAsked: Bool) {
        generation += 1
        mayMove = false
        if isAsked {
            requestPlan(after: 0)
        } else if !host.quorumMember.isAlone {
            requestPlan(after: now < quietEnd ? quietEnd - now : settings.delayMilliseconds)
        }
    }

    /// Takes a broker's report.
    func answer(_ request: ReportLoadRequest) -> ReportLoadResponse {
        guard let broker = image.brokers[request.brokerID] else {
            return .init(errorCode: .brokerIDNotRegistered)
        }
        guard broker.epoch == request.brokerEpoch else { return .init(errorCode: .staleBrokerEpoch) }
        reports.note(request, image, window: settings.windowMilliseconds, now: now)
        runner.copies.noteLatencies(request)
        runner.endInsideMoves()
        // A single node has nothing to balance unless it has several directories, or several busy lanes.
        let isBusy = request.topics.contains { topic in
            topic.partitions.contains { $0.bytesInPerSecond > 0 || $0.bytesOutPerSecond > 0 }
        }
        if !host.quorumMember.isAlone || request.directories.count > 1 || request.laneCount > 1 && isBusy {
            requestPlan(delays: 3)
        }
        let limit = runner.copies.limit(
            of: broker.id, reports.table, image, floor: settings.minimumRate, now: now)
        return ReportLoadResponse(
            wantsComplete: !reports.isCurrent(broker, nodeID: core.nodeID, now: now),
            copyBytesPerSecond: knowsGrowth(ofCopiesTo: broker.id) ? limit ?? -1 : -1,
            moves: reports.takeOrders(of: broker.id, now: now))
    }

    /// Only a partition's leader knows how fast it grows. Without that, a throttle might be too low for ever.
    private func knowsGrowth(ofCopiesTo broker: Int32) -> Bool {
        runner.copies.running.values.allSatisfy { copy in
            guard copy.receivers.contains(broker), let leader = copy.leader.flatMap({ image.brokers[$0] })
            else { return true }
            return reports.isCurrent(leader, nodeID: core.nodeID, now: now)
        }
    }

    // MARK: Planning

    /// Has a plan made after some multiple of `dmq.balancer.delay.ms`; later in a cluster so large that
    /// planning would take more than a twentieth of a core.
    func requestPlan(delays: Int64) {
        requestPlan(
            after: max(settings.delayMilliseconds.multipliedSaturated(by: delays), 20 * last.duration))
    }

    private func requestPlan(after milliseconds: Int64) {
        let time = now.addingSaturated(milliseconds)
        guard isOn, !hasEnded, time < planTimer?.time ?? .max else { return }
        if let old = planTimer { core.lane.cancel(old.id) }
        let id = core.lane.schedule(afterMilliseconds: milliseconds) { [weak self] in
            self?.planTimer = nil
            self?.plan()
        }
        planTimer = (id, time)
    }

    private func survey() -> ClusterSurvey {
        let now = now
        runner.endPauses(now: now)
        return ClusterSurvey(
            image: image, steering: image.balancer, values: values, reports: reports,
            demotions: host.demotions,
            absentSince: presence.absentSince, directoriesSince: presence.directories.mapValues(\.since),
            avoided: Array(runner.avoided.keys), resting: runner.resting, nodeID: core.nodeID,
            now: now)
    }

    /// - Parameter done: called on this lane, also if the balancer has ended meanwhile.
    private func compute(_ survey: ClusterSurvey, _ done: @escaping (Outlook) -> Void) {
        nonisolated(unsafe) let done = done
        let lane = core.lane
        let isSent = host.workers.submit(for: .planning) {
            let outlook = survey.outlook()
            lane.perform { done(outlook) }
        }
        if !isSent { done(survey.outlook()) }
    }

    private func plan() {
        if hasEnded { return }
        isPlanWanted = isPlanning || commandCount > 0
        if isPlanWanted { return }
        isPlanning = true
        runner.endInsideMoves()
        let (survey, generation, waiting) = (survey(), generation, exchange(&waiters, with: []))
        compute(survey) { [self] outlook in
            isPlanning = false
            if !hasEnded { adopt(outlook, of: survey, generation: generation) }
            for waiter in waiting { waiter(hasEnded ? Self.inactive : nil) }
            if isPlanWanted { plan() }
        }
    }

    private func adopt(_ new: Outlook, of survey: ClusterSurvey, generation: Int) {
        let now = now
        outlook = new
        last = (generation, now, now - survey.now)
        runner.scheduler.adopt(new.entries, now: now)
        let held = new.entries.filter { runner.scheduler.isHeld($0.move.partition, now: now) }
        heldMoves = held.first.map { .failedMoves(count: held.count, example: $0.move.partition) }
        mayMove = generation == self.generation && survey.now >= quietEnd && !awaitsReports(survey)
        guard mayMove else { return requestPlan(after: max(quietEnd - now, settings.delayMilliseconds / 4)) }
        logBlockers(new)
        if !isPlanWanted { runner.beginRound() }
        recordProgress(new)
        if new.hasWork, !steering.isPaused { requestPlan(delays: 1) }
        if new.hasTraffic && (!host.quorumMember.isAlone || core.configuration.laneCount > 1)
            || !new.blockers.isEmpty
        {
            requestPlan(delays: 10)
        }
        if let remaining = new.nextLossMilliseconds { requestPlan(after: max(remaining, 1)) }
    }

    /// Whether a broker's first report is still to be expected. Without it the plan knows no sizes.
    private func awaitsReports(_ survey: ClusterSurvey) -> Bool {
        survey.image.brokers.sorted.contains { broker in
            guard let since = presence.activeSince[broker.id] else { return false }
            return (survey.now - since) / 2 < settings.delayMilliseconds
                && !survey.reports.isCurrent(broker, nodeID: core.nodeID, now: survey.now)
        }
    }

    private func logBlockers(_ outlook: Outlook) {
        let first = outlook.blockers.first { $0.effect == .blocks || $0.cause == .manyAbsentBrokers }
        guard first?.cause != exchange(&loggedBlocker, with: first?.cause), let first else { return }
        core.logger.log(
            .warn, "balancer blocked", [LogField("reason", first.message), LogField("remedy", first.remedy)])
    }

    /// Stores which brokers are being filled, and ends a run that has nothing left to do or to wait for. A
    /// broker that does not report by now never will.
    private func recordProgress(_ outlook: Outlook) {
        let waits = outlook.blockers.contains { $0.effect == .waits && $0.cause != .noLoadReport }
        let completed = outlook.hasWork || waits ? nil : steering.run
        let command = SteerBalancer.progress(filling: outlook.filling, completed: completed)
        guard (try? command.state(after: image)) != image.balancer else { return }
        submit(command) { [self] result in
            if case .success = result, completed != nil {
                core.logger.log(.info, "balancer run complete", [])
            }
        }
    }

    /// Submits a command of the balancer's own. No plan is made and no round begins until it has ended.
    func submit<Command: ControllerCommand>(
        _ command: Command, _ completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        commandCount += 1
        host.controller.submit(command) { [self] result in
            commandCount -= 1
            if hasEnded { return }
            completion(result)
            if isPlanWanted { plan() } else { runner.scheduleRound() }
        }
    }

    // MARK: Requests

    /// Calls `done` when `outlook` is as current as is affordable.
    func refresh(_ done: @escaping (CommandRefusal?) -> Void) {
        if last.generation == generation, now - last.end < 10 * last.duration { return done(nil) }
        guard waiters.count < Self.waiterLimit else { return done(Self.busy) }
        waiters.append(done)
        plan()
    }

    /// Plans as if an operator's command had been carried out.
    func dryRun(_ steering: BalancerImage, _ done: @escaping (Result<Outlook, CommandRefusal>) -> Void) {
        guard dryRunCount < Self.dryRunLimit else { return done(.failure(Self.busy)) }
        dryRunCount += 1
        var survey = survey()
        survey.steering = steering
        compute(survey) { [self] outlook in
            dryRunCount -= 1
            done(hasEnded ? .failure(Self.inactive) : .success(outlook))
        }
    }
}
