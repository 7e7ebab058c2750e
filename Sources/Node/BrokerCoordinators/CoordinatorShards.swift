internal import Base
package import BrokerCore
package import Coordinators
internal import KafkaProtocol
internal import LogStorage
package import RecordFormat
package import Replication
package import Settings

/// The coordinators of one kind on a lane: one for each partition of their topic that the lane owns and this
/// broker leads.
package final class CoordinatorShards<Machine: CoordinatorMachine>: @unchecked Sendable {
    // @unchecked: touched on its lane only.

    private let topic: String
    private let make: (TopicPartition) -> CoordinatorShard<Machine>
    private var shards: [Int32: CoordinatorShard<Machine>] = [:]

    /// - Parameter make: creates the coordinator when this broker becomes the leader of a partition.
    package init(of topic: InternalTopic, make: @escaping (TopicPartition) -> CoordinatorShard<Machine>) {
        self.topic = topic.name
        self.make = make
    }

    /// In any order.
    var machines: [Machine] { shards.values.map(\.machine) }

    /// Those that have read their logs, in any order.
    package var activeMachines: [Machine] { shards.values.filter(\.isActive).map(\.machine) }

    /// The same, by the numbers of their partitions.
    package var activeMachinesByPartition: [Int32: Machine] {
        shards.filter(\.value.isActive).mapValues(\.machine)
    }

    /// How much of `dmq.coordinator.max.entries` the fullest coordinator uses.
    package func entryUse(_ unit: String, _ settings: SettingValues, count: (Machine) -> Int) -> LimitUse {
        let setting = BrokerSettings.coordinatorMaximumEntries
        return LimitUse(
            activeMachines.map(count).max() ?? 0, of: settings[setting], "\(unit) in a partition of \(topic)",
            setting: setting.name)
    }

    /// Coordinators move with the leadership of their partitions. Changes of other topics are ignored.
    package func roleChanged(_ change: RoleChange) {
        let partition = change.partition
        guard partition.topic == topic else { return }
        switch change.coordinators {
        case .none: break
        case .start, .confirm: lead(partition)
        case .restart:
            resign(partition)
            lead(partition)
        case .stop: resign(partition)
        }
    }

    private func lead(_ partition: TopicPartition) {
        if let shard = shards[partition.partition] { return shard.leadershipConfirmed() }
        shards[partition.partition] = make(partition)
    }

    private func resign(_ partition: TopicPartition) {
        shards.removeValue(forKey: partition.partition)?.end()
    }

    /// Ends all coordinators; waiting requests are answered with NOT_COORDINATOR.
    package func end() {
        for (_, shard) in shards.sorted(by: { $0.key < $1.key }) { shard.end() }
        shards = [:]
    }

    /// - Parameters:
    ///   - partition: of the topic, by its number.
    ///   - needsName: whether the request may need a random ID for a new member.
    ///   - reply: called once, on this lane.
    package func submit(
        _ request: Machine.Request, partition: Int32, needsName: Bool = false,
        reply: @escaping (Machine.Request.Response) -> Void
    ) {
        guard let shard = shards[partition] else { return reply(request.refusal(.notCoordinator)) }
        shard.submit(request, needsName: needsName, reply: reply)
    }

    /// Submits a request to all coordinators and ignores their answers.
    package func submitToAll(_ request: Machine.Request) {
        for shard in shards.values { shard.submit(request) { _ in } }
    }

    /// As `submit`, for a request that adds to a transaction confirmed by its coordinator.
    func submit(
        _ request: Machine.Request, partition: Int32,
        verifiedBy verification: TransactionVerification.Requirement,
        reply: @escaping (Machine.Request.Response) -> Void
    ) {
        guard let shard = shards[partition] else { return reply(request.refusal(.notCoordinator)) }
        shard.submit(request, verifiedBy: verification, reply: reply)
    }
}
