public import Base
public import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftConsensus
public import RecordFormat

/// The KRaft controller of a node. It applies committed metadata records and notifies observers. While its
/// node leads the quorum, it also executes commands, such as creating a topic, by appending records.
///
/// All calls and callbacks run on the one lane (thread) that owns the controller. A command is validated
/// against metadata that include uncommitted records. All commands from one iteration of the event loop share
/// one disk sync. When records commit, the controller first updates `image`, then notifies the observers,
/// then completes the commands. Work that exceeds the `TurnBudget` continues in `tick`.
public final class Controller {
    public let configuration: ControllerConfiguration
    /// The limits and defaults for future commands; initially those of `configuration`.
    public var policy: CommandPolicy
    /// The committed metadata.
    public var image: MetadataImage { committed.image }
    /// The offset after the last record that is in `image`.
    public var committedOffset: Offset { committed.endOffset }
    /// The metadata including appended but uncommitted records. Commands are decided against it.
    private(set) var pendingImage = MetadataImage()
    private(set) var committed = LoadedMetadata()
    private var pending: [Pending] = []
    private lazy var commands = CommandQueue(self)
    let budget: TurnBudget
    let quorum: QuorumDriver
    /// Receives the Raft requests of other nodes, and sends this node's.
    public let endpoint: QuorumEndpoint
    let timeSource: any TimeSource
    private var generator: SeededGenerator
    let logger: Logger
    private var observers: [WeakObserver] = []
    private var state = State.stopped
    var snapshotState = SnapshotState()
    var confirmation = LeadershipConfirmation()
    /// The voter changes in progress.
    var voterRequests: [VoterRequest] = []
    var ownEntry = OwnVoterEntry()
    private(set) lazy var newDisks = NewDisks(self)
    private(set) lazy var repair = MetadataRepair(self)
    /// Whether this process has been the active controller, and so has replayed its whole log.
    private(set) var hasBeenActive = false
    private(set) lazy var sessions = SessionKeeper(self, timeSource: timeSource)
    /// The highest commit offset that Raft has reported. It is ahead of `committedOffset` until all records
    /// are delivered to observers.
    private var reportedOffset = Offset.zero
    private var isDelivering = false

    private enum State {
        case stopped
        /// The node is not the leader, or is a new leader that has not yet applied all earlier records.
        case standby
        /// The node leads the quorum and decides commands.
        case active
        case failed(reason: String)
    }

    private struct WeakObserver {
        weak var observer: (any MetadataObserver)?
    }

    /// A command that waits until the log is committed up to `endOffset`. It may have no records of its own.
    private struct Pending {
        let endOffset: Offset
        let records: [MetadataRecord]
        let finish: (CommandRefusal?) -> Void
    }

    /// Creates a controller, which does nothing until `start`.
    /// - Parameter seed: seeds the generator for IDs and replica placement. Random, except in tests.
    public init(
        log: MetadataLog, configuration: ControllerConfiguration, timeSource: any TimeSource, seed: UInt64,
        logger: Logger
    ) {
        self.configuration = configuration
        policy = configuration.policy
        self.timeSource = timeSource
        generator = SeededGenerator(seed: seed)
        self.logger = logger.named("controller")
        quorum = QuorumDriver(
            log: log, member: configuration.member,
            timeSource: timeSource, generator: SeededGenerator(seed: generator.next()), logger: logger)
        budget = TurnBudget(itemsPerTurn: configuration.itemsPerTurn, quorum, timeSource)
        endpoint = QuorumEndpoint(
            wire: QuorumWire(
                clusterID: configuration.clusterID, nodeID: configuration.nodeID,
                endpoints: configuration.ownVoter.endpoints, directoryID: configuration.directoryID),
            listenerName: configuration.listenerName,
            driver: quorum, timeSource: timeSource, logger: logger)
        quorum.messenger = endpoint
        quorum.delegate = self
        endpoint.leaderHasOwnID = { [weak self] address in self?.newDisks.checkForTwin(at: address) }
    }

    // MARK: Time

    /// When `tick` must be called next, in nanoseconds of the monotonic clock; nil if no timer is pending.
    public var nextDeadlineNanoseconds: UInt64? {
        var deadline = (quorum.nextDeadline ?? repair.due).map { (due: Duration) -> UInt64 in
            // A timer that fired a fraction of a nanosecond early would find nothing to do, and fire again.
            let whole = UInt64(max(0, due.wholeNanoseconds))
            return .nanoseconds(whole) < due ? whole + 1 : whole
        }
        if let other = endpoint.nextDeadlineNanoseconds { deadline = min(deadline ?? other, other) }
        if let other = nextVoterDeadline { deadline = min(deadline ?? other, other) }
        let hasWork = budget.isSpent || commands.canResume || hasUndelivered
        return hasWork ? min(deadline ?? .max, budget.nextTurn) : deadline
    }

    /// Handles expired timers: those of Raft, of waiting quorum requests and of voter changes.
    public func tick() {
        budget.beginTurn()
        repair.tick()
        quorum.tick()
        endpoint.expire()
        tickVoters()
        deliverCommitted()
        commands.resume()
    }

    /// Whether this node is the active controller.
    public var isActive: Bool { if case .active = state { true } else { false } }

    /// The error that has stopped the controller permanently; nil while it works.
    public var failure: String? { if case .failed(let reason) = state { reason } else { nil } }

    // MARK: Start

    /// Starts the controller. If this node is the only voter, the call also replays the log, makes the node
    /// the leader, initializes a new cluster and registers the node's broker. All of that is committed on
    /// return.
    ///
    /// - Parameter broker: the registration of this node's broker; nil for a node that is only a controller.
    /// - Returns: false if there are other voters. The node has then only joined the quorum, as with
    ///   `start()`.
    @discardableResult
    public func start(registering broker: RegisterBroker?) throws(ControllerError) -> Bool {
        try start()
        guard quorum.isOnlyVoter else { return false }
        do {
            try quorum.syncNow()
            // Some records can be appended only after the new leader's first commit. Append them now, so that
            // the sync below covers them too.
            tick()
            var refusal: CommandRefusal?
            if let broker {
                submit(broker.beforeRecovery(in: image)) {
                    if case .failure(let reason) = $0 { refusal = reason }
                }
            }
            try quorum.syncNow()
            if let refusal { throw ControllerError.refused(refusal) }
        } catch let error as ControllerError {
            throw error
        } catch let error as LogError {
            throw .log(.log(error))
        } catch {
            invariantFailed("an error of an unknown kind: \(error)")
        }
        logger.log(
            .info, "controller active",
            [
                LogField("epoch", epoch), LogField("topics", image.topics.count),
                LogField("partitions", image.topics.partitionCount),
                LogField("committedOffset", committedOffset),
            ])
        return true
    }

    /// Loads the newest snapshot and joins the quorum. Does not wait until a leader is elected.
    public func start() throws(ControllerError) {
        state = .standby
        repair.begin()
        do {
            committed = try quorum.log.load()
            let outline = try LogOutline.read(quorum.log)
            endpoint.elections = quorum.log.committedElections(&committed, outline)
            readOrigin()
            quorum.log.restrictAccess()
            observers.append(WeakObserver(observer: sessions))
            snapshotState.endOffset = committedOffset
            try quorum.start(committed, outline)
            quorum.timeOuts.countReplicas(of: voterIDs, in: image)
        } catch {
            throw .log(error)
        }
    }

    /// Makes this node the active controller, once it leads and has applied all records of earlier leaders.
    private func activate() {
        pendingImage = image
        state = .active
        hasBeenActive = true
        var own: [[MetadataRecord]] = [image.isEmpty ? bootstrapRecords : []]
        quorum.namesDisksByItself = !image.applying(own[0]).isAdoptedFromKafka
        if committed.transaction.isOpen { own.insert([.abortTransaction(AbortTransactionRecord())], at: 0) }
        own.append(newDisks.endsOfFilledVacancies)
        // Add the cluster-wide min.insync.replicas if it is missing. Eligible leader replicas need it, but
        // earlier dmq releases enabled them without setting it.
        let minimum = ClusterMinimum.records(following: [], image, policy)
        let (added, count) = (minimum + configuration.activationRecords(image), configuration.itemsPerTurn)
        own += stride(from: 0, to: added.count, by: count).map { Array(added[$0...].prefix(count)) }
        do throws(QuorumRefusal) {
            for batch in own where !batch.isEmpty { try append(batch) { _ in } }
        } catch {
            logger.log(.error, "controller activation failed", [LogField("reason", error)])
        }
        tellOfLeadership()
    }

    // MARK: Commands

    /// Decides a command and appends its records. `completion` is called once, on this lane, with the outcome
    /// or the refusal, after all records that the decision depends on are committed. After
    /// `kafkaStorageError` it is unknown whether the command took effect.
    ///
    /// - Parameter decided: called with the uncommitted result, possibly in a later turn. It must not submit
    ///   commands. Not called if the controller cannot decide commands at present.
    /// - Parameter prepare: called when the command's turn has come. It may change it, or return a refusal.
    public func submit<Command: ControllerCommand>(
        _ command: Command, decided: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void = { _ in },
        prepare: ((inout Command) -> CommandRefusal?)? = nil,
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        if case .standby = state, quorum.resume() { try? quorum.syncNow() }
        if let session = (command as? any SessionCommand)?.session { sessions.hear(session) }
        if isActive, commands.count > 0, let outcome = command.outcomeWithoutWaiting(image) {
            decided(.success(outcome))
            return completion(.success(outcome))
        }
        if let refusal = refusalOfAll { return completion(.failure(refusal)) }
        var (prepared, preparation) = (command, prepare)
        let step = { [unowned self] (scan: PartitionScan) -> CommandQueue.Write? in
            guard let refusal = preparation.take()?(&prepared) else {
                return decide(prepared, scan, decided, completion)
            }
            completion(.failure(refusal))
            return CommandQueue.Write()
        }
        commands.add(CommandQueue.Entry(decide: step, refuse: { completion(.failure($0)) }))
    }

    private func decide<Command: ControllerCommand>(
        _ command: Command, _ scan: PartitionScan,
        _ decided: (Result<Command.Outcome, CommandRefusal>) -> Void,
        _ completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) -> CommandQueue.Write? {
        var context = DecisionContext(
            nextOffset: quorum.endOffset, now: Timestamp(timeSource.wallClockMilliseconds()),
            policy: policy, kraftVersion: quorum.kraftVersion, generator: generator)
        context.hasKafkaNode = kafkaNode != nil
        context.voterIDs = voterIDs
        context.origin = origin
        context.scan = scan
        let decision: Decision<Command.Outcome>
        do {
            decision = try command.decide(pendingImage, &context)
            if scan.isPaused { return nil }
            try checkFitsKafka(decision)
            if decision.raisesKRaftVersion { try raiseKRaftVersion() }
        } catch {
            generator = context.generator
            decided(.failure(error))
            // The refusal may depend on uncommitted records, so report it only after they are committed.
            settle(command) { completion(.failure($0 ?? error)) }
            return CommandQueue.Write()
        }
        generator = context.generator
        let outcome = decision.outcome
        decided(.success(outcome))
        let finish: (CommandRefusal?) -> Void = { failure in
            completion(failure.map { .failure($0) } ?? .success(outcome))
        }
        if decision.records.isEmpty { settle(command, finish) }
        return CommandQueue.Write(records: decision.records[...], isAtomic: decision.isAtomic, finish: finish)
    }

    /// The error that every command gets while the controller is inactive, failed or overloaded; else nil.
    var refusalOfAll: CommandRefusal? {
        switch state {
        case .stopped: return CommandRefusal(.notController, "the controller is not running")
        case .standby: return CommandRefusal(.notController, quorum.describedLeader)
        case .failed(let reason): return Self.refusal(because: reason)
        case .active:
            let count = pending.count + commands.count
            if count < configuration.maximumPendingCount { return nil }
            return CommandRefusal(
                .throttlingQuotaExceeded,
                "\(count) changes of the metadata wait for the disk; try again later")
        }
    }

    private static func refusal(because reason: String) -> CommandRefusal {
        CommandRefusal(.kafkaStorageError, "the metadata log cannot be used: \(reason)")
    }

    /// Calls `finish` once all records appended so far are committed.
    func wait(_ finish: @escaping (CommandRefusal?) -> Void) {
        if pending.isEmpty { return finish(nil) }
        pending.append(Pending(endOffset: quorum.endOffset, records: [], finish: finish))
    }

    /// Calls `finish` once the log is committed up to `offset`. Use this to wait for Raft's control records,
    /// such as a voter change, which belong to no command.
    func wait(for offset: Offset, _ finish: @escaping (CommandRefusal?) -> Void) {
        if quorum.hasCommitted(offset) { return finish(nil) }
        pending.append(Pending(endOffset: offset, records: [], finish: finish))
    }

    /// Appends records as one batch.
    func append(_ records: [MetadataRecord], _ finish: @escaping (CommandRefusal?) -> Void)
        throws(QuorumRefusal)
    {
        let endOffset = try quorum.propose(records, version: pendingImage.metadataVersion)
        for record in records { applyToPending(record) }
        pending.append(Pending(endOffset: endOffset, records: records, finish: finish))
        budget.spend(records.count)
    }

    private func applyToPending(_ record: MetadataRecord) {
        do {
            try pendingImage.apply(record)
        } catch {
            invariantFailed("a decided record does not fit the image: \(error)")
        }
    }

    // MARK: Observers

    /// Registers `observer`, without retaining it, for all records committed from now on.
    /// - Returns: the image of the records committed so far.
    public func observe(_ observer: any MetadataObserver) -> MetadataImage {
        observers.removeAll { $0.observer == nil || $0.observer === observer }
        observers.append(WeakObserver(observer: observer))
        return image
    }

    var isRunning: Bool {
        switch state {
        case .active, .standby: true
        case .stopped, .failed: false
        }
    }

    /// Stops the controller and fails all waiting commands. The log is closed by its `LogManager`.
    public func stop() {
        state = .stopped
        quorum.stop()
        let refusal = CommandRefusal(.notController, "the controller is shutting down")
        fail(pending, refusal)
        for request in voterRequests { request.finish(refusal) }
    }

    private func fail(_ lost: [Pending], _ refusal: CommandRefusal) {
        pending.removeAll()
        for command in lost { command.finish(refusal) }
        commands.refuseAll(refusal)
    }
}

extension Controller: QuorumDriverDelegate {
    func quorumCommitted(upTo offset: Offset) {
        reportedOffset = max(reportedOffset, offset)
        deliverCommitted()
    }

    private var hasUndelivered: Bool { committedOffset < reportedOffset && isRunning }

    private func deliverCommitted() {
        // This function can be re-entered, because the callbacks that it runs may sync the log. The nested
        // call does nothing, and the loop of the outer call applies the records.
        if isDelivering { return }
        isDelivering = true
        while hasUndelivered, !budget.isSpent { deliver(upTo: reportedOffset) }
        isDelivering = false
    }

    /// Applies whole batches, until they reach `limit` or use up the budget.
    private func deliver(upTo limit: Offset) {
        let enough = Offset(committedOffset.rawValue.addingSaturated(Int64(budget.remaining)))
        var records: [MetadataRecord] = []
        var delta = MetadataDelta()
        var done: [Pending] = []
        if case .active = state {
            let end = min(pending.first { $0.endOffset >= enough }?.endOffset ?? limit, limit)
            let count = pending.firstIndex { $0.endOffset > end } ?? pending.count
            done = Array(pending.prefix(count))
            pending.removeFirst(count)
            records = applyCommittedWrites(done, upTo: end, noting: &delta)
        } else {
            do {
                try quorum.log.replay(into: &committed, upTo: limit, pausingAt: enough, noting: &delta) {
                    records.append($0)
                }
            } catch {
                // The batches before the error are applied, and observers must hear of them.
                reportedOffset = committedOffset
                quorum.replayFailed(error)
                if failure != nil { return }
            }
        }
        let offset = committedOffset
        noteHistory()
        budget.spend(records.count)
        quorum.timeOuts.countReplicas(of: voterIDs, in: image)
        if records.isEmpty {
            for entry in observers { entry.observer?.quorumAdvanced(to: offset) }
        } else {
            if snapshotState.dirtySinceMilliseconds == nil {
                snapshotState.dirtySinceMilliseconds = timeSource.monotonicNanoseconds() / 1_000_000
            }
            let update = MetadataUpdate(records: records, delta: delta, endOffset: offset, epoch: epoch)
            for entry in observers { entry.observer?.metadataAdvanced(update) }
        }
        for command in done { command.finish(nil) }
        lookAtOwnEntry()
        if case .standby = state, quorum.isLeader, quorum.hasCommittedItsEpoch, !hasUndelivered { activate() }
    }

    /// Applies the committed records of this leader's own commands from memory, without reading the log.
    private func applyCommittedWrites(
        _ done: [Pending], upTo offset: Offset, noting delta: inout MetadataDelta
    ) -> [MetadataRecord] {
        let records = done.flatMap(\.records)
        committed.lastTimestamp = Timestamp(timeSource.wallClockMilliseconds())
        for record in records {
            do {
                try committed.apply(record, noting: &delta)
            } catch {
                invariantFailed("a committed record does not fit the image: \(error)")
            }
        }
        committed.endOffset = offset
        committed.endsWithBatch = true
        return records
    }

    func quorumRoleChanged(isLeader: Bool, epoch: LeaderEpoch, leaderID: Int32?) {
        defer {
            tellOfLeadership()
            lookAtOwnEntry()
        }
        guard case .active = state else { return }
        // This node has lost the leadership, so fail its pending commands. The next leader may still commit
        // their records, but this node does not track that.
        state = .standby
        refuseAll(CommandRefusal(.notController, quorum.describedLeader))
    }

    private func tellOfLeadership() {
        for entry in observers { entry.observer?.leadershipChanged(leaderID: leaderID, isActive: isActive) }
    }

    func quorumInstalled(_ snapshot: LoadedMetadata) {
        // After a repair the image may be ahead of the log. Older metadata would look like deletions.
        guard snapshot.endOffset > committedOffset else { return }
        committed = snapshot
        noteHistory()
        quorum.timeOuts.countReplicas(of: voterIDs, in: image)
        snapshotState.endOffset = snapshot.endOffset
        for entry in observers { entry.observer?.metadataReplaced(snapshot.image) }
        lookAtOwnEntry()
    }

    func quorumLeft(becauseOf damage: String) {
        // The log may lose the undelivered records. Raft reports them again.
        reportedOffset = committedOffset
        quorumRoleChanged(isLeader: false, epoch: epoch, leaderID: nil)
        repair.noteDamage(damage)
    }

    func quorumRegainedRecords() { repair.noteWhole() }

    func quorumLost(because reason: String) {
        reportedOffset = committedOffset
        logger.log(
            .error, "metadata changes lost",
            [LogField("count", pending.count), LogField("reason", reason)])
        if case .active = state { state = .standby }
        refuseAll(Self.refusal(because: reason))
    }

    func quorumFailed(because reason: String) {
        if case .stopped = state { return }
        state = .failed(reason: reason)
        refuseAll(Self.refusal(because: reason))
    }

    private func refuseAll(_ refusal: CommandRefusal) {
        pendingImage = image
        fail(pending, refusal)
    }
}
