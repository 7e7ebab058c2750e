internal import Base
internal import ClusterMetadata
internal import RaftController
internal import RecordFormat
internal import Settings
internal import Transport

/// Moves leaders and adds replicas, while this node is the active controller. On the first lane.
///
/// | when | what |
/// | --- | --- |
/// | every `leader.imbalance.check.interval.seconds` | preferred replicas lead again (`BalanceLeaders`) |
/// | the same, and for a new broker or internal topic | topics get missing replicas (`GrowReplicas`) |
/// | after changes of brokers, or of topics with a leader rack | that rack leads (`LeaderPinning`) |
final class PartitionUpkeep {
    private let core: LaneCore
    private unowned let quorumMember: LocalQuorumMember
    private let pinning: LeaderPinning
    private var timer: TimerID?

    init(_ core: LaneCore, _ quorumMember: LocalQuorumMember) {
        self.core = core
        self.quorumMember = quorumMember
        pinning = LeaderPinning(core, quorumMember)
    }

    /// This node has become the active controller.
    func begin() {
        end()
        // A single broker leads everything, and an idle one does not wake up.
        if quorumMember.isAlone { return }
        schedule()
        pinning.reviewAll()
    }

    func end() {
        pinning.cancelTimer()
        if let timer { core.lane.cancel(timer) }
        timer = nil
    }

    private func schedule() {
        let seconds = core.settings[BrokerSettings.leaderImbalanceSeconds]
        timer = core.lane.schedule(afterMilliseconds: seconds.multipliedSaturated(by: 1000)) { [weak self] in
            guard let self else { return }
            timer = nil
            guard quorumMember.controller.isActive else { return }
            balanceLeaders()
            growReplicas()
            schedule()
        }
    }

    private func balanceLeaders() {
        let command = BalanceLeaders(
            restoresPreferredLeaders: core.settings[BrokerSettings.autoLeaderRebalance],
            imbalancePercentage: core.settings[BrokerSettings.leaderImbalancePercentage])
        quorumMember.controller.submit(command) { [weak self] result in
            guard let self, case .success(let outcome) = result, outcome.count > 0 else { return }
            core.logger.log(.info, "leaders moved", [LogField("partitions", outcome.count)])
            // Each command changes at least one partition, so this ends.
            if outcome.hasMore { balanceLeaders() }
        }
    }

    /// The broker that creates an internal topic chooses its factor, and may not know the newest brokers.
    func metadataChanged(_ delta: MetadataDelta) {
        guard quorumMember.controller.isActive, !quorumMember.isAlone else { return }
        pinning.metadataChanged(delta)
        for (id, change) in delta.topics where change.isNew {
            guard let topic = quorumMember.controller.image.topics[id],
                InternalTopics.contains(topic.name) || topic.name == SchemaTopic.name,
                topic.partitions.contains(where: { $0.replicas.count < GrowReplicas.usualFactor })
            else { continue }
            // Not while the controller applies records.
            core.lane.schedule(afterMilliseconds: 0) { [weak self] in self?.growReplicas() }
        }
    }

    /// - Parameter joined: a broker that has just become active.
    func growReplicas(joined: Int32? = nil) {
        let command = InternalTopics.growReplicas(
            core.settings, quorumMember.controller.image, joined: joined)
        quorumMember.controller.submit(command) { [weak self] result in
            guard let self, case .success(let count) = result, count > 0 else { return }
            core.logger.log(.info, "replicas added", [LogField("partitions", count)])
        }
    }
}
