package import Base
package import ClusterMetadata
package import ClusterRules
internal import KafkaProtocol
internal import LogStorage
package import NodeLinks
package import RaftController
package import RecordFormat
internal import Settings
internal import SystemIO

/// Where the active controller is, as far as this node knows.
package enum ControllerRoute {
    /// On this node.
    case here
    case node(Int32, NodeAddress)
    /// The quorum has no leader at the moment, or none that this node can reach.
    case unknown
}

/// This node's controller, with the parts that keep the node a member of its cluster. On the first lane.
///
/// | part | task |
/// | --- | --- |
/// | `LocalQuorumMember` | takes part in the metadata quorum |
/// | `FoundingWatch` | keeps an empty node from founding a second cluster, and reports one |
/// | `MetadataFeed` | hands committed metadata to the lanes |
/// | `BrokerMembership` | registers this broker and sends its heartbeats |
/// | `IdentityGuard` | keeps a copy of a running node out of the cluster |
/// | `PeerWatch` | finds brokers that do not answer, and whether this one is cut off |
/// | `ContactSurvey` | probes all other nodes for a diagnosis |
/// | `BrokerDemotions` | takes leaderships from faulty brokers, while this node is the active controller |
/// | `BrokerFencing` | fences brokers without heartbeats, while this node is the active controller |
/// | `PartitionUpkeep` | moves leaders and adds replicas, while this node is the active controller |
/// | `DelegationTokenUpkeep` | removes expired delegation tokens, while this node is the active controller |
/// | `ControllerPart` | does the work of a service, such as the balancer |
/// | `DirectoryReporter` | reports in which log directories this node's replicas lie |
/// | `KafkaControllers` | knows which controllers Kafka runs |
package final class ControllerHost: MetadataObserver, ControllerClient, @unchecked Sendable {
    // @unchecked: touched on the first lane only.

    package let core: LaneCore
    package let quorumMember: LocalQuorumMember
    package let feed: MetadataFeed
    private let mutations: MutationQuotas
    private(set) lazy var fencing = BrokerFencing(core, quorumMember)
    private(set) lazy var founding = FoundingWatch(quorumMember)
    private lazy var demoter = BrokerDemotions(core, quorumMember)
    package private(set) lazy var contactSurvey = ContactSurvey(quorumMember)
    private lazy var peerWatch = PeerWatch(core, self)
    private(set) lazy var upkeep = PartitionUpkeep(core, quorumMember)
    package private(set) lazy var tokenUpkeep = DelegationTokenUpkeep(core, quorumMember)
    package private(set) lazy var membership = BrokerMembership(core, self)
    private(set) lazy var directories = DirectoryReporter(core, self)
    package private(set) lazy var kafka = KafkaControllers(quorumMember)
    /// Set before the start.
    package var parts: [any ControllerPart] = []
    /// Set before the start.
    package var identity: IdentityGuard?
    /// Stops a node whose settings would weaken its cluster's access control. Set before the start.
    package var gaveUp: (() -> Void)?
    /// Writes snapshots and makes plans, so that the lane waits for neither.
    package let workers: BlockingWork
    private var clockMemory: ClockMemory
    private var lastLeaderID: Int32?
    private var hasWarnedAboutDirectories = false
    /// Whether the node has compared its authorizer with the current metadata once.
    private var hasCheckedAuthorizer = false

    package var controller: Controller { quorumMember.controller }
    package var image: MetadataImage { controller.image }
    package var committedOffset: Offset { controller.committedOffset }
    package var origin: ClusterOrigin? { controller.origin }
    package var clusterChoice: ClusterChoice { founding.choice }
    /// The brokers that are demoted, also while they are on probation. Every node knows them.
    package var demotions: [Int32: [Demotion]] { image.demotions }

    /// Opens the metadata log.
    /// - Parameter endpoints: where the other members of the quorum reach this node.
    package init(
        _ core: LaneCore, feed: MetadataFeed, endpoints: [KRaftVoter.Endpoint], workers: BlockingWork,
        logger: Logger
    ) throws(ControllerError) {
        self.core = core
        self.feed = feed
        self.workers = workers
        let settings = core.configuration.settings
        mutations = MutationQuotas(
            windowCount: settings[BrokerSettings.controllerQuotaWindows],
            windowSeconds: settings[BrokerSettings.controllerQuotaWindowSeconds])
        quorumMember = try LocalQuorumMember(core, endpoints: endpoints, logger: logger)
        clockMemory = ClockMemory(quorumMember.controller.lastRunFile, core.clock)
        core.peers.controllerConnected = { [weak self] node, versions in
            guard let self, versions.isKafkaController || kafka.contains(node) else { return }
            kafka.noteConnection(to: node, versions)
            updateQuorumState()
        }
    }

    // MARK: Start and stop

    /// Takes part in the quorum.
    /// - Returns: the metadata if this node is the only voter and has registered its broker; nil if it has to
    ///   find other nodes first.
    package func start(registering registration: RegisterBroker) throws(ControllerError) -> MetadataImage? {
        if core.configuration.isWholeQuorum {
            if try controller.start(registering: registration) {
                quorumMember.isAlone = true
                hasCheckedAuthorizer = true
                let epoch = controller.image.brokers[core.nodeID]?.epoch ?? -1
                membership.wasRegistered(registration, epoch: epoch)
                return controller.image
            }
            // The metadata log names other voters, which were added since this node was configured.
        } else {
            try controller.start()
        }
        _ = controller.observe(self)
        founding.begin()
        updatePolicy()
        quorumMember.updateTimer()
        return nil
    }

    package var currentMetadata: CurrentMetadata {
        CurrentMetadata(
            image: image, endOffset: committedOffset, fencedMilliseconds: controller.fencedMilliseconds)
    }

    /// Hands the metadata to the lanes from now on.
    /// - Parameter known: the metadata that the lanes have.
    package func publish(since known: MetadataImage) {
        let image = controller.observe(self)
        updatePolicy()
        feed.start(image, upTo: controller.committedOffset, since: known)
        updateQuorumState()
        checkMinimumInSync()
        rememberTime()
        tokenUpkeep.begin()
        if controller.isActive { beginParts() }
        if image.brokers.sorted.contains(where: { $0.id != core.nodeID }) { meetOthers() }
        if !quorumMember.isAlone { peerWatch.begin() }
    }

    /// Another node is known or expected: from now on this one sends heartbeats and watches those of others.
    /// A single node needs neither.
    package func meetOthers() {
        guard quorumMember.isAlone else { return }
        quorumMember.isAlone = false
        quorumMember.updateTimer()
        membership.continueWithOthers()
        peerWatch.begin()
        if controller.isActive { beginToLead() }
    }

    /// This node has become the active controller, or is not alone any longer.
    private func beginToLead() {
        fencing.begin()
        upkeep.begin()
        beginParts()
    }

    /// Parts work on a single node too.
    private func beginParts() {
        if feed.quorum.kafkaNode == nil { for part in parts { part.beginLeading() } }
    }

    private func endParts() { for part in parts { part.endLeading() } }

    private func endLeading() {
        fencing.end()
        demoter.end()
        upkeep.end()
        tokenUpkeep.end()
        endParts()
    }

    /// The node is about to close its connections, after which all other brokers would seem to be silent.
    package func stopWatchingPeers() { peerWatch.end() }

    func stop() {
        membership.end()
        founding.stop()
        for part in parts { part.stop() }
        peerWatch.end()
        endLeading()
        feed.stop()
        quorumMember.stop()
        identity?.stop()
    }

    // MARK: The active controller

    package var route: ControllerRoute {
        // Requests to other nodes are held meanwhile, and a registration here must wait too.
        if controller.isActive, !controller.isOnlyVoter, identity?.isSearching == true { return .unknown }
        if controller.isActive || controller.isOnlyVoter { return .here }
        guard let leader = controller.leaderID, leader != core.nodeID,
            let address = quorumMember.address(ofController: leader)
        else { return .unknown }
        return .node(leader, address)
    }

    private var hasCaughtUp: Bool { feed.quorum.hasCaughtUp || controller.hasReachedEpoch }

    private func quorumState() -> QuorumState {
        var state = QuorumState(
            isControllerElsewhere: !controller.isActive && !controller.isOnlyVoter,
            leaderID: controller.leaderID, kraftVersion: controller.kraftVersion, hasCaughtUp: hasCaughtUp)
        kafka.describe(in: &state)
        return state
    }

    private func updateQuorumState() {
        let state = quorumState()
        let (hadKafka, hasKafka) = (feed.quorum.kafkaNode != nil, state.kafkaNode != nil)
        feed.publish(state)
        kafka.watch()
        if hasKafka == hadKafka { return }
        core.logger.log(
            .info,
            hasKafka
                ? "Kafka runs a node: dmq's own features are off" : "dmq's own features are on", [])
        controller.allowForKafka(hasKafka)
        if hasKafka { endParts() } else if controller.isActive { beginParts() }
    }

    package func leadershipChanged(leaderID: Int32?, isActive: Bool) {
        identity?.metadataMoved()
        updateQuorumState()
        if isActive {
            beginToLead()
            tokenUpkeep.begin()
        } else {
            endLeading()
        }
        guard let leaderID else { return }
        if let last = lastLeaderID, last != leaderID { abandon(last) }
        lastLeaderID = leaderID
        membership.controllerFound()
        for part in parts { part.controllerFound() }
    }

    /// Requests to the previous leader are sent again to the new one, without waiting for a process that may
    /// be paused. A leader that has resigned gets a moment to answer.
    private func abandon(_ leader: Int32) {
        core.lane.schedule(afterMilliseconds: Self.abandonMilliseconds) { [weak self] in
            guard let self, controller.leaderID != leader else { return }
            core.peers.abandon(
                leader, [.commands, .leaderElections, .membership, .replicaReports, .loadReports],
                "node \(leader) leads no more")
        }
    }

    private static let abandonMilliseconds: Int64 = 100

    // MARK: Commands

    /// Decides a command of a client.
    ///
    /// - Parameters:
    ///   - deadline: on the lane's clock. A command whose turn comes later is not begun.
    ///   - decided: called when the outcome is known but not committed, with the time in milliseconds for
    ///     which the client is to be paused.
    ///   - completion: called when it is committed.
    func decide<Command: ControllerCommand>(
        _ command: Command, _ options: ControllerCommandOptions<Command>, for caller: Caller,
        until deadline: UInt64,
        decided: @escaping (Result<Command.Outcome, CommandRefusal>, Int64) -> Void,
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        let account = options.charge.flatMap { charge in mutations.quota(of: caller).map { (charge, $0) } }
        var prepared = command
        controller.submit(command) { [self] result in
            decided(result, account.map { charge(prepared, $0, result, to: $1) } ?? 0)
        } prepare: { [self] command in
            if core.lane.now >= deadline { return .timedOut(options.timeoutMilliseconds ?? 0) }
            // Only now, because the commands ahead of this one may have used the quota.
            if let (charge, quota) = account, charge.isStrict {
                charge.allow(&command, mutations.allowance(quota, now: core.lane.now))
            }
            prepared = command
            return nil
        } completion: {
            completion($0)
        }
    }

    /// Counts a command against a client's quota.
    /// - Returns: the time in milliseconds for which the client is to be paused.
    private func charge<Command: ControllerCommand>(
        _ command: Command, _ charge: MutationCharge<Command>,
        _ result: Result<Command.Outcome, CommandRefusal>, to quota: MutationQuotas.Quota
    ) -> Int64 {
        guard case .success(let outcome) = result else { return 0 }
        let pause = mutations.chargePartitions(charge.count(command, outcome), of: quota, now: core.lane.now)
        // A strict quota pauses clients that were refused, not the one whose request used up the rest.
        return !charge.isStrict || charge.wasThrottled(command, outcome) ? pause : 0
    }

    func send<Command: BrokerCommand>(
        _ command: Command, milliseconds: Int64,
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        send(command, for: nil, milliseconds: milliseconds, completion: completion)
    }

    func send<Command: BrokerCommand>(
        _ command: Command, for client: Caller?, milliseconds: Int64,
        completion: @escaping (Result<Command.Outcome, CommandRefusal>) -> Void
    ) {
        ControllerCall(self, command, for: client, milliseconds: milliseconds, completion: completion)
            .attempt()
    }

    /// A heartbeat renews the broker's session; a broker that may shut down is fenced at once.
    package func handleHeartbeat(
        _ heartbeat: BrokerHeartbeat,
        completion: @escaping (Result<BrokerHeartbeat.Outcome, CommandRefusal>) -> Void
    ) {
        let wasFenced = controller.image.brokers[heartbeat.brokerID]?.isFenced ?? false
        // The session must not expire while the heartbeat waits behind the fencing of a rack.
        if controller.isActive, controller.image.brokers[heartbeat.brokerID]?.epoch == heartbeat.brokerEpoch {
            fencing.noteHeartbeat(of: heartbeat.brokerID)
        }
        // A busy controller decides in a later turn.
        var mayJoin = wasFenced && !heartbeat.wantsFence && !heartbeat.wantsShutDown
        controller.submit(heartbeat) {
            if (try? $0.get())?.isFenced != false { mayJoin = false }
        } completion: { [self] result in
            guard case .success(let outcome) = result else { return completion(result) }
            fencing.noteHeartbeat(of: heartbeat.brokerID)
            demoter.note(heartbeat.faults, of: heartbeat.brokerID)
            guard outcome.mayShutDown else { return completion(result) }
            controller.submit(FenceBroker(brokerID: heartbeat.brokerID)) { _ in completion(result) }
        }
        // At once, so that both are written together and no new topic comes in between.
        if mayJoin { upkeep.growReplicas(joined: heartbeat.brokerID) }
    }

    // MARK: Metadata

    package func metadataAdvanced(_ update: MetadataUpdate) {
        let resources = update.delta.configurations
        if resources.contains(.allBrokers) || resources.contains(.broker(core.nodeID))
            || !update.delta.clientQuotas.isEmpty
        {
            updatePolicy()
        }
        feed.publish(update)
        // A broker that has yet to start was registered on its behalf.
        if quorumMember.isAlone, controller.image.brokers.count > 1 { meetOthers() }
        upkeep.metadataChanged(update.delta)
        for part in parts { part.metadataChanged(update.delta) }
        metadataMoved()
    }

    package func metadataReplaced(_ image: MetadataImage) {
        updatePolicy()
        feed.publish(image, upTo: controller.committedOffset)
        metadataMoved()
    }

    package func quorumAdvanced(to offset: Offset) {
        feed.advance(to: offset)
        metadataMoved()
    }

    private func metadataMoved() {
        identity?.metadataMoved()
        if quorumState() != feed.quorum { updateQuorumState() }
        if !hasWarnedAboutDirectories { hasWarnedAboutDirectories = warnAboutMissingDirectories() }
        checkAuthorizer()
        membership.metadataMoved()
    }

    /// A controller refuses such a broker too, but not if Kafka or an earlier release runs it. And the node
    /// must leave the quorum, where it would answer every client.
    private func checkAuthorizer() {
        guard hasCaughtUp || membership.state == .learning,
            !core.configuration.settings.isSet(BrokerSettings.authorizer)
        else { return }
        let isStarting: Bool = !hasCheckedAuthorizer || membership.state == .registering
        hasCheckedAuthorizer = true
        // Controllers do not register, so ACLs cannot wait for them. Standbys stay, or the quorum could end.
        guard isStarting || controller.isActive || core.configuration.roles.contains(.broker) else { return }
        guard let obstacle = AuthorizerCheck.obstacle(for: core.nodeID, isStarting: isStarting, image),
            let stopNode = gaveUp.take()
        else { return }
        core.logger.log(
            .error, "node stops: it would not enforce access control", [LogField("reason", obstacle)])
        if membership.state != .serving { membership.end() }
        stopNode()
    }

    /// Derives the rules for commands, and the quotas for them, from the controller's own metadata.
    func updatePolicy() {
        let settings = core.configuration.settings.overridden(by: controller.image, nodeID: core.nodeID)
        controller.policy = BrokerConfiguration.policy(settings)
        mutations.update(controller.image.clientQuotas)
    }

    /// The controller has written the value for all brokers unasked, so an operator may expect the file's.
    private func checkMinimumInSync() {
        let name = TopicSettings.minimumInSyncReplicas.name
        let settings = core.configuration.settings
        let own = String(settings[TopicSettings.minimumInSyncReplicas])
        guard image.tracksEligibleLeaders, settings.isSet(named: name),
            let stored = image.configurations[.allBrokers][name], stored != own
        else { return }
        core.logger.log(
            .warn, "min.insync.replicas of this node has no effect: the cluster has a value for all brokers",
            [LogField("node", own), LogField("cluster", stored), LogField("hint", "dmq config set")])
    }

    /// Verifies the files of the metadata log on another thread, and begins the repair if one is damaged.
    /// - Parameter then: called on this lane. The repair may still be under way.
    package func verifyMetadataLog(then: @escaping (MetadataLogIntegrity) -> Void) {
        controller.verifyMetadataLog(on: { [self] _, work, done in awaitFiles(work, then: done) }, then: then)
    }

    /// Checks that the log still has its file, and writes a snapshot if one is due. About once a second.
    func maintain() {
        controller.checkMetadataFile()
        rememberTime()
        guard let job = controller.beginMaintenance() else { return }
        awaitFiles({ job.write() }, then: { [self] in controller.finish(job) })
    }

    private func rememberTime() { if let write = clockMemory.takeWrite() { awaitFiles(write) {} } }

    /// Snapshots and verifications share one thread, so that no snapshot is deleted while it is verified.
    func awaitFiles(_ work: @escaping @Sendable () -> Void, then: @escaping () -> Void) {
        nonisolated(unsafe) let then = then
        let lane = core.lane
        let isSent = workers.submit(for: .metadataSnapshots) {
            work()
            lane.perform { then() }
        }
        if isSent { return }
        work()
        then()
    }
}
