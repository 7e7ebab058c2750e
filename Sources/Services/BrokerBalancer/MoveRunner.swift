internal import Balancing
internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat
internal import Transport

/// Begins the moves of a plan, and follows them to their end.
final class MoveRunner {
    private unowned let balancer: Balancer
    var copies = CopyWatch()
    var scheduler = MoveScheduler()
    /// The moves that await their commit.
    private(set) var beginning: [MoveScheduler.Entry] = []
    /// Until when partitions that have moved for load stay.
    private(set) var resting: [TopicPartition: Int64] = [:]
    /// Until when brokers on which a copy has stalled get no other.
    private(set) var avoided: [Int32: Int64] = [:]
    /// The copies that the balancer itself is giving up.
    private var reverting: Set<TopicPartition> = []
    private var roundTimer: TimerID?
    private var stepTimer: TimerID?

    /// Between two rounds. Moves that end meanwhile are replaced together.
    private static let roundMilliseconds: Int64 = 50

    private var core: LaneCore { balancer.core }
    private var image: MetadataImage { balancer.image }
    private var settings: BalancerSettings { balancer.settings }
    private var now: Int64 { balancer.now }

    init(_ balancer: Balancer) { self.balancer = balancer }

    func end() { for timer in [roundTimer, stepTimer] { if let timer { core.lane.cancel(timer) } } }

    /// Forgets the partitions and brokers whose pauses are over.
    func endPauses(now: Int64) {
        avoided = avoided.filter { now < $0.value }
        resting = resting.filter { now < $0.value }
    }

    // MARK: Beginning

    func scheduleRound() {
        guard roundTimer == nil, !balancer.hasEnded, balancer.mayMove, !scheduler.waiting.isEmpty else {
            return
        }
        roundTimer = core.lane.schedule(afterMilliseconds: Self.roundMilliseconds) { [weak self] in
            self?.roundTimer = nil
            self?.beginRound()
        }
    }

    /// Begins the moves for which their brokers have room.
    func beginRound() {
        guard balancer.mayMove, balancer.isIdle, !image.balancer.isPaused, !scheduler.waiting.isEmpty else {
            return
        }
        let (image, now, demotions) = (image, now, balancer.host.demotions)
        copies.measure(balancer.reports.table, image, now: now)
        var slots = MoveScheduler.Slots(copiesPerBroker: settings.copiesPerBroker)
        for copy in copies.flowing(image) {
            slots.addCopy(from: copy.leader, to: copy.receivers, byteCount: copy.byteCount)
        }
        let inside = balancer.reports.insideMoves
        for move in inside.values { slots.addMove(inside: move.broker) }
        let countBefore = scheduler.waiting.count
        let round = scheduler.takeRound(slots, now: now) { entry in
            // A lost replica does not wait for a move between directories.
            (inside[entry.move.partition] == nil || entry.move.reason == .lostBroker)
                && !entry.receivers.contains { demotions[$0]?.contains(.unreachable) ?? false }
        }
        var reassigned: [MoveScheduler.Entry] = []
        for entry in round {
            switch entry.move.action {
            case .leader, .copy: reassigned.append(entry)
            case .lane, .directory:
                guard let topicID = image.topics.id(named: entry.move.partition.topic) else { continue }
                balancer.reports.order(entry.move, topicID, now: now)
                noteBegun(entry.move)
            }
        }
        if !reassigned.isEmpty { return begin(reassigned) }
        if scheduler.waiting.count < countBefore { scheduleRound() }
    }

    private func begin(_ entries: [MoveScheduler.Entry]) {
        let steps = entries.map { entry in
            let move = entry.move
            return MovePartitions.Step(
                move.partition, before: entry.before, replicas: move.replicas, reason: move.reason.code,
                isEvacuation: move.reason == .lostBroker || move.reason == .drain)
        }
        beginning = entries
        balancer.submit(MovePartitions(steps)) { [self] result in
            beginning = []
            // The next plan has the moves again.
            guard case .success(let refusals) = result else { return balancer.requestPlan(delays: 1) }
            for (entry, refusal) in zip(entries, refusals) {
                if let refusal {
                    noteFailure(of: entry.move.partition, refusal.message)
                } else {
                    noteBegun(entry.move)
                }
            }
        }
    }

    private func noteBegun(_ move: Move) {
        balancer.host.balancing?.counts.begun[move.reason, default: 0] += 1
        if move.reason.isForLoad { resting[move.partition] = now.addingSaturated(settings.restMilliseconds) }
        let shown = balancer.describe(move)
        var fields = [LogField("partition", move.partition), LogField("reason", move.reason.rawValue)]
        if let from = shown.sourcePlace, let to = shown.targetPlace {
            fields += [LogField("broker", shown.sourceID), LogField("from", from), LogField("to", to)]
        } else {
            fields += [LogField("from", shown.sourceID), LogField("to", shown.targetID)]
        }
        core.logger.log(
            .info, "balancer moves",
            [LogField("action", shown.action)] + fields + [LogField("bytes", move.byteCount)])
    }

    private func noteFailure(of partition: TopicPartition, _ reason: String, holdMilliseconds: Int64? = nil) {
        core.logger.log(
            .info, "balancer move postponed", [LogField("partition", partition), LogField("reason", reason)])
        scheduler.hold(partition, milliseconds: holdMilliseconds ?? settings.delayMilliseconds / 2, now: now)
        balancer.requestPlan(delays: 1)
    }

    // MARK: Ending

    func endInsideMoves() {
        if balancer.reports.insideMoves.isEmpty { return }
        let ended = balancer.reports.takeEndedMoves(image, now: now)
        for (move, isDone) in ended where !isDone {
            noteFailure(
                of: move.partition, "its broker has not carried it out",
                holdMilliseconds: settings.windowMilliseconds)
        }
        if !ended.isEmpty { scheduleRound() }
    }

    func noteCopies(_ delta: MetadataDelta) {
        for (id, change) in delta.topics {
            guard let topic = image.topics[id] else { continue }
            for number in change.partitions.sorted()
            where !copies.running.isEmpty || topic.partitions[Int(number)].placement.isBalancing {
                noteChange(of: TopicPartition(topic: topic.name, partition: number))
            }
        }
        if !delta.deletedTopics.isEmpty { for partition in copies.running.keys { noteChange(of: partition) } }
    }

    /// Follows the metadata of a partition that has or had one of the balancer's copies.
    func noteChange(of name: TopicPartition) {
        let topicID = image.topics.id(named: name.topic)
        let partition = topicID.flatMap { image.topics[$0, name.partition] }
        let ended = copies.noteChange(of: name, partition, now: now)
        scheduleStep()
        scheduleRound()
        guard let ended, let topicID, let partition else { return }
        for broker in ended.sources + ended.targets where !partition.replicas.contains(broker) {
            balancer.reports.noteRemoval(of: name.partition, topicID, from: broker, now: now)
        }
        if ended.targets.allSatisfy(partition.replicas.contains) {
            if ended.reason.isForLoad { resting[name] = now.addingSaturated(settings.restMilliseconds) }
            let replicas = partition.replicas.map { "\($0)" }.joined(separator: ",")
            core.logger.log(
                .info, "balancer copy complete",
                [LogField("partition", name), LogField("replicas", replicas)])
            return
        }
        balancer.host.balancing?.counts.revertedCount += 1
        // A user has cancelled it, and would not want to see it again at once.
        if !reverting.contains(name) {
            noteFailure(of: name, "it was cancelled", holdMilliseconds: settings.stallMilliseconds)
        }
    }

    private func scheduleStep() {
        guard stepTimer == nil, !balancer.hasEnded, !copies.running.isEmpty else { return }
        // Half a step after the brokers' reports, so that each step has one from each.
        let period = CopyWatch.stepMilliseconds
        let delay = period - (now + period / 2) % period
        stepTimer = core.lane.schedule(afterMilliseconds: delay) { [weak self] in
            self?.stepTimer = nil
            self?.step()
        }
    }

    /// Steers the throttle, and gives up the copies that will not end.
    private func step() {
        let now = now
        copies.measure(balancer.reports.table, image, now: now)
        copies.steer(balancer.reports, now: now)
        scheduleStep()
        guard reverting.isEmpty else { return }
        for (partition, copy) in copies.running {
            // `RevertMoves` keeps a new replica that is an eligible leader.
            let state = image.topics.id(named: partition.topic).flatMap {
                image.topics[$0, partition.partition]
            }
            if state?.eligibleLeaders.contains(where: copy.targets.contains) == true { continue }
            guard
                let id = copy.failedReceiver(
                    now: now, stallMilliseconds: settings.stallMilliseconds, receiver)
            else { continue }
            let isStalled = receiver(id) == .reporting
            if isStalled { avoided[id] = now.addingSaturated(settings.stallMilliseconds) }
            reverting.insert(partition)
            core.logger.log(
                .warn, "balancer gives up a copy",
                [
                    LogField("partition", partition), LogField("to", id),
                    LogField(
                        "reason", isStalled ? "it makes no progress" : "the broker is absent or drained"),
                ])
        }
        if reverting.isEmpty { return }
        let partitions = reverting.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
        balancer.submit(RevertMoves(partitions)) { [self] _ in
            reverting = []
            balancer.outdatePlan(isAsked: true)
        }
    }

    private func receiver(_ id: Int32) -> RunningCopy.Receiver {
        guard let broker = image.brokers[id], image.balancer.drains[id] == nil else { return .gone }
        if let since = balancer.presence.absentSince[id] {
            return now - since >= settings.lostMilliseconds ?? .max ? .gone : .absent
        }
        return balancer.reports.isCurrent(broker, nodeID: core.nodeID, now: now) ? .reporting : .silent
    }
}
