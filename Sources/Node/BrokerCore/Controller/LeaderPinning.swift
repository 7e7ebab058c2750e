internal import Base
internal import ClusterMetadata
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Runs `PinLeaders` after changes that may let a topic's rack lead, while this node is the active
/// controller. On the first lane.
///
/// A topic's new settings apply at once. Other changes are gathered for `dmq.balancer.delay.ms`, because the
/// replicas of a broker that returns catch up one by one.
final class LeaderPinning {
    private let core: LaneCore
    private unowned let quorumMember: LocalQuorumMember
    private var changed: Set<TopicID> = []
    private var areAllChanged = false
    private var isUrgent = false
    private var isRunning = false
    private var timer: TimerID?

    private var controller: Controller { quorumMember.controller }

    init(_ core: LaneCore, _ quorumMember: LocalQuorumMember) {
        self.core = core
        self.quorumMember = quorumMember
    }

    /// Has all topics with a rack looked at.
    func reviewAll() {
        if controller.image.configurations.leaderRacks.isEmpty { return }
        areAllChanged = true
        schedule()
    }

    func cancelTimer() {
        if let timer { core.lane.cancel(timer) }
        timer = nil
    }

    func metadataChanged(_ delta: MetadataDelta) {
        let racks = controller.image.configurations.leaderRacks
        if racks.isEmpty { return }
        let topics = controller.image.topics
        // Drains and the settings of brokers end cordons.
        if !delta.changedBrokers.isEmpty || delta.changesBalancer { areAllChanged = true }
        for resource in delta.configurations {
            if resource.type == .broker { areAllChanged = true }
            if resource.type == .topic, racks[resource.name] != nil, let id = topics.id(named: resource.name)
            {
                changed.insert(id)
                isUrgent = true
                cancelTimer()
            }
        }
        for id in delta.topics.keys {
            if let topic = topics[id], racks[topic.name] != nil { changed.insert(id) }
        }
        schedule()
    }

    private func schedule() {
        guard timer == nil, !isRunning, controller.isActive, areAllChanged || !changed.isEmpty else { return }
        let delay = isUrgent ? 0 : core.settings[BrokerSettings.balancerDelayMilliseconds]
        timer = core.lane.schedule(afterMilliseconds: delay) { [weak self] in self?.run() }
    }

    private func run() {
        let topics =
            areAllChanged
            ? controller.image.configurations.leaderRacks.keys.compactMap(controller.image.topics.id(named:))
            : Array(changed)
        (timer, changed) = (nil, [])
        (areAllChanged, isUrgent, isRunning) = (false, false, true)
        submit(PinLeaders(topics.sorted(), elects: core.settings[BrokerSettings.autoLeaderRebalance]))
    }

    private func submit(_ command: PinLeaders) {
        controller.submit(command) { [weak self] result in
            guard let self else { return }
            guard case .success(let outcome) = result else {
                isRunning = false
                return reviewAll()
            }
            if outcome.count > 0 {
                core.logger.log(.info, "leader racks applied", [LogField("partitions", outcome.count)])
            }
            guard let rest = outcome.rest else {
                isRunning = false
                return schedule()
            }
            // In another turn, because a command without records ends at once.
            core.lane.schedule(afterMilliseconds: 1) { [weak self] in self?.submit(rest) }
        }
    }
}
