internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import Queues
internal import RecordFormat

/// Changes where a share group stands, at the broker that coordinates the group.
struct QueueOffsets {
    let broker: BrokerLane
    let group: String

    func ask(_ action: ShareTopicsAction, done: @escaping (ShareTopics) -> Void) {
        GroupClient(broker: broker).ask(group, .shareTopics(group: group, action)) {
            if case .shareTopics(let answer) = $0 { done(answer) }
        }
    }

    /// Lists the group's topics. Added partitions get their state first, so that figures, backups and mirrors
    /// have them before any member does.
    func topics(done: @escaping (ShareTopics) -> Void) {
        ask(.list) { known in
            begin(known.added) { rest in
                var known = known
                known.added = rest
                done(known)
            }
        }
    }

    /// Has added partitions begin at offset 0, after which they are assigned.
    /// - Parameter done: gets those whose share coordinator is away.
    func begin(_ added: [PartitionID], done: @escaping ([PartitionID]) -> Void) {
        if added.isEmpty { return done([]) }
        gatherAnswers(to: added) { (partition, done: @escaping (PartitionID?) -> Void) in
            let client = ShareStateClient(broker: broker, key: SharePartitionKey(group: group, partition))
            client.ask(.initialize(stateEpoch: 0, startOffset: .zero)) {
                // A higher epoch means that an administrator has set the offset.
                done($0.code == .none || $0.code == .fencedStateEpoch ? partition : nil)
            }
        } done: { answers in
            let begun = answers.compactMap(\.self)
            ask(.extend(begun)) { _ in done(Set(added).subtracting(begun).sorted()) }
        }
    }

    /// Replaces or deletes the state of a partition.
    func apply(
        _ operation: ShareStateOperation, to partition: TopicPartition, done: @escaping (ErrorCode) -> Void
    ) {
        let inspector = QueueInspector(broker: broker, group: group)
        guard let key = inspector.key(of: partition) else { return done(.unknownTopicOrPartition) }
        ShareStateClient(broker: broker, key: key).ask(operation) { stored in
            // The question makes the leader notice the change, also for sessions that are still open.
            inspector.askLeader(of: partition) { _ in done(stored.code) }
        }
    }
}
