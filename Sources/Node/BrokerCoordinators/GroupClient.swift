package import BrokerCore
package import Coordinators
internal import RecordFormat

/// Asks the group coordinators of this broker, on whichever lane they are.
package struct GroupClient {
    let broker: BrokerLane

    package init(broker: BrokerLane) { self.broker = broker }

    /// The partition of `__consumer_offsets` that keeps a group; nil if the topic does not exist.
    func partition(of group: String) -> TopicPartition? {
        broker.core.coordinatorPartition(of: group, topic: InternalTopic.consumerOffsets.name)
    }

    /// - Parameter done: called once, on the asking lane; at once, or much later.
    package func ask(_ group: String, _ request: GroupRequest, done: @escaping (GroupResponse) -> Void) {
        guard let partition = partition(of: group) else { return done(request.refusal(.notCoordinator)) }
        ask(partition, request, done: done)
    }

    private func ask(
        _ partition: TopicPartition, _ request: GroupRequest, done: @escaping (GroupResponse) -> Void
    ) {
        broker.ask(
            partition, lost: request.refusal(.notCoordinator),
            work: { owner, reply in
                owner.service(GroupService.self).shards.submit(
                    request, partition: partition.partition, needsName: request.needsName, reply: reply)
            }, done: done)
    }

    /// Asks the coordinators of all partitions.
    func askAll(_ request: GroupRequest, done: @escaping ([GroupResponse]) -> Void) {
        broker.askAllPartitions(
            of: InternalTopic.consumerOffsets.name,
            { partition, deliver in ask(partition, request, done: deliver) },
            done: done)
    }
}
