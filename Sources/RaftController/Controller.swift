public import Base
public import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftConsensus
public import RecordFormat

/// Follows the metadata log and tells what has become of the metadata; while its node leads the quorum, also
/// decides commands and writes their records.
///
/// Owned by one lane: all calls come from its thread, and all completions and observers are called on it. A
/// command is decided at once, against all records appended so far; its records are committed by the lane's
/// next sync, which all commands of a turn share. Then the image moves, observers hear of it, and those who
/// asked are answered, in this order.
public final class Controller {
    public let configuration: ControllerConfiguration
    /// What decisions to come are bounded by; begins as `configuration` has it.
    public var policy: CommandPolicy
    /// What is committed.
    public var image: MetadataImage { committed.image }
    /// The offset after the last record that is in `image`.
    public var committedOffset: Offset { committed.endOffset }
    /// What is committed and what is on its way to be.
    private var pendingImage = MetadataImage()
    private(set) var committed = LoadedMetadata()
    private var pending: [Pending] = []
    let quorum: QuorumDriver
    /// Where requests of the other members go.
    public let endpoint: QuorumEndpoint
    let timeSource: any TimeSource
    private var generator: SeededGenerator
    let logger: Logger
    private var observers: [WeakObserver] = []
    private var state = State.stopped
    var snapshotState = SnapshotState()
    var confirmation = LeadershipConfirmation()
    /// Changes of the voters that are under way.
    var voterRequests: [VoterRequest] = []
    var ownEntry = OwnVoterEntry()
    private(set) lazy var sessions = SessionKeeper(self, timeSource: timeSource)
    /// How far the quorum is, where that is further than `committedOffset`: somebody is being told.
    private var reportedOffset = Offset.zero
    private var isDelivering = false

    private enum State {
        case stopped
        /// Follows, or leads and has not got all that was there before.
        case standby
        /// Leads.
        case active
        case failed(reason: String)
    }

    private struct WeakObserver {
        weak var observer: (any MetadataObserver)?
    }

    /// Something appended, or only decided, that waits for all before it to be committed.
    private struct Pending {
        let endOffset: Offset
        let records: [MetadataRecord]
        let finish: (CommandRefusal?) -> Void
    }

    /// - Parameter seed: of the generator that IDs and placements are drawn from; random in earnest.
    public init(
        log: MetadataLog, configuration: ControllerConfiguration, timeSource: any TimeSource, seed: UInt64,
        logger: Logger
    ) {
        self.configuration = configuration
        policy = configuration.policy
        self.timeSource = timeSource
        generator = SeededGenerator(seed: seed)
        self.logger = logger.named("controller")
        let replica = ReplicaKey(
            id: configuration.nodeID, directoryID: configuration.directoryID.map(RaftDirectoryID.init))
        let voters = Quorum(configuration.voters)
        let own = Voter(
            key: ReplicaKey(id: configuration.nodeID),
            endpoints: configuration.endpoints.isEmpty
                ? voters.voter(configuration.nodeID)?.endpoints ?? []
                : configuration.endpoints.map { VoterEndpoint($0) })
        quorum = QuorumDriver(
            log: log,
            member: QuorumDriver.Member(
                replica: replica,
                configuredVoters: voters.voters.isEmpty && configuration.bootstrapNodes.isEmpty
                    ? Quorum([own]) : voters,
                raft: RaftConfiguration(configuration.times, bootstrapNodes: configuration.bootstrapNodes)),
            timeSource: timeSource, generator: SeededGenerator(seed: generator.next()), logger: logger)
        endpoint = QuorumEndpoint(
            wire: QuorumWire(
                clusterID: configuration.clusterID, nodeID: configuration.nodeID,
                endpoints: own.endpoints),
            driver: quorum, timeSource: timeSource, logger: logger)
        quorum.messenger = endpoint
        quorum.delegate = self
    }

    // MARK: Time

    /// When `tick` has something to do, in nanoseconds of the monotonic clock; nil: when something else has
    /// happened.
    public var nextDeadlineNanoseconds: UInt64? {
        var deadline = quorum.nextDeadline.map { UInt64(max(0, $0.wholeNanoseconds)) }
        if let other = endpoint.nextDeadlineNanoseconds { deadline = min(deadline ?? other, other) }
        if let other = nextVoterDeadline { deadline = min(deadline ?? other, other) }
        return deadline
    }

    /// Time has passed.
    public func tick() {
        quorum.tick()
        endpoint.expire()
        tickVoters()
    }

    /// Whether this node decides.
    public var isActive: Bool { if case .active = state { true } else { false } }

    /// Why nothing is decided any more; nil while the controller works.
    public var failure: String? { if case .failed(let reason) = state { reason } else { nil } }

    // MARK: Start

    /// Takes part in the quorum. Where this node is the only voter it replays the log, leads, gives a new
    /// cluster its first records and registers the broker of this node, and all of that is committed when
    /// this returns.
    ///
    /// - Parameter broker: of this node; nil for a controller alone.
    /// - Returns: false where the log names other voters: then only the part has begun, as after `start`.
    @discardableResult
    public func start(registering broker: RegisterBroker?) throws(ControllerError) -> Bool {
        try start()
        guard quorum.isOnlyVoter else { return false }
        do {
            try quorum.syncNow()
            // What has to follow the first commit goes along with the registration.
            tick()
            var refusal: CommandRefusal?
            if let broker {
                submit(broker) { if case .failure(let reason) = $0 { refusal = reason } }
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

    /// Takes part in the quorum, as one of several: follows whoever leads, or leads.
    public func start() throws(ControllerError) {
        state = .standby
        do {
            committed = try quorum.load()
            protectCredentials()
            observers.append(WeakObserver(observer: sessions))
            snapshotState.endOffset = committedOffset
            try quorum.start(committed)
        } catch {
            throw .log(error)
        }
    }

    /// Begins to decide: this node leads, and all that was there before is in the image.
    private func activate() {
        pendingImage = image
        state = .active
        quorum.namesDisksByItself = !image.isAdoptedFromKafka
        var own: [Decision<Void>] = []
        if committed.transaction.isOpen {
            own.append(Decision((), records: [.abortTransaction(AbortTransactionRecord())]))
        }
        if image.isEmpty { own.append(Decision((), records: bootstrapRecords)) }
        // Earlier releases turned on eligible leader replicas without a minimum for all brokers.
        own.append(
            Decision((), records: ClusterMinimum.records(following: [], image, policy), isAtomic: false))
        for decision in own {
            do { try append(decision) { _ in } } catch {
                logger.log(.error, "the controller cannot begin", [LogField("reason", error)])
            }
        }
        tellOfLeadership()
    }

    // MARK: Commands

    /// Decides a command and has its records written. `completion` is called once, on this lane: with the
    /// outcome when everything that it rests on is committed, or with the reason why it was refused. After
    /// `kafkaStorageError` it is not known whether it took effect.
    ///
    /// - Parameter decided: called first, and before anything waits, with what is decided and not committed
    ///   yet; not at all where the controller does not work.
    public func submit<Command: ControllerCommand>(
        _ command: Command, decided: (Result<Command.Outcome, CommandRefusal>) -> Void = { _ in },
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        if case .standby = state, quorum.resume() { try? quorum.syncNow() }
        if let session = (command as? any SessionCommand)?.session { sessions.hear(session) }
        if let refusal = refusalOfAll { return completion(.failure(refusal)) }
        var context = DecisionContext(
            nextOffset: quorum.endOffset, now: Timestamp(timeSource.wallClockMilliseconds()),
            policy: policy, kraftVersion: quorum.kraftVersion, generator: generator)
        let decision: Decision<Command.Outcome>
        do {
            decision = try command.decide(pendingImage, &context)
            if decision.raisesKRaftVersion { try raiseKRaftVersion() }
        } catch {
            generator = context.generator
            decided(.failure(error))
            // The reason may rest on what is not committed yet.
            return settle(command) { completion(.failure($0 ?? error)) }
        }
        generator = context.generator
        let outcome = decision.outcome
        decided(.success(outcome))
        let finish: (CommandRefusal?) -> Void = { failure in
            completion(failure.map { .failure($0) } ?? .success(outcome))
        }
        if decision.records.isEmpty { return settle(command, finish) }
        do {
            try append(decision, finish)
        } catch {
            finish(CommandRefusal(error))
        }
    }

    /// Why nothing is decided here at present.
    var refusalOfAll: CommandRefusal? {
        switch state {
        case .stopped: return CommandRefusal(.notController, "the controller is not running")
        case .standby: return CommandRefusal(.notController, quorum.describedLeader)
        case .failed(let reason): return Self.refusal(because: reason)
        case .active:
            if pending.count < configuration.maximumPendingCount { return nil }
            return CommandRefusal(
                .throttlingQuotaExceeded,
                "\(pending.count) changes of the metadata wait for the disk; try again later")
        }
    }

    private static func refusal(because reason: String) -> CommandRefusal {
        CommandRefusal(.kafkaStorageError, "the metadata log cannot be used: \(reason)")
    }

    /// Answers when all that has been appended is committed.
    func wait(_ finish: @escaping (CommandRefusal?) -> Void) {
        if pending.isEmpty { return finish(nil) }
        pending.append(Pending(endOffset: quorum.endOffset, records: [], finish: finish))
    }

    /// Answers when all before `offset`, to which the quorum has written of itself, is committed.
    func wait(for offset: Offset, _ finish: @escaping (CommandRefusal?) -> Void) {
        if quorum.hasCommitted(offset) { return finish(nil) }
        pending.append(Pending(endOffset: offset, records: [], finish: finish))
    }

    /// Appends a decision's records: as one batch, or as several where they need not be atomic.
    private func append<Outcome>(
        _ decision: Decision<Outcome>, _ finish: @escaping (CommandRefusal?) -> Void
    ) throws(QuorumRefusal) {
        let version = pendingImage.metadataVersion
        let batchCount = decision.isAtomic ? decision.records.count : Self.recordsPerBatch
        var start = 0
        while start < decision.records.count {
            let end = min(start + batchCount, decision.records.count)
            let part = Array(decision.records[start..<end])
            let isLast = end == decision.records.count
            let endOffset: Offset
            do {
                endOffset = try quorum.propose(part, version: version)
            } catch {
                // The parts before this one go their way; the next start or command mends the rest.
                throw error
            }
            for record in part { applyToPending(record) }
            pending.append(
                Pending(endOffset: endOffset, records: part, finish: isLast ? finish : { _ in }))
            start = end
        }
    }

    /// Records of a decision that is not atomic, per batch.
    static let recordsPerBatch = 1000

    private func applyToPending(_ record: MetadataRecord) {
        do {
            try pendingImage.apply(record)
        } catch {
            invariantFailed("a decided record does not fit the image: \(error)")
        }
    }

    // MARK: Observers

    /// Has `observer` told of all that is committed from now on; what was committed before is in the image
    /// that is returned. Not retained.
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

    /// Leaves the lead to another voter, if this node has it: for a node that is about to stop.
    public func resign() { quorum.resign() }

    /// Ends the work: what waits is refused. The log is closed by its `LogManager`.
    public func stop() {
        state = .stopped
        quorum.stop()
        let refusal = CommandRefusal(.notController, "the controller stops")
        fail(pending, refusal)
        for request in voterRequests { request.finish(refusal) }
    }

    private func fail(_ lost: [Pending], _ refusal: CommandRefusal) {
        pending.removeAll()
        for command in lost { command.finish(refusal) }
    }
}

extension Controller: QuorumDriverDelegate {
    func quorumCommitted(upTo offset: Offset) {
        reportedOffset = max(reportedOffset, offset)
        // Whoever is told may wait for the disk, which may bring the next report: that one comes after this.
        if isDelivering { return }
        isDelivering = true
        while committedOffset < reportedOffset, failure == nil { deliver(upTo: reportedOffset) }
        isDelivering = false
    }

    private func deliver(upTo offset: Offset) {
        var records: [MetadataRecord] = []
        var delta = MetadataDelta()
        var done: [Pending] = []
        if case .active = state {
            let count = pending.firstIndex { $0.endOffset > offset } ?? pending.count
            done = Array(pending.prefix(count))
            pending.removeFirst(count)
            records = take(done, upTo: offset, noting: &delta)
        } else if !replay(upTo: offset, noting: &delta, { records.append($0) }) {
            return
        }
        if delta.changesCredentials { protectCredentials() }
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
        if case .standby = state, quorum.isLeader, quorum.hasCommittedItsEpoch { activate() }
    }

    /// What this leadership has written is known, and need not be read.
    private func take(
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
        return records
    }

    private func replay(
        upTo offset: Offset, noting delta: inout MetadataDelta, _ applied: (MetadataRecord) -> Void
    ) -> Bool {
        do {
            try quorum.log.replay(into: &committed, upTo: offset, noting: &delta, applied: applied)
        } catch {
            quorumFailed(because: "\(error)")
            return false
        }
        return true
    }

    func quorumRoleChanged(isLeader: Bool, epoch: LeaderEpoch, leaderID: Int32?) {
        defer {
            tellOfLeadership()
            lookAtOwnEntry()
        }
        guard case .active = state else { return }
        // What is under way may be committed by another leader; nobody here will know.
        state = .standby
        refuseAll(CommandRefusal(.notController, quorum.describedLeader))
    }

    private func tellOfLeadership() {
        for entry in observers { entry.observer?.leadershipChanged(leaderID: leaderID, isActive: isActive) }
    }

    func quorumInstalled(_ snapshot: LoadedMetadata) {
        committed = snapshot
        protectCredentials()
        snapshotState.endOffset = snapshot.endOffset
        for entry in observers { entry.observer?.metadataReplaced(snapshot.image) }
    }

    private func protectCredentials() {
        if image.credentials.hasScramCredentials { quorum.log.restrictAccess() }
    }

    func quorumLost(because reason: String) {
        logger.log(
            .error, "changes of the metadata lost",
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
