package import Base
package import ClusterMetadata
internal import KafkaProtocol
package import LogStorage
internal import RaftController
package import RecordFormat
package import Replication
package import Security
package import Settings
package import SystemIO
internal import Transport

/// One lane of a node: its replicas and services, kept up to date with the cluster's
/// metadata.
///
/// Everything is touched by the lane's thread only. Lanes ask each other through `ask`, `gather` and
/// `perform`.
package final class BrokerLane: @unchecked Sendable {
    // @unchecked: confined to the lane's thread once that runs; before, to the thread that assembles the
    // node.

    package let core: LaneCore
    package let index: Int
    package unowned let siblings: BrokerLanes
    /// Where this lane sends the work for a partition.
    package var placement: PartitionPlacement
    /// Chooses the lanes of new replicas. Only the first of several lanes has it.
    package private(set) lazy var assignments = LaneAssignments(self)
    /// The partitions that are moving to other lanes; see BrokerLane+Moving.swift.
    package var outgoing: [TopicPartition: LaneMove] = [:]
    var incoming = IncomingPartitions()
    package let logLane: LogLane
    package let controller: ControllerAccess
    /// Nil without an authorizer: every caller may do everything.
    package private(set) var accessPolicy: AccessPolicy?
    /// Whether there is an authorizer, for requests that come often.
    package let isAuthorizing: Bool
    package let audit: AuditLog
    /// Waits for the disk, so that the lane does not.
    package let workers: BlockingWork
    /// Does the work for which `workers` has no thread. Simulations, which have none, note that here.
    package var runWithoutWorker: (() -> Void) -> Void = { $0() }
    let memory: RequestMemory
    package let encoder: ResponseEncoder
    package let quotas: LaneQuotas
    /// Bounds the log lines about refused requests.
    package let refusals: BoundedLog
    /// The same for requests of other nodes, which would displace those of clients after each failover.
    let nodeRefusals: BoundedLog
    package private(set) lazy var roles = ReplicaRoles(self)
    /// Whether `roles.queue` has partitions. Each append asks.
    var hasQueuedRoles = false
    /// The recovered logs that wait for a slice.
    private var unadopted: ArraySlice<RecoveredPartition> = []
    package let mover: ReplicaMover
    /// The logs that lack records, unless their repair keeps failing. For any thread.
    package let logsBeingFilled = Locked<Set<TopicPartition>>([])
    /// The topics that other clusters mirror. All lanes use the first lane's table.
    package let copyingClusters = CopyingClusters()
    package let producerIDs: ProducerIDs
    package let handover: Handover
    /// Does not change once the lanes run, so any thread may read it.
    package private(set) var services: [any LaneService] = []
    package var hooks = ServiceHooks()
    /// Called when the settings or quotas in the metadata have changed.
    package var settingsChanged: (SettingValues, ClientQuotasImage) -> Void = { _, _ in }
    private let messenger: ReplicaMessenger
    private let storage: StorageTurns
    /// Its timers keep it alive.
    package weak var maintenance: LaneMaintenance?
    /// The lane has its logs and follows the metadata.
    package private(set) var hasBegun = false
    /// A node that is only a controller begins before it has caught up with the quorum.
    var hasMetadata: Bool { hasBegun && core.knowsCluster }
    package private(set) var topicsEdition = TopicListings.Edition()
    /// Fetches to read again once the turn has written its appends.
    private var wokenFetches = Backlog<any WokenFetch>()

    /// What a node has once and its lanes share.
    package struct Shared {
        let controller: ControllerAccess
        let accessPolicy: AccessPolicy?
        let quotaMeters: QuotaMeters
        let copier: ReplicaCopier
        let workers: BlockingWork
        package var throttles = ReplicationThrottles()

        package init(
            controller: ControllerAccess, accessPolicy: AccessPolicy?, quotaMeters: QuotaMeters,
            copier: ReplicaCopier, workers: BlockingWork
        ) {
            self.controller = controller
            self.accessPolicy = accessPolicy
            self.quotaMeters = quotaMeters
            self.copier = copier
            self.workers = workers
        }
    }

    package init(_ core: LaneCore, logLane: LogLane, siblings: BrokerLanes, _ shared: Shared) {
        self.core = core
        self.logLane = logLane
        self.siblings = siblings
        placement = PartitionPlacement(laneCount: siblings.transportLanes.count)
        index = core.lane.index
        controller = shared.controller
        accessPolicy = shared.accessPolicy
        isAuthorizing = shared.accessPolicy != nil
        audit = AuditLog(core.logger)
        workers = shared.workers
        memory = RequestMemory()
        core.metrics.clients = LaneClients(laneCount: siblings.transportLanes.count)
        encoder = ResponseEncoder(core.logger)
        refusals = BoundedLog(core.logger)
        nodeRefusals = BoundedLog(core.logger)
        storage = StorageTurns(core.lane, logLane)
        quotas = LaneQuotas(meters: shared.quotaMeters, timeSource: core.lane.timeSource)
        mover = ReplicaMover(core, copier: shared.copier)
        producerIDs = ProducerIDs(core, controller)
        messenger = ReplicaMessenger(core, controller)
        handover = Handover(core)
        core.logs.fileWorker.submit = { [unowned self] directory, work, then in
            awaitWorker(.logFiles(of: directory.path), work) { _ in then() }
        }
        core.logs.onLogChanged = { [unowned self] in roles.reopen($0) }
        mover.moved = { [unowned self] in roles.reportDirectory(of: $0) }
        mover.isLeavingLane = { [unowned self] in outgoing[$0]?.isCommitted == true }
        messenger.streams.siblings = { [unowned siblings] in siblings.all.map(\.messenger.streams) }
        messenger.holdsEnded = { [handover] in handover.releaseInNextTurn($0) }
        // Clients may ask any lane for leaders.
        messenger.leaderLost = { [unowned siblings] id in
            for lane in siblings.all { lane.perform { $0.core.lostBrokers.noteLost(id) } }
        }
        messenger.leaderAnswered = { [unowned siblings] id in
            for lane in siblings.all { lane.perform { $0.core.lostBrokers.noteAnswer(of: id) } }
        }
    }

    /// Does slow work on another thread, or here if none is available, and hands the result to `then` on this
    /// lane.
    package func awaitWorker<Value: Sendable>(
        _ resource: BlockingResource, _ work: @escaping @Sendable () -> Value,
        _ then: @escaping (Value) -> Void
    ) {
        nonisolated(unsafe) let then = then
        let isSent = workers.submit(for: resource) { [self] in
            let value = work()
            perform { _ in then(value) }
        }
        if isSent { return }
        var value: Value?
        runWithoutWorker { value = work() }
        if let value { then(value) }
    }

    /// Ties the log storage to the turns of the lane. Before the lane runs.
    package func attach() throws(IOError) {
        // Methods, because each use of an unowned reference is counted twice.
        core.lane.turnEnded = { [unowned self] in endTurn() }
        try core.lane.attach(logLane.queue) { [unowned self] in takeCompletions() }
        let poll = { @Sendable [unowned self] in storage.takeCompletions() }
        logLane.wake = { [weak lane = core.lane] in _ = lane?.submit(poll) }
        core.lane.ended = { [unowned self] in close() }
    }

    private func endTurn() {
        storage.endRequests()
        runWokenFetches()
        messenger.endTurn()
        if index == 0 { controller.quorumMember?.updateTimer() }
    }

    /// Writes and syncs have ended.
    private func takeCompletions() {
        storage.takeCompletions()
        runWokenFetches()
        messenger.endTurn()
    }

    private func close() {
        if index == 0 { controller.stop() }
        core.peers.close()
        // The shutdown counts as clean, so every log has to be closed.
        for log in exchange(&unadopted, with: []) { adopt(log) }
        // The next start would keep the logs of deleted topics as strays.
        roles.finishRemovals()
        endServices()
        endReplicas()
        core.logs.close()
    }

    /// Refuses requests that wait for replicas, and drops them: they hold the lane.
    func endReplicas() {
        core.replicas.close()
        messenger.streams.close()
        incoming = IncomingPartitions()
        core.coldReads.end()
        for service in services { service.close() }
        wokenFetches.removeAll()
        roles.queue.end()
        core.foreground.end()
        core.background.end()
        memory.close()
    }

    // MARK: Services

    /// Creates this lane's instances, each of which can find the earlier ones. Before the lane runs.
    func host(_ types: [any LaneService.Type]) {
        for type in types { if let service = type.init(self) { services.append(service) } }
    }

    /// This lane's instance of a service; nil if it has none.
    package func serviceIfRunning<Service: LaneService>(_ wanted: Service.Type) -> Service? {
        services.first { type(of: $0) == wanted } as? Service
    }

    /// This lane's instance of a service that is always there.
    package func service<Service: LaneService>(_ wanted: Service.Type) -> Service {
        guard let found = serviceIfRunning(wanted) else { invariantFailed("lane \(index) has no \(wanted)") }
        return found
    }

    /// Has the services answer the requests that wait: the node stops.
    package func endServices() { for service in services { service.end() } }

    // MARK: Metadata

    /// Begins with the metadata by which the lane's logs were recovered.
    func begin(_ image: MetadataImage) {
        core.begin(image)
        updateSettings()
        updateBrokers()
        for service in services { service.begin() }
        roles.begin()
        roles.followDemotions()
        hasBegun = true
    }

    /// Catches up in the same turn in which the lane begins, so that no request sees the older metadata.
    /// - Parameter recovered: the metadata by which the lane's logs were recovered.
    package func begin(_ recovered: MetadataImage, thenTake current: CurrentMetadata) {
        begin(recovered)
        applyMetadataChange(
            recovered == current.image
                ? .records([], upTo: current.endOffset) : .image(current.image, upTo: current.endOffset))
        core.departures.recall(current.fencedMilliseconds, now: core.lane.now)
    }

    package func applyMetadataChange(_ change: MetadataChange) {
        core.lane.attribute(to: "metadata update") { apply(change) }
    }

    private func apply(_ change: MetadataChange) {
        switch change {
        case .records(let records, let offset): follow(core.apply(records, upTo: offset))
        case .shared(let update, let offer): follow(core.take(update, offer))
        case .image(let image, let offset):
            // A recovered quorum may lack a replica merely because its survivor had not heard of it.
            core.logs.keepsDeletedLogs = QuorumRecovery.liesBetween(core.metadataOffset, offset)
            follow(core.replaceMetadata(image, upTo: offset))
            core.logs.keepsDeletedLogs = false
        case .quorum(let state): core.quorum = state
        case .peers(let view): follow(view)
        }
    }

    private func follow(_ view: PeerView) {
        let before = core.peerView
        core.peerView = view
        // TCP retransmits ever more rarely, so a new connection is quicker once the peer is back.
        for id in view.silentPeers.subtracting(before.silentPeers).sorted() {
            core.peers.abandon(
                id, [.replicaFetches, .replicaProgress, .partitions, .relayedWrites], "it does not answer")
            core.peers.abandon(id, [.shareState, .queueFigures, .repairs], "it does not answer")
            core.replicas.closeStreams(from: id)
        }
        if view.isCutOff, !before.isCutOff {
            for follower in core.replicas.followers { follower.wakeConsumers() }
        }
        if view.isCutOff || before.isCutOff || view.honorsDemotions != before.honorsDemotions {
            roles.applyLed()
        }
    }

    private func updateSettings() {
        core.updateSettings()
        accessPolicy?.allowsEveryoneWithoutEntries =
            core.settings[BrokerSettings.allowsEveryoneWithoutEntries].isSet
        core.logs.cordonedPaths = core.configuration.cordonedPaths(core.settings)
        messenger.updateSettings()
        updateQuotas()
    }

    private func updateQuotas() {
        quotas.update(core.metadata.clientQuotas)
        settingsChanged(core.settings, core.metadata.clientQuotas)
    }

    private func follow(_ delta: MetadataDelta) {
        assignments?.follow(delta)
        let metadata = core.metadata
        let resources = delta.configurations
        topicsEdition.noteChange(delta)
        if resources.contains(.allBrokers) || resources.contains(.broker(core.nodeID))
            || core.compareWithBrokers(after: delta)
        {
            updateSettings()
            for service in services { service.settingsChanged() }
            roles.settingsChanged()
            if index == 0, let host = controller.host {
                host.membership.settingsChanged()
                host.updatePolicy()
            }
        } else if !delta.clientQuotas.isEmpty {
            updateQuotas()
        }
        if !delta.changedBrokers.isEmpty { updateBrokers() }
        roles.follow(delta)
        if !delta.changedBrokers.isEmpty {
            core.lostBrokers.brokersChanged(metadata.brokers)
            roles.followDemotions()
        }
        for service in services { service.metadataChanged(delta) }
    }

    // MARK: Partitions

    /// The lane to which this one sends the work for a partition.
    package func owner(of partition: TopicPartition) -> BrokerLane {
        siblings.all[placement.lane(of: partition)]
    }

    /// Whether this lane keeps the partition's replica, if the broker has one. During a move that is the old
    /// lane until it hands the replica over.
    package func owns(_ partition: TopicPartition) -> Bool {
        if outgoing[partition] != nil { return true }
        return placement.lane(of: partition) == index && !incoming.contains(partition)
    }

    /// Tells the replicas which brokers may be in sync.
    private func updateBrokers() {
        core.departures.update(core.metadata.brokers, now: core.lane.now)
        core.racks.update(core.settings, core.metadata)
        messenger.forgetLeaders()
        core.replicas.tracksEligibleLeaders = core.metadata.tracksEligibleLeaders
        let eligible = core.metadata.brokers.sorted.filter(\.isActive)
        core.replicas.takeBrokerEpochs(
            Dictionary(uniqueKeysWithValues: eligible.map { ($0.id, $0.epoch) }))
    }

    // MARK: Fetches that wait

    /// Has a fetch read again when this turn has written its appends.
    func noteWoken(_ fetch: any WokenFetch) { wokenFetches.append(fetch) }

    private func runWokenFetches() {
        // Fetches that are woken meanwhile have the next call.
        for _ in 0..<wokenFetches.count { wokenFetches.removeFirst()?.readAgain() }
    }

    // MARK: Work of other threads

    /// Runs `body` on this lane: at once if the calling thread is its own.
    /// - Returns: false if the lane has ended; then `body` will not run.
    @discardableResult
    package func perform(_ body: @escaping @Sendable (BrokerLane) -> Void) -> Bool {
        core.lane.perform { [self] in body(self) }
    }

    /// The same for short work from another lane, which does it on its own thread if this lane sleeps.
    @discardableResult
    package func perform(from sender: BrokerLane, _ body: @escaping @Sendable (BrokerLane) -> Void) -> Bool {
        core.lane.perform(from: sender.core.lane, mayVisit: true) { [self] in body(self) }
    }

    /// Takes over the logs that were recovered at start, over several turns if there are many.
    package func adopt(_ logs: ArraySlice<RecoveredPartition>, then done: @escaping () -> Void) {
        unadopted = logs
        core.background.slicer().run { [self] in
            guard let log = unadopted.popFirst() else { return nil }
            adopt(log)
            return Self.adoptionWork
        } then: { [self] in
            // An empty slice would keep the whole array.
            unadopted = []
            done()
        }
    }

    /// The work for one log, in the units of `SlicedWork`.
    private static let adoptionWork = 4

    private func adopt(_ recovered: RecoveredPartition) {
        do {
            try core.logs.adopt(recovered)
        } catch {
            core.logger.log(
                .error, "recovered log not adopted",
                [LogField("path", recovered.opening.path), LogField("reason", error)])
        }
    }
}

/// A fetch or a feed that waits for the end of the turn's appends.
protocol WokenFetch: AnyObject {
    func readAgain()
}
