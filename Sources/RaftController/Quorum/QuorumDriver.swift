internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftConsensus
internal import RecordFormat
internal import SystemIO

/// Told what becomes of the metadata log, on the driver's lane.
protocol QuorumDriverDelegate: AnyObject {
    /// Everything below `offset` is committed.
    func quorumCommitted(upTo offset: Offset)
    /// Whoever proposed something under an earlier leadership will not hear what becomes of it. `leaderID` is
    /// nil while none is known.
    func quorumRoleChanged(isLeader: Bool, epoch: LeaderEpoch, leaderID: Int32?)
    /// The log begins anew with this snapshot, all of which is committed.
    func quorumInstalled(_ snapshot: LoadedMetadata)
    /// What was appended and is not committed may be gone, for want of room: a later `resume` may help.
    func quorumLost(because reason: String)
    /// The quorum goes on without this node, which cannot keep its promises or was lied to.
    func quorumFailed(because reason: String)
}

/// Carries messages to the other members; each may be lost.
protocol QuorumMessenger: AnyObject {
    func send(_ message: RaftMessage)
}

/// Runs a member of the quorum on the metadata log: carries out what `RaftNode` asks for, in its order, and
/// tells it what is done. Owned by the controller's lane.
final class QuorumDriver: PartitionLogObserver {
    /// What a member is.
    struct Member {
        var replica: ReplicaKey
        /// The voters, where neither a snapshot nor the log names any.
        var configuredVoters: Quorum
        var raft: RaftConfiguration
    }

    let log: MetadataLog
    private let member: Member
    weak var delegate: (any QuorumDriverDelegate)?
    weak var messenger: (any QuorumMessenger)?
    /// Nil before the start and when the log has lost something, until `resume`.
    private var node: RaftNode? { didSet { isDeadlineKnown = false } }
    /// Of the node. Asked for after each turn of the lane, while the node changes far less often.
    private var deadline: Duration?
    private var isDeadlineKnown = false
    /// While there is no node: the voters that the last one knew.
    private var lastVoters: Quorum
    private var generator: SeededGenerator
    /// Changes of the log that are not known to be synced, and where it ended after each.
    private var unsynced = Backlog<(ticket: LogTicket, endOffset: Offset)>()
    /// Answers with records that are not written yet.
    private var unread: [RaftMessage] = []
    private var highWatermark = Offset.zero
    private var reportedOffset = Offset.zero
    private var isRunning = false
    /// Counts the nodes that there were: what an earlier one wanted done is not done any more.
    private var life = 0
    /// Set by the effects in their order, which lags behind the node.
    private var appendsAsLeader = false
    /// The last epoch whose leader was logged at info level.
    private var loggedEpoch: LeaderEpoch?
    private var failure: String?
    private let timeSource: any TimeSource
    private let logger: Logger
    /// While the log has lost something: when `tick` tries to resume. A node that is still starting has no
    /// other occasion, and needs the log to finish its start.
    private var resumeTime: Duration?
    private static let resumeInterval: Duration = .seconds(1)
    /// Off until the metadata show that the cluster is not one of Kafka's.
    var namesDisksByItself = false { didSet { node?.namesDisksByItself = namesDisksByItself } }

    init(
        log: MetadataLog, member: Member, timeSource: any TimeSource, generator: SeededGenerator,
        logger: Logger
    ) {
        self.log = log
        self.member = member
        lastVoters = member.configuredVoters
        self.timeSource = timeSource
        self.generator = generator
        self.logger = logger.named("quorum")
    }

    private var now: Duration { .nanoseconds(Int64(timeSource.monotonicNanoseconds())) }

    /// The offset that the next record will get.
    var endOffset: Offset { log.log.logEndOffset }
    var isLeader: Bool { node?.role == .leader && appendsAsLeader }
    var leaderID: Int32? { node?.leaderID }
    /// The epoch that the node is in.
    var epoch: LeaderEpoch { node.map { LeaderEpoch(raft: $0.promise.epoch) } ?? .none }
    /// Whether what this leadership has written first is committed, and with it all from before.
    var hasCommittedItsEpoch: Bool { node?.hasCommittedItsEpoch ?? false }

    /// Whether messages are heard: not before the start, and not while the log has lost something.
    var takesPart: Bool { node != nil }

    /// Whether nobody else has a vote.
    var isOnlyVoter: Bool { voters.voters.map(\.key.id) == [member.replica.id] }

    /// Who leads instead, for messages.
    var describedLeader: String {
        leaderID.map { "node \($0) leads the metadata quorum" } ?? "no leader of the metadata quorum is known"
    }

    /// When `tick` is to be called.
    var nextDeadline: Duration? {
        if !isDeadlineKnown {
            deadline = node?.nextDeadline
            isDeadlineKnown = true
        }
        return deadline ?? resumeTime
    }

    // MARK: Life

    /// The newest snapshot, which is committed.
    func load() throws(MetadataLogError) -> LoadedMetadata { try log.load() }

    /// Takes part from now on. A voter that is alone leads when this returns, though nothing of its epoch
    /// need be committed.
    func start(_ loaded: LoadedMetadata) throws(MetadataLogError) {
        log.log.observer = self
        try takePart(loaded)
    }

    private func takePart(_ loaded: LoadedMetadata) throws(MetadataLogError) {
        let stored: QuorumState?
        do { stored = try log.quorumState.read() } catch { throw .stateFile(error) }
        let view = try log.view(loaded, configured: member.configuredVoters)
        // Version 0 of the file names the voters; a log and a file of different quorums do not go together.
        let voters = view.voters.quorum
        if let named = stored?.voters, !named.isEmpty, Set(named) != Set(voters.voters.map(\.key.id)) {
            throw .otherVoters(path: log.log.path, found: named, expected: voters.voters.map(\.key.id))
        }
        unsynced = Backlog()
        unread = []
        appendsAsLeader = false
        resumeTime = nil
        life += 1
        node = RaftNode(
            replica: member.replica, promise: stored.map { QuorumPromise($0) } ?? QuorumPromise(), log: view,
            configuration: member.raft, generator: SeededGenerator(seed: generator.next()), now: now)
        if let old = stored?.leaderEpoch, let new = node?.promise.epoch, new.rawValue < old.rawValue {
            logger.log(.warn, "unusable quorum epoch replaced", [LogField("old", old), LogField("new", new)])
        }
        node?.namesDisksByItself = namesDisksByItself
        tick()
    }

    /// Goes on after the log has lost something, if there is room again.
    /// - Returns: whether the node takes part.
    @discardableResult
    func resume() -> Bool {
        if node != nil { return true }
        if failure != nil || log.log.directory.isFull { return false }
        do throws(MetadataLogError) {
            // The log was cut back and may not be on stable storage as it is.
            do { try log.log.syncNow() } catch { throw .log(error) }
            try takePart(try log.load())
        } catch {
            logger.log(.warn, "the metadata log cannot go on yet", [LogField("reason", error)])
            return false
        }
        return node != nil
    }

    func stop() {
        end()
        failure = failure ?? "the node stops"
    }

    private func end() {
        life += 1
        lastVoters = voters
        node = nil
        appendsAsLeader = false
        resumeTime = nil
    }

    // MARK: What comes in

    /// Time has passed.
    func tick() {
        if let time = resumeTime, time <= now {
            resumeTime = now + Self.resumeInterval
            resume()
        }
        node?.tick(now: now)
        run()
    }

    func receive(_ message: RaftMessage) {
        node?.step(message, now: now)
        run()
    }

    /// A request of this node will get no answer.
    /// - Parameter isRefused: the receiver's address refused the connection, so no process listens there.
    func requestFailed(_ request: RaftMessage, isRefused: Bool) {
        let knewLoss = node?.hasLostLeader ?? false
        node?.requestFailed(request, isRefused: isRefused, now: now)
        if !knewLoss, node?.hasLostLeader == true {
            logger.log(
                .info, "the leader of the metadata quorum refuses connections",
                [LogField("leader", request.receiver), LogField("epoch", epoch)])
        }
        run()
    }

    /// Appends records as one batch, which is committed as a whole or lost.
    /// - Returns: the offset after them; `delegate` hears when it is committed.
    func propose(
        _ records: [MetadataRecord], version: MetadataVersion
    ) throws(QuorumRefusal) -> Offset {
        guard node != nil else { throw .unavailable(failure ?? "the log has lost records, for want of room") }
        let batch: [UInt8]
        do {
            batch = try MetadataBatch.encode(records, version: version, timestamp: log.now)
        } catch {
            invariantFailed("a decided record does not fit metadata.version \(version): \(error)")
        }
        let limit = min(log.log.configuration.segmentByteCount, MetadataBatch.maximumByteCount)
        if batch.count > limit { throw .tooLarge(byteCount: batch.count, limit: limit) }
        let proposal: Proposal
        do throws(RaftRefusal) {
            guard let taken = try node?.propose(batch, recordCount: Int64(records.count), now: now) else {
                throw .notLeader(leaderID: nil)
            }
            proposal = taken
        } catch {
            throw .raft(error)
        }
        run()
        guard node != nil, failure == nil else {
            throw .unavailable(failure ?? "there is no room for the change")
        }
        return Offset(raft: proposal.endOffset)
    }

    /// Proposes a change of the voters.
    func propose(_ change: VoterChange) throws(RaftRefusal) -> Offset {
        guard let proposal = try node?.propose(change, now: now) else { throw .notLeader(leaderID: nil) }
        run()
        return Offset(raft: proposal.endOffset)
    }

    /// Raises kraft.version to 1, if the disks of all voters are known.
    func nameDisks() {
        node?.nameDisks(now: now)
        run()
    }

    /// Stops leading, in favour of the voter that has the most of the log.
    func resign() {
        node?.resign(now: now)
        run()
    }

    /// The quorum as its leader sees it; nil where another leads.
    var description: QuorumDescription? { node?.describeQuorum(now: now) }

    /// The voters that count.
    var voters: Quorum { node?.log.voters.quorum ?? lastVoters }

    /// What the voters say of this node, those that count last or else those that may count again, as long as
    /// it is not committed that they do not; nil where it is none of them.
    var ownEntry: Voter? {
        guard let node else { return nil }
        return node.log.quorums(notBelow: node.highWatermark).reversed().lazy
            .compactMap { [member] in $0.voter(member.replica.id) }.first
    }

    /// How voters are named: 1 with their disks, 0 by number only (KIP-853).
    var kraftVersion: Int16 { voters.records == nil ? 0 : ControlRecord.kraftVersionOfVoters }

    /// The voters that were named last before `offset`.
    func voters(before offset: Offset) -> Quorum {
        node?.log.voters(before: RaftOffset(offset)) ?? member.configuredVoters
    }

    /// Whether all before `offset` is committed, as far as the node knows by now.
    func hasCommitted(_ offset: Offset) -> Bool {
        node.map { $0.highWatermark >= RaftOffset(offset) } ?? false
    }

    /// A snapshot was written, of what is committed; the log may start at `start`.
    func snapshotTaken(_ id: MetadataSnapshotID, mayStartAt start: Offset) {
        node?.snapshotTaken(SnapshotID(id))
        node?.advanceLogStart(to: RaftOffset(start))
        run()
    }

    /// Waits until everything appended is on stable storage.
    func syncNow() throws(LogError) { try log.log.syncNow() }

    func logAdvanced(_ log: PartitionLog) {
        var last: LogTicket?
        while let first = unsynced.first, first.endOffset <= log.syncedEndOffset {
            last = first.ticket
            _ = unsynced.removeFirst()
        }
        if let last { node?.complete(.logSynced(last), now: now) }
        if !unread.isEmpty {
            let waiting = unread
            unread = []
            for message in waiting { send(message) }
        }
        reportCommitted()
        run()
    }

    func logLostAppends(_ log: PartitionLog, from offset: Offset, because error: LogError) {
        lost(because: error)
    }

    // MARK: What is to be done

    private func run() {
        if isRunning { return }
        isRunning = true
        defer { isRunning = false }
        while let effects = node?.takeEffects(), !effects.isEmpty {
            let life = life
            for effect in effects where life == self.life { perform(effect) }
        }
    }

    private func perform(_ effect: RaftEffect) {
        switch effect {
        case .persist(let promise, let token): persist(promise, token)
        case .append(let batches, let ticket): append(batches, ticket)
        case .truncate(let offset, let ticket):
            change(ticket) { () throws(LogError) in try log.log.truncate(to: Offset(raft: offset)) }
        case .resetLog(let id, let ticket): install(id, ticket)
        case .deleteRecords(let offset):
            do { try log.deleteRecords(before: Offset(raft: offset)) } catch {
                logger.log(.error, "metadata log not shortened", [LogField("reason", error)])
            }
        case .send(let message): send(message)
        case .writeSnapshot(let id, let position, let bytes):
            do { try log.snapshots.writePart(MetadataSnapshotID(id), bytes, at: position) } catch {
                snapshotFailed(id, "\(error)")
            }
        case .completeSnapshot(let id): complete(id)
        case .advanceHighWatermark(let offset):
            highWatermark = Offset(raft: offset)
            reportCommitted()
        case .becameRole(let role, let epoch, let leaderID): became(role, LeaderEpoch(raft: epoch), leaderID)
        case .halt(let fault): fail(because: "\(fault)")
        }
    }

    /// A follower hears that something is committed before it has written it, and until then it cannot read
    /// it.
    private func reportCommitted() {
        let offset = min(highWatermark, log.log.writtenEndOffset)
        if offset <= reportedOffset { return }
        reportedOffset = offset
        log.log.advanceHighWatermark(to: offset)
        delegate?.quorumCommitted(upTo: offset)
    }

    private func became(_ role: RaftRole, _ epoch: LeaderEpoch, _ leaderID: Int32?) {
        appendsAsLeader = role == .leader
        // A follower whose leader is gone returns to it after each pre-vote that fails. That is no news.
        let isNews = (role == .leader || role == .follower) && epoch != loggedEpoch
        if isNews { loggedEpoch = epoch }
        let level: LogLevel = isNews ? .info : .debug
        logger.log(
            level, role == .leader ? "leads the metadata quorum" : "takes part in the metadata quorum",
            [
                LogField("role", role.rawValue), LogField("epoch", epoch),
                LogField("leader", leaderID.map { "\($0)" } ?? "none"), LogField("logEndOffset", endOffset),
            ])
        delegate?.quorumRoleChanged(isLeader: role == .leader, epoch: epoch, leaderID: leaderID)
    }

    private func persist(_ promise: QuorumPromise, _ token: PersistToken) {
        do {
            try log.quorumState.write(QuorumState(promise))
        } catch {
            // Nothing that the node promises from now on would last: it has lost its log directory.
            if case .io(let reason) = error { log.log.directory.fail(reason) }
            return fail(
                because: "quorum-state cannot be written: \(error); repair the disk and restart the node")
        }
        node?.complete(.persisted(token), now: now)
    }

    private func append(_ batches: [RaftBatch], _ ticket: LogTicket) {
        change(ticket) { () throws(LogError) in
            for batch in batches {
                let end =
                    appendsAsLeader
                    ? try log.appendAsLeader(batch, voters) : try log.appendAsFollower(batch)
                invariant(
                    end == Offset(raft: batch.endOffset),
                    "batch \(batch.baseOffset)+\(batch.recordCount) ends the log at \(end)")
            }
        }
    }

    /// Changes the log. It is on stable storage when all is that the log then has.
    private func change(_ ticket: LogTicket, _ body: () throws(LogError) -> Void) {
        do { try body() } catch { return lost(because: error) }
        unsynced.append((ticket, endOffset))
        if log.log.syncedEndOffset >= endOffset { logAdvanced(log.log) }
    }

    private func send(_ message: RaftMessage) {
        guard let messenger else { return }
        var message = message
        do {
            switch message.body {
            case .fetchAnswer(var answer):
                guard case .read(let from, let below) = answer.records else { break }
                // What is appended is written with the next flush.
                if log.log.writtenEndOffset < Offset(raft: below) { return unread.append(message) }
                answer.records = .batches(try log.batches(from: from, below: below))
                message.body = .fetchAnswer(answer)
            case .fetchSnapshotAnswer(var answer):
                guard case .read(let id, let position) = answer.chunk else { break }
                let part = try log.snapshots.readPart(
                    MetadataSnapshotID(id), at: position, maximumByteCount: MetadataLog.messageByteCount)
                if let part {
                    answer.chunk = .bytes(part.bytes, position: position, size: part.size)
                } else {
                    answer.chunk = .none
                    answer.header.error = .snapshotNotFound
                }
                message.body = .fetchSnapshotAnswer(answer)
            default: break
            }
        } catch {
            // As if it had been lost on the way.
            return logger.log(
                .error, "the metadata log cannot be sent", [LogField("reason", String(describing: error))])
        }
        messenger.send(message)
    }

    // MARK: Snapshots of the leader

    private func complete(_ id: SnapshotID) {
        let loaded: LoadedMetadata
        do { loaded = try log.snapshots.completeParts(MetadataSnapshotID(id)) } catch {
            return snapshotFailed(id, "\(error)")
        }
        let voters = loaded.voters.map { Quorum($0) } ?? member.configuredVoters
        node?.complete(.snapshotCompleted(id, voters: voters), now: now)
    }

    private func snapshotFailed(_ id: SnapshotID, _ reason: String) {
        logger.log(
            .error, "the leader's snapshot cannot be used",
            [LogField("snapshot", id), LogField("reason", reason)])
        node?.complete(.snapshotFailed(id), now: now)
    }

    private func install(_ id: SnapshotID, _ ticket: LogTicket) {
        let snapshot: LoadedMetadata
        do { snapshot = try log.snapshots.read(MetadataSnapshotID(id)) } catch {
            return fail(because: "the snapshot \(id) was sound a moment ago: \(error)")
        }
        delegate?.quorumInstalled(snapshot)
        reportedOffset = max(reportedOffset, snapshot.endOffset)
        change(ticket) { () throws(LogError) in try log.log.truncateFullyAndStart(at: Offset(raft: id.offset))
        }
    }

    // MARK: What goes wrong

    /// The log is not what the node takes it for: a new one begins with what there is, once there is room.
    private func lost(because error: LogError) {
        if log.log.directory.failure != nil { return fail(because: "\(error)") }
        logger.log(.error, "records of the metadata log lost", [LogField("reason", error)])
        end()
        resumeTime = now + Self.resumeInterval
        delegate?.quorumLost(because: "\(error)")
    }

    private func fail(because reason: String) {
        logger.log(.error, "takes no further part in the metadata quorum", [LogField("reason", reason)])
        failure = reason
        end()
        delegate?.quorumFailed(because: reason)
    }
}
