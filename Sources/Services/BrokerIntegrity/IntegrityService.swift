internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Transport

/// Looks after the damaged logs of one lane: checks suspect segments, hands leadership to an intact replica,
/// and repeats repairs until the logs are whole. The first lane's instance also runs the node's `Scrubber`.
package final class IntegrityService: LaneService, @unchecked Sendable {
    // @unchecked: touched on its lane only, except for `board`, which is thread-safe.

    typealias GiveUpReply = (Result<[Range<Offset>], CommandRefusal>) -> Void

    /// A log that is suspect or damaged.
    private final class Case {
        enum Stage { case due, running, resting }

        var stage = Stage.resting
        var timer: TimerID?
        var backoff = Backoff(first: 200, longest: 30_000)
        /// The failures since damage was found or an operator asked. The first ones are often only due to
        /// replicas that are starting or being checked, so health does not show them yet.
        var failureCount = 0
        var giveUps: [(isForced: Bool, reply: GiveUpReply)] = []
    }

    static var apis: [ServedAPI] {
        ReadReplicaHandler.served + ScrubHandler.served + SetAsideHandler.served + RegisterLosses.served
    }

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? { IntegrityMetrics(of: node) }

    /// The logs of a lane that are repaired at a time. Each has files open and a megabyte in memory.
    private static let runningLimit = 4
    private static let quietFailureLimit = 3
    /// The pause before a check is tried again because the log's files were changing.
    static let busyMilliseconds: Int64 = 20

    let board: IntegrityBoard
    private unowned let broker: BrokerLane
    private let core: LaneCore
    let scrubber: Scrubber?
    private var cases: [TopicPartition: Case] = [:]
    private var due = Backlog<TopicPartition>()
    private var runningCount = 0
    private var random: SeededGenerator
    private var hasEnded = false

    init?(_ broker: BrokerLane) {
        self.broker = broker
        core = broker.core
        random = SeededGenerator(seed: UInt64(truncatingIfNeeded: core.nodeID))
        let isFirst = broker.index == 0
        board = isFirst ? IntegrityBoard(broker) : broker.siblings.first.service(Self.self).board
        scrubber = isFirst ? Scrubber(broker, board) : nil
        core.logs.onSuspicion = { [weak self] in self?.attend(to: $0, isNews: true) }
    }

    func begin() {
        scrubber?.begin()
        if !due.isEmpty { core.lane.schedule(afterMilliseconds: 0) { [self] in startDueCases() } }
        observeRemovals { [weak self, lane = core.lane] partition in
            // In a later turn, because the log may be in the middle of a call.
            _ = lane.submit { [self] in self?.restoreFolder(of: partition) }
        }
    }

    private func observeRemovals(_ handler: @escaping @Sendable (TopicPartition) -> Void) {
        guard broker.index == 0 else { return }
        for opened in core.logs.store.directories { opened.directory.removedFiles.observe(handler) }
    }

    private func restoreFolder(of partition: TopicPartition) {
        if hasEnded { return }
        broker.owner(of: partition).perform { owner in
            if let log = owner.core.logs[partition] { FolderRestoration.start(of: log) }
        }
    }

    func settingsChanged() { scrubber?.schedulePass() }

    func metadataChanged(_ delta: MetadataDelta) {
        // A broker that has returned may have the missing records.
        if !delta.changedBrokers.isEmpty { for partition in Array(cases.keys) { attend(to: partition) } }
    }

    func roleChanged(_ change: RoleChange) {
        guard !cases.isEmpty, cases[change.partition] != nil else { return }
        if change.current == .absent {
            attend(to: change.partition)
        } else {
            reportMissingRecords(change.partition)
        }
    }

    func pins(_ partition: TopicPartition) -> Bool { cases[partition] != nil }

    func end() {
        hasEnded = true
        scrubber?.end()
        for (_, reply) in exchange(&cases, with: [:]).values.flatMap(\.giveUps) {
            reply(.failure(CommandRefusal(.brokerNotAvailable, "the broker is stopping")))
        }
    }

    // MARK: Operators

    /// The status of the whole node. On any thread.
    var status: IntegrityStatus { board.status }

    /// Begins a pass of the scrubber at full speed, which also repeats failed repairs. On any thread.
    func scrubNow() {
        let number = Scrubber.announcePass(on: board)
        broker.siblings.first.perform { $0.service(Self.self).scrubber?.beginUrgentPass(number) }
    }

    /// Asks all copies once more, then drops the damaged records of this replica that none of them has.
    /// - Parameters:
    ///   - isForced: drops them also if a copy cannot be asked.
    ///   - then: receives the offsets that were dropped.
    func giveUp(_ partition: TopicPartition, isForced: Bool = false, then: @escaping GiveUpReply) {
        guard !hasEnded, core.logs[partition] != nil else {
            return then(.failure(CommandRefusal(.replicaNotAvailable, "this broker has no such replica")))
        }
        attend(to: partition)
        cases[partition]?.giveUps.append((isForced, then))
    }

    // MARK: Cases

    /// Has a log checked and repaired in a later turn, because the log may be in the middle of a call.
    private func attend(to partition: TopicPartition, isNews: Bool = false) {
        if hasEnded { return }
        let found = cases[partition] ?? Case()
        cases[partition] = found
        if isNews {
            found.failureCount = 0
            found.backoff.reset()
        }
        publish(partition)
        guard found.stage == .resting else { return }
        if let timer = found.timer.take() { core.lane.cancel(timer) }
        found.stage = .due
        core.lane.schedule(afterMilliseconds: 1) { [self] in
            reportMissingRecords(partition)
            due.append(partition)
            startDueCases()
        }
    }

    private func startDueCases() {
        // Without metadata a repair would find no other replica.
        guard broker.hasBegun else { return }
        while !hasEnded, runningCount < Self.runningLimit, let partition = due.removeFirst() {
            runningCount += 1
            cases[partition]?.stage = .running
            core.lane.schedule(afterMilliseconds: 0) { [self] in examine(partition) }
        }
    }

    /// Checks the suspect segments of a log one by one, then repairs it if it is damaged.
    private func examine(_ partition: TopicPartition) {
        guard let current = cases[partition], let log = core.logs[partition], log.directory.failure == nil,
            !log.isLeavingLane
        else { return close(partition) }
        guard let offset = log.repairs.firstSuspectOffset else { return repair(log, current) }
        check(log, at: offset, .repairs(in: log.directory.path), pace: { _ in 0 }) { [self] result in
            switch result {
            case .success(nil):
                core.lane.schedule(afterMilliseconds: Self.busyMilliseconds) { [self] in examine(partition) }
            case .success:
                reportMissingRecords(partition)
                examine(partition)
            case .failure: close(partition)
            }
        }
    }

    /// Runs a `SegmentCheck` on a worker.
    /// - Parameters:
    ///   - pace: takes the size of a read, and returns the nanoseconds to rest after it; nil cancels.
    ///   - then: receives the finished check, or nil if the log was changing.
    func check(
        _ log: PartitionLog, at offset: Offset, _ resource: BlockingResource,
        pace: @escaping @Sendable (Int) -> UInt64?, then: @escaping (Result<SegmentCheck?, LogError>) -> Void
    ) {
        guard let check = SegmentCheck(of: log, at: offset) else { return then(.success(nil)) }
        let partition = log.partition
        core.coldReads.run(resource) { rest in
            check.run { byteCount, least in pace(byteCount).map { rest(max($0, least)) } ?? false }
        } then: { [core] in
            // The log may have moved to another lane.
            guard let log = core.logs[partition] else { return then(.success(nil)) }
            do throws(LogError) { then(.success(try check.finish(in: log) ? check : nil)) } catch {
                then(.failure(error))
            }
        }
    }

    private func repair(_ log: PartitionLog, _ current: Case) {
        let (partition, askedCount) = (log.partition, current.giveUps.count)
        guard !log.repairs.damagedParts.isEmpty || log.repairs.repairObstacle != nil else {
            return close(partition)
        }
        invariant(current.stage == .running, "\(partition) is repaired outside of its turn")
        let loss: RepairAttempt.PermittedLoss =
            askedCount == 0 ? .nothing : current.giveUps.contains(where: \.isForced) ? .unreachable : .certain
        RepairAttempt(log, broker, permittedLoss: loss) { [self] outcome in
            if hasEnded { return }
            note(outcome, of: partition, current)
            let replies = current.giveUps.prefix(askedCount)
            current.giveUps.removeFirst(askedCount)
            close(partition)
            let refusal = outcome.refusal
            for (_, reply) in replies { reply(refusal.map { .failure($0) } ?? .success(outcome.lostRanges)) }
        }
        .start()
    }

    private func note(_ outcome: RepairAttempt.Outcome, of partition: TopicPartition, _ current: Case) {
        let name = LogField("partition", partition)
        board.state.withLock { state in
            state.figures.copiedByteCount += Int64(outcome.copiedByteCount)
            for range in outcome.lostRanges {
                state.figures.givenUpOffsetCount += range.upperBound - range.lowerBound
            }
        }
        for range in outcome.lostRanges {
            core.logger.log(
                .error, "damaged records given up",
                [name, LogField("firstOffset", range.lowerBound), LogField("endOffset", range.upperBound)])
        }
        // The inventory is to list the new segments, or the damage that remains.
        if current.failureCount == 0 || outcome.obstacle == nil { broker.maintenance?.checkpoint() }
        current.failureCount += 1
        if let obstacle = outcome.obstacle, current.failureCount == Self.quietFailureLimit {
            core.logger.log(.error, "damage not repaired", [name, LogField("reason", obstacle)])
        }
    }

    /// Ends an attempt, and schedules the next one unless the log is whole or gone.
    private func close(_ partition: TopicPartition) {
        invariant(runningCount > 0, "the attempt for \(partition) ends twice")
        runningCount -= 1
        defer { startDueCases() }
        guard let current = cases[partition] else { return }
        let log = core.logs[partition].flatMap { $0.directory.failure == nil ? $0 : nil }
        if let log, log.repairs.firstSuspectOffset != nil || !log.repairs.damagedParts.isEmpty {
            current.stage = .resting
            let pause = current.giveUps.isEmpty ? current.backoff.next(&random) : Self.busyMilliseconds
            current.timer = core.lane.schedule(afterMilliseconds: pause) { [self] in
                cases[partition]?.timer = nil
                attend(to: partition)
            }
        } else {
            cases[partition] = nil
            for (_, reply) in current.giveUps { reply(.success([])) }
        }
        publish(partition)
        // A follower that has waited fetches now, and a coordinator that has met the damage loads again.
        if log != nil, core.knows(partition) { broker.roles.applyMetadata(to: partition) }
    }

    private func publish(_ partition: TopicPartition) {
        let mayEnd = cases[partition].map { $0.failureCount < Self.quietFailureLimit } ?? false
        let waits = mayEnd && core.logs[partition]?.repairs.lacksRecords == true
        broker.logsBeingFilled.withLock { if waits { $0.insert(partition) } else { $0.remove(partition) } }
        var damage: [IntegrityStatus.Damage]?
        if let current = cases[partition], let log = core.logs[partition] {
            let obstacle = current.failureCount < Self.quietFailureLimit ? nil : log.repairs.repairObstacle
            damage = log.repairs.damagedParts.map {
                .init(
                    partition: partition, offsets: $0.offsets, path: $0.path, reason: $0.reason,
                    obstacle: obstacle)
            }
        }
        board.state.withLock { $0.damage[broker.index, default: [:]][partition] = damage }
    }

    // MARK: Leadership

    /// Reports missing records to the controller, which then elects an intact in-sync replica if it can.
    /// The damaged replica stays in sync, because its copy of new records is as good as any.
    private func reportMissingRecords(_ partition: TopicPartition) {
        if let image = core.image(of: partition) { broker.roles.reporter.note(partition, image) }
    }
}
