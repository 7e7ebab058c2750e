internal import Balancing
internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Replication
internal import Settings
internal import Transport

/// What a lane has measured since it last told `LoadReporter`.
struct LaneLoad: Sendable {
    let lane: Int
    /// The replicas whose load has changed.
    var changes: [(topicID: TopicID, load: ReportLoadRequest.Partition)] = []
    /// Whether the lane has looked at all its replicas, not only at the balancer's copies.
    var isOfAll = false
    var produceCounts: (all: Int64, slow: Int64) = (0, 0)
    /// Nil if it was not measured.
    var copyBytesPerSecond: Int64?
}

/// Attaches the balancer to a node. On a broker, each instance measures the replicas of its lane.
///
/// | when | what |
/// | --- | --- |
/// | every 10 s, at moments at which the lane wakes anyway | all replicas; an idle lane reports nothing |
/// | when brokers change, or an operator steers the balancer | the same, because a plan will follow |
/// | every second while this broker takes part in a copy | that copy, and the latency of producers |
package final class BalancerService: LaneService, TimerHandler {
    private enum Duty: UInt64 { case regular, soon, copies }

    private unowned let broker: BrokerLane
    private let core: LaneCore
    /// The partitions of this broker that the balancer is copying, whichever lane has them.
    private var copies: Set<TopicPartition> = []
    /// Set while the timer for copies runs: when its period began.
    private var copyPeriodStart: UInt64?
    private var isSampleDue = false
    private var periodMilliseconds: Int64 = 0

    private static let soonMilliseconds: Int64 = 100

    static let apis = BalanceHandlers.served

    static func makeControllerPart(_ host: ControllerHost) -> (any ControllerPart)? { BalancerHost(host) }

    static func metrics(of node: BrokerLanes) -> (any ServiceMetrics)? { BalancerMetrics.read(of: node) }

    init?(_ broker: BrokerLane) {
        guard broker.core.configuration.roles.contains(.broker) else { return nil }
        self.broker = broker
        core = broker.core
    }

    func begin() {
        settingsChanged()
        if broker.index == 0 { broker.controller.host?.balancing?.loads.begin(broker) }
        for partition in core.metadata.balancingPartitions {
            noteChange(of: partition, core.image(of: partition))
        }
        schedule(.regular, at: core.lane.nextMoment(everyMilliseconds: periodMilliseconds))
        sampleSoon()
    }

    func settingsChanged() { periodMilliseconds = BalancerSettings(core.settings).sampleMilliseconds }

    func metadataChanged(_ delta: MetadataDelta) {
        for (id, change) in delta.topics {
            guard let topic = core.metadata.topics[id] else { continue }
            for number in change.partitions {
                let image = topic.partitions[Int(number)]
                if copies.isEmpty, !image.placement.isBalancing { continue }
                noteChange(of: TopicPartition(topic: topic.name, partition: number), image)
            }
        }
        if !delta.deletedTopics.isEmpty {
            for partition in copies { noteChange(of: partition, core.image(of: partition)) }
        }
        if broker.index == 0 { broker.controller.host?.balancing?.loads.forgetReplicas(delta) }
        if !delta.changedBrokers.isEmpty || delta.changesBalancer { sampleSoon() }
    }

    private func noteChange(of partition: TopicPartition, _ image: PartitionImage?) {
        guard let image, image.placement.isBalancing, image.replicas.contains(core.nodeID) else {
            copies.remove(partition)
            return
        }
        copies.insert(partition)
        if copyPeriodStart != nil { return }
        _ = core.metrics.produceLatencies.takeCounts(isUsual: true)
        beginCopyPeriod()
    }

    /// Looks at all replicas in a moment, when the changes that come together have all arrived.
    func sampleSoon() {
        if isSampleDue { return }
        isSampleDue = true
        schedule(.soon, at: core.lane.moment(afterMilliseconds: Self.soonMilliseconds))
    }

    private func schedule(_ duty: Duty, at moment: UInt64) {
        _ = core.lane.schedule(at: moment, self, tag: duty.rawValue)
    }

    private func beginCopyPeriod() {
        copyPeriodStart = core.lane.now
        core.replicas.hasBalancerCopies = true
        let period = min(periodMilliseconds, CopyWatch.stepMilliseconds)
        schedule(.copies, at: core.lane.nextMoment(everyMilliseconds: period))
    }

    func timerFired(_ tag: UInt64) {
        switch Duty(rawValue: tag) {
        case .regular:
            schedule(.regular, at: core.lane.nextMoment(everyMilliseconds: periodMilliseconds))
            if copyPeriodStart == nil { _ = core.metrics.produceLatencies.takeCounts(isUsual: true) }
            sampleAll { [self] in if !$0.changes.isEmpty { report($0) } }
            if broker.index == 0 { broker.controller.host?.balancing?.loads.keepAlive() }
        case .soon:
            isSampleDue = false
            sampleAll(then: report)
        case .copies: report(sampleCopies())
        case nil: break
        }
    }

    private func report(_ load: LaneLoad) {
        broker.controller.perform { $0?.balancing?.loads.noteLoad(load) }
    }

    // MARK: Measuring

    /// Takes several turns if there are many replicas.
    private func sampleAll(then done: @escaping (LaneLoad) -> Void) {
        var load = LaneLoad(lane: broker.index, isOfAll: true)
        core.logs.visitLogs(core.background.slicer()) { [self] log in
            if let follower = core.replicas.follower(of: log.partition) {
                sample(follower, into: &load)
            } else if let leader = try? core.replicas.leader(of: log.partition) {
                sample(leader, into: &load)
            }
            return 1
        } then: {
            done(load)
        }
    }

    private func sample(_ leader: LeaderReplica, into load: inout LaneLoad) {
        var found = measure(leader.log)
        if leader.log.isTiered {
            found.uploadedByteCount =
                found.byteCount - leader.log.tiering.tail(core.coldReads.access).byteCount
        }
        let change = leader.meter.takeChange(found, isLeader: true, isExact: false, now: core.monotonicTime)
        add(change, of: leader.assignment, to: &load)
    }

    private func sampleCopies() -> LaneLoad {
        var load = LaneLoad(lane: broker.index)
        load.produceCounts = core.metrics.produceLatencies.takeCounts(isUsual: false)
        // The first period ends on the grid, and may be too short to tell a rate from one fetch.
        let nanoseconds = max(core.lane.now.subtractingSaturated(copyPeriodStart ?? 0), 500_000_000)
        let rate = Int64(Double(core.replicas.takeCopiedByteCount()) * 1e9 / Double(nanoseconds))
        load.copyBytesPerSecond = copies.isEmpty ? 0 : rate
        for partition in copies {
            if let follower = core.replicas.follower(of: partition) { sample(follower, into: &load) }
        }
        if copies.isEmpty {
            copyPeriodStart = nil
            core.replicas.hasBalancerCopies = false
        } else {
            beginCopyPeriod()
        }
        return load
    }

    private func sample(_ follower: FollowerReplica, into load: inout LaneLoad) {
        let isCopy = follower.assignment.isBalancerCopy
        let change = follower.meter.takeChange(
            measure(follower.log), isLeader: false, isExact: isCopy, now: core.monotonicTime)
        add(change, of: follower.assignment, to: &load)
    }

    private func measure(_ log: PartitionLog) -> ReplicaLoad {
        let target = core.logs.announcedTarget(of: log.partition)
        let directory = target ?? log.directory
        let number = core.logs.store.directories.firstIndex { $0.directory === directory }
        return ReplicaLoad(
            byteCount: log.byteCount, directory: Int16(clamping: number ?? -1), isMoving: target != nil)
    }

    private func add(_ change: ReplicaLoad?, of assignment: PartitionAssignment, to load: inout LaneLoad) {
        guard let change else { return }
        var partition = ReportLoadRequest.Partition(
            partitionIndex: assignment.partition.partition, directory: change.directory,
            isMoving: change.isMoving, lane: Int16(clamping: broker.index), bytes: change.byteCount,
            bytesInPerSecond: change.bytesInPerSecond, bytesOutPerSecond: change.bytesOutPerSecond)
        if change.uploadedByteCount > 0 {
            partition.unknownTaggedFields = [UploadedBytesField.make(change.uploadedByteCount)]
        }
        load.changes.append((assignment.topicID, partition))
    }
}
