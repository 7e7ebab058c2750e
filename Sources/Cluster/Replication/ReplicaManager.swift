public import Base
public import LogStorage
public import RecordFormat
internal import SystemIO

/// The replicas of one lane: follows what the metadata says about them and finds the one that a request
/// names. Owned by the lane.
///
/// Time is handed in, as the duration since any start; what is to be sent is handed out (`takeEffects`).
public final class ReplicaManager {
    public let logs: LogManager
    let context: ReplicaContext
    private let newID: () -> UniqueID
    var replicas = PartitionTable<State>()
    /// Where requests found their replicas last, by the lowest bits of the partition's number.
    private var hints = [Int](repeating: 0, count: ReplicaManager.hintCount)
    private static let hintCount = 1 << 13
    /// One for each broker that leads, or has led, partitions that are followed here.
    private var fetchers: [ReplicaFetcher] = []

    enum State {
        case leader(LeaderReplica)
        case follower(FollowerReplica)
        /// The log could not be made or opened. Boxed, so that a state is as cheap to copy as a reference.
        indirect case offline(reason: String)

        var role: ReplicaRole {
            switch self {
            case .leader: .leader
            case .follower(let follower): follower.leader == nil ? .leaderless : .follower
            case .offline: .offline
            }
        }
    }

    /// What could not be done for want of room or descriptors, and is tried again.
    var postponed = PartitionTable<(assignment: PartitionAssignment, nodeID: Int32)>()

    /// - Parameters:
    ///   - throttles: shared by the lanes of the broker.
    ///   - newID: 128 random bits, for the names of directories that wait to be deleted.
    public init(
        logs: LogManager, logger: Logger, throttles: ReplicationThrottles = ReplicationThrottles(),
        newID: @escaping () -> UniqueID
    ) {
        self.logs = logs
        context = ReplicaContext(logger: logger.named("replicas"), throttles: throttles)
        self.newID = newID
    }

    deinit { for log in leaders.map(\.log) + followers.map(\.log) { log.observer = nil } }

    private var logger: Logger { context.logger }

    public var settings: ReplicationSettings {
        get { context.settings }
        set { context.settings = newValue }
    }

    public var throttles: ReplicationThrottles { context.throttles }

    /// Whether replicas may have `PartitionAssignment.isBalancerCopy`. While none has, fetches need not ask
    /// for that throttle.
    public var hasBalancerCopies: Bool {
        get { context.hasBalancerCopies }
        set { context.hasBalancerCopies = newValue }
    }

    /// The bytes that the balancer's copies have fetched since the last call.
    public func takeCopiedByteCount() -> Int { exchange(&context.copiedByteCount, with: 0) }

    /// Gets the size of records from a leader, and whether they came through the bucket.
    public typealias ReceivedRecordsCounter = (
        _ byteCount: Int, _ topicNumber: Int, _ leader: Int32, _ isRelayed: Bool
    ) -> Void

    /// Has followers call `counter` for the records that they fetch or are sent.
    public func countReceivedRecords(with counter: @escaping ReceivedRecordsCounter) {
        context.countReceived = counter
    }

    public var inSyncChanges: InSyncChanges { context.inSyncChanges }

    public var lostRecords: LostRecords { context.lostRecords }

    /// Whether the cluster has eligible leader replicas.
    public var tracksEligibleLeaders: Bool {
        get { context.tracksEligibleLeaders }
        set { context.tracksEligibleLeaders = newValue }
    }

    /// All partitions that are led here, in no order.
    public var leaders: [LeaderReplica] {
        replicas.values.compactMap { if case .leader(let leader) = $0 { leader } else { nil } }
    }

    /// All partitions that follow another broker, or have no leader, in no order.
    public var followers: [FollowerReplica] {
        replicas.values.compactMap { if case .follower(let follower) = $0 { follower } else { nil } }
    }

    public var count: Int { replicas.count }

    /// The followed partitions whose leaders push their records.
    public var streamedCount: Int { fetchers.reduce(0) { $0 + $1.streams.partitionCount } }

    /// Replicas whose logs could not be opened or whose log directories have failed.
    public var offlineCount: Int {
        // Each scrape of metrics asks, and a look at a log costs several cache misses.
        let isHealthy = logs.store.directories.allSatisfy { $0.directory.failure == nil }
        return replicas.values.reduce(0) { count, state in
            switch state {
            case .leader where isHealthy, .follower where isHealthy: count
            case .leader(let leader): count + (leader.log.directory.failure == nil ? 0 : 1)
            case .follower(let follower): count + (follower.log.directory.failure == nil ? 0 : 1)
            case .offline: count + 1
            }
        }
    }

    /// What this broker is for a partition.
    public func role(of partition: TopicPartition) -> ReplicaRole { replicas[partition]?.role ?? .absent }

    // MARK: What metadata says

    /// Takes over what the metadata says about a partition: opens or makes its log, begins to lead or to
    /// follow, or ends that. For every partition of the lane, whether this broker has a replica of it or not.
    ///
    /// A failure leaves the partition offline, with the reason, until the next call for it, or `retry`.
    /// - Parameter nodeID: of this broker.
    @discardableResult
    public func apply(_ assignment: PartitionAssignment, nodeID: Int32) -> RoleChange {
        let partition = assignment.partition
        context.nodeID = nodeID
        if assignment.isThrottledAsFollower { context.mayThrottle = true }
        var restarts = false
        if let known = topicID(of: partition), known != assignment.topicID {
            // Deleted and created again, and this is the first metadata update about either.
            restarts = remove(partition).coordinators == .stop
        }
        let previous = role(of: partition)
        let step = RoleStep(assignedRole(assignment, nodeID), from: previous)
        let hadSteppedDown = hasSteppedDown(from: partition)
        do throws(ReplicaError) {
            try carryOut(step, assignment, nodeID)
            postponed[partition] = nil
        } catch {
            takeOffline(assignment, nodeID, error)
        }
        let current = role(of: partition)
        var coordinators = step.coordinators
        if current == .offline { coordinators = previous == .leader || restarts ? .stop : .none }
        if current != .offline && restarts { coordinators = coordinators == .start ? .restart : .stop }
        if hasSteppedDown(from: partition) {
            coordinators = .stop
        } else if hadSteppedDown && coordinators == .confirm {
            coordinators = .start
        }
        return RoleChange(
            partition: partition, previous: previous, current: current, coordinators: coordinators)
    }

    private func hasSteppedDown(from partition: TopicPartition) -> Bool {
        if case .leader(let leader) = replicas[partition] { leader.hasSteppedDown } else { false }
    }

    private func topicID(of partition: TopicPartition) -> TopicID? {
        switch replicas[partition] {
        case .leader(let leader): leader.topicID
        case .follower(let follower): follower.topicID
        case .offline: logs[partition]?.topicID
        case nil: nil
        }
    }

    private func assignedRole(_ assignment: PartitionAssignment, _ nodeID: Int32) -> AssignedRole {
        if !assignment.replicas.contains(nodeID) { return .hasNoReplica }
        if assignment.leader == PartitionAssignment.noLeader { return .hasNoLeader }
        if assignment.leader != nodeID { return .follows }
        guard case .leader(let leader) = replicas[assignment.partition] else { return .leads }
        // Each election is a new epoch, also one that the same leader wins.
        return assignment.leaderEpoch.rawValue <= leader.leaderEpoch.rawValue &+ 1 ? .leadsOn : .leads
    }

    private func carryOut(
        _ step: RoleStep, _ assignment: PartitionAssignment, _ nodeID: Int32
    ) throws(ReplicaError) {
        let partition = assignment.partition
        if step.requests == .keepWaiting, case .leader(let leader) = replicas[partition] {
            return try leader.update(assignment)
        }
        if case .leader(let leader) = replicas[partition] {
            leader.end(step.requests == .forget ? .unknownPartition(partition) : .notLeader(partition))
        }
        switch step.highWatermark {
        case .fromReplicas:
            if case .follower(let follower) = replicas[partition] { follower.end() }
            replicas[ownKey(partition)] = .leader(
                try LeaderReplica(
                    log: try log(for: assignment), assignment: assignment, nodeID: nodeID, context: context))
        case .fromLeader, .stays: try follow(assignment, step.fetching)
        case .ends: deleteLog(of: partition)
        }
    }

    private func follow(
        _ assignment: PartitionAssignment, _ fetching: RoleStep.Fetching
    ) throws(ReplicaError) {
        let partition = assignment.partition
        let follower: FollowerReplica
        if case .follower(let known) = replicas[partition] {
            follower = known
            follower.update(assignment)
        } else {
            follower = FollowerReplica(log: try log(for: assignment), assignment: assignment)
            follower.hasStaleHighWatermark = replicas[partition] == nil
            replicas[ownKey(partition)] = .follower(follower)
        }
        let fetcher = fetching == .start || fetching == .follow ? fetcher(of: assignment.leader) : nil
        if let fetcher, follower.fetcher === fetcher { return fetcher.revive(follower) }
        follower.fetcher?.remove(follower)
        guard let fetcher else { return }
        do { try follower.beginFetching() } catch { throw .log(partition, error) }
        fetcher.add(follower)
    }

    private func fetcher(of leader: Int32) -> ReplicaFetcher {
        if let known = fetchers.first(where: { $0.leader == leader }) { return known }
        let made = ReplicaFetcher(leader: leader, context: context)
        fetchers.append(made)
        return made
    }

    private func takeOffline(_ assignment: PartitionAssignment, _ nodeID: Int32, _ error: ReplicaError) {
        let partition = assignment.partition
        // Once is enough of what is tried again and again.
        if case .log(_, .awaitsFileWork) = error {
            logs.reportWhenSettled(partition)
        } else if postponed[partition] == nil {
            logger.log(
                .error, "partition offline", [LogField("partition", partition), LogField("reason", error)])
        }
        switch replicas[partition] {
        case .leader(let leader): leader.end(.offline(partition, reason: "\(error)"))
        case .follower(let follower): follower.end()
        case .offline, nil: break
        }
        postponed[partition] = error.mayPass ? (assignment, nodeID) : nil
        replicas[ownKey(partition)] = .offline(reason: "\(error)")
    }

    /// Tries again what has failed for want of room on the disk or of descriptors: from time to time.
    /// - Returns: of the partitions that are online again.
    @discardableResult
    public func retry() -> [RoleChange] {
        logs.retryDeletions()
        for case .follower(let follower) in replicas.values {
            try? follower.log.checkpoints.retryLogStartWrite()
        }
        var changes: [RoleChange] = []
        for (partition, waiting) in postponed {
            let change = apply(waiting.assignment, nodeID: waiting.nodeID)
            guard postponed[partition] == nil else { continue }
            logger.log(.info, "partition online", [LogField("partition", partition)])
            changes.append(change)
        }
        return changes
    }

    /// Follows `LogManager.onLogChanged`: gives a partition its role again, with the log that it has now.
    public func reopen(_ partition: TopicPartition) -> RoleChange? {
        var assignment = postponed[partition]?.assignment
        let previous = role(of: partition)
        switch replicas[partition] {
        case .leader(let leader) where leader.log !== logs[partition]:
            assignment = leader.assignment
            leader.end(.notLeader(partition))
        case .follower(let follower) where follower.log !== logs[partition]:
            assignment = follower.assignment
            follower.end()
        case .offline: break
        default: return nil
        }
        guard let assignment else { return nil }
        replicas[ownKey(partition)] = .offline(reason: "its log is being opened")
        let change = apply(assignment, nodeID: context.nodeID)
        guard previous == .leader else { return change }
        return RoleChange(
            partition: partition, previous: previous, current: change.current,
            coordinators: change.coordinators == .start ? .restart : .stop)
    }

    private func log(for assignment: PartitionAssignment) throws(ReplicaError) -> PartitionLog {
        let isPreferredLeader = assignment.replicas.first == context.nodeID
        if let log = logs[assignment.partition] {
            log.updateConfiguration(assignment.settings)
            logs.noteRole(of: assignment.partition, isPreferredLeader: isPreferredLeader)
            return log
        }
        do {
            return try logs.create(
                assignment.partition, topicID: assignment.topicID, settings: assignment.settings,
                isPreferredLeader: isPreferredLeader)
        } catch {
            throw .log(assignment.partition, error)
        }
    }

    /// The partition was deleted: requests that wait are refused, its log is deleted.
    @discardableResult
    public func remove(_ partition: TopicPartition) -> RoleChange {
        let previous = role(of: partition)
        let step = RoleStep(.isDeleted, from: previous)
        if case .leader(let leader) = replicas[partition] { leader.end(.unknownPartition(partition)) }
        deleteLog(of: partition)
        return RoleChange(
            partition: partition, previous: previous, current: .absent, coordinators: step.coordinators)
    }

    private func deleteLog(of partition: TopicPartition) {
        postponed[partition] = nil
        if case .follower(let follower) = replicas.removeValue(forKey: partition) { follower.end() }
        if logs[partition] == nil { return }
        let id = newID()
        logs.delete(partition, id: (id.high, id.low))
    }

    /// A log that is in use has moved to another log directory.
    public func noteMoved(to log: PartitionLog) {
        switch replicas[log.partition] {
        case .leader(let leader): leader.move(to: log)
        case .follower(let follower): follower.move(to: log)
        case .offline, nil: break
        }
    }

    /// Takes over which brokers may be in sync: the epochs of those that are registered and neither fenced
    /// nor in controlled shutdown, by node ID. Whenever one of them has changed.
    public func takeBrokerEpochs(_ epochs: [Int32: Int64]) {
        guard epochs != context.brokerEpochs else { return }
        context.brokerEpochs = epochs
        for leader in leaders where !leader.followers.isEmpty { leader.brokersChanged() }
    }

    // MARK: Requests

    /// Each request compares the key of its partition in `replicas`, which counts a reference to the name.
    func ownKey(_ partition: TopicPartition) -> TopicPartition { logs.lane.names.ownCopy(of: partition) }

    private func requested(_ partition: TopicPartition) -> State? {
        replicas.value(of: partition, hint: &hints[Int(partition.partition) & (Self.hintCount - 1)])
    }

    /// The replica that leads `partition` here.
    ///
    /// - Parameter leaderEpoch: that the request believes in; nil or -1 asks nothing.
    public func leader(
        of partition: TopicPartition, leaderEpoch: LeaderEpoch? = nil
    ) throws(ReplicaError) -> LeaderReplica {
        try leader(in: requested(partition), partition, leaderEpoch)
    }

    @inline(__always)
    private func leader(
        in state: State?, _ partition: TopicPartition, _ leaderEpoch: LeaderEpoch?
    ) throws(ReplicaError) -> LeaderReplica {
        switch state {
        case .leader(let leader):
            if let failure = leader.log.directory.failure {
                throw .offline(partition, reason: "\(failure)")
            }
            if leader.hasSteppedDown { throw .notLeader(partition) }
            try leader.checkEpoch(leaderEpoch)
            return leader
        case .follower: throw .notLeader(partition)
        case .offline(let reason): throw .offline(partition, reason: reason)
        case nil: throw .unknownPartition(partition)
        }
    }

    /// The replica of `partition` that consumers may read here: the leader's, or a follower's (KIP-392).
    ///
    /// - Parameter leaderEpoch: as for `leader(of:leaderEpoch:)`.
    public func replica(
        of partition: TopicPartition, leaderEpoch: LeaderEpoch? = nil
    ) throws(ReplicaError) -> any ReadableReplica {
        let state = requested(partition)
        guard case .follower(let follower) = state, follower.leader != nil else {
            return try leader(in: state, partition, leaderEpoch)
        }
        if let failure = follower.log.directory.failure { throw .offline(partition, reason: "\(failure)") }
        try follower.checkEpoch(leaderEpoch)
        return follower
    }

    /// The replica of `partition` that follows another broker, or waits for a leader; nil without one.
    public func follower(of partition: TopicPartition) -> FollowerReplica? {
        if case .follower(let follower) = requested(partition) { follower } else { nil }
    }

    // MARK: Effects

    /// Whether `takeEffects` has something to hand out. To be asked after each turn of the lane, once it has
    /// flushed its logs.
    public var hasEffects: Bool { context.hasEffects }

    /// What is to be sent now.
    public func takeEffects(now: Duration) -> ReplicaEffects {
        context.hasEffects = false
        var effects = ReplicaEffects()
        swap(&effects.proposals, &context.proposals)
        swap(&effects.endedHolds, &context.endedHolds)
        for fetcher in fetchers { fetcher.takeRequests(now, into: &effects) }
        return effects
    }

    /// When `takeEffects` may have something to hand out although nothing has happened: a fetch that failed
    /// is sent again then. Nil: never. `tick` looks for that too, but not as often.
    public var nextEffectTime: Duration? {
        var next: Duration?
        for fetcher in fetchers {
            if let time = fetcher.nextTime { next = min(next ?? time, time) }
        }
        return next
    }

    /// The controller has answered a proposal, or has not.
    public func finish(_ proposal: InSyncProposal, _ outcome: InSyncOutcome, now: Duration) {
        guard case .leader(let leader) = replicas[proposal.partition] else { return }
        leader.finish(proposal, outcome, now: now)
    }

    /// A leader has answered a fetch.
    public func handleFetchResponse(
        _ response: ReplicaFetchResponse, to request: ReplicaFetchRequest, now: Duration
    ) {
        fetchers.first { $0.leader == request.leader }?.handleResponse(response, to: request, now)
    }

    /// A fetch could not be sent, or will not be answered.
    public func fail(_ request: ReplicaFetchRequest, now: Duration) {
        fetchers.first { $0.leader == request.leader }?.fail(request, now)
    }

    /// Ends the streams from a leader that does not answer.
    public func closeStreams(from leader: Int32) { fetchers.first { $0.leader == leader }?.streams.close() }

    /// Whether `tick` has something to do: not while all followers are in sync and have all records.
    public var needsTicks: Bool { !context.watched.isEmpty }

    /// Ticks were left out until now, because none was needed.
    public func resumeTicks(now: Duration) { context.lastTick = now }

    /// How often `tick` is to be called.
    public static let tickInterval: Duration = .milliseconds(500)

    /// The most partitions that one tick looks at; the others come first in the next. This also paces a
    /// broker's return to the in-sync replicas.
    private static let tickLimit = 1_500

    /// Finds followers that have fallen behind, and what is to be tried again.
    public func tick(now: Duration) {
        // After a pause of this process the fetches that came meanwhile are to be read first.
        let longestGap = Self.tickInterval + context.settings.maximumLag / 2
        let wasPaused = context.lastTick.map { now - $0 > longestGap } ?? true
        var watched = exchange(&context.watched, with: [])
        if watched.count > Self.tickLimit {
            context.watched = Array(watched[Self.tickLimit...])
            watched.removeLast(context.watched.count)
        }
        for leader in watched { leader.tick(now: now, mayRemove: !wasPaused) }
        context.lastTick = now
        if let next = nextEffectTime, next <= now { context.hasEffects = true }
    }

    /// Ends the use of all replicas: requests that wait are refused, nothing is appended any more. The logs
    /// are closed by `LogManager.close`.
    public func close() {
        for leader in leaders { leader.end(.notLeader(leader.partition)) }
        context.watched = []
        for follower in followers { follower.end() }
        replicas.removeAll()
    }
}
