internal import Base
internal import ClusterMetadata
internal import Coordinators
internal import KafkaProtocol
internal import NodeLinks
internal import Queues
internal import RecordFormat
internal import Transport

/// Finds how far a share group has come in a partition. The share coordinator has its start offset, and the
/// partition's leader its figures.
struct QueueInspector {
    typealias Position = DescribeShareGroupOffsetsResponse.DescribeShareGroupOffsetsResponsePartition

    let broker: BrokerLane
    let group: String

    /// Start offset and lag are -1 where the group has not begun, and the lag also while the leader is away.
    func position(in partition: TopicPartition, done: @escaping (Position) -> Void) {
        guard let key = key(of: partition) else { return done(Position(partition.partition)) }
        ShareStateClient(broker: broker, key: key).ask(.summarize) { stored in
            guard stored.code == .none, stored.state.startOffset >= 0 else {
                return done(Position(partition.partition, stored.code))
            }
            figures(in: partition) { figures in
                var position = Position(partition.partition, figures: figures)
                position.startOffset = Offset(stored.state.startOffset)
                position.leaderEpoch = max(stored.leaderEpoch, LeaderEpoch(0))
                done(position)
            }
        }
    }

    func figures(in partition: TopicPartition, done: @escaping (QueueFigures?) -> Void) {
        guard let peer = broker.core.peer(leading: partition) else {
            return figuresHere(in: partition, done: done)
        }
        var request = DescribeShareGroupOffsetsRequest(groups: [
            .init(
                groupID: group, topics: [.init(topicName: partition.topic, partitions: [partition.partition])]
            )
        ])
        request.unknownTaggedFields = [QueueLeaderQuestionField.make()]
        broker.core.peers.ask(
            request, of: peer.id, at: peer.address, .queueFigures, milliseconds: PeerLinks.answerMilliseconds
        ) { result in
            let position = (try? result.get())?.body.groups.first?.topics.first?.partitions.first
            done(position.flatMap { QueueFigures($0.unknownTaggedFields) })
        }
    }

    /// Nil unless this broker leads the partition.
    func figuresHere(in partition: TopicPartition, done: @escaping (QueueFigures?) -> Void) {
        guard let key = key(of: partition) else { return done(nil) }
        broker.ask(
            partition, lost: QueueFigures?.none,
            work: { owner, reply in
                guard let queue = try? owner.service(QueueService.self).queue(key, in: partition) else {
                    return reply(nil)
                }
                queue.inspect(reply)
            }, done: done)
    }

    /// Nil if the partition does not exist.
    func key(of partition: TopicPartition) -> SharePartitionKey? {
        guard broker.core.knows(partition), let id = broker.core.metadata.topics.id(named: partition.topic)
        else { return nil }
        return SharePartitionKey(group: group, PartitionID(id, partition.partition))
    }
}

extension QueueInspector.Position {
    /// Without a start offset.
    init(_ index: Int32, _ code: ErrorCode = .none, figures: QueueFigures? = nil) {
        self.init(
            partitionIndex: index, startOffset: Offset(-1), lag: figures?.lag ?? -1, errorCode: code,
            errorMessage: code.messageOfFailure)
        unknownTaggedFields = figures?.fields ?? []
    }
}

extension ErrorCode {
    /// The usual text of an error; nil for success.
    var messageOfFailure: String? { self == .none ? nil : message }
}
