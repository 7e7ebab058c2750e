internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat

/// AlterPartitionReassignments and ListPartitionReassignments: moves of partitions between brokers (KIP-455).
enum ReassignmentHandlers {
    static let served = [
        ServedAPI(0...1, .cluster(.alter), .controller) {
            (request: AlterPartitionReassignmentsRequest, context) in
            reassign(request, context)
        },
        ServedAPI(0...0, .cluster(.describe), .controller) {
            (request: ListPartitionReassignmentsRequest, context) in
            list(request, context)
        },
    ]

    private typealias Reassigned = AlterPartitionReassignmentsResponse.ReassignableTopicResponse

    private static func reassign(_ request: AlterPartitionReassignmentsRequest, _ context: RequestContext) {
        let targets = request.topics.flatMap { topic in
            topic.partitions.map {
                AlterPartitionReassignments.Target(
                    TopicPartition(topic: topic.name, partition: $0.partitionIndex), replicas: $0.replicas)
            }
        }
        let command = AlterPartitionReassignments(
            targets, allowsFactorChange: request.allowReplicationFactorChange,
            isByHand: !ComputedPlacementField.isPresent(in: request.unknownTaggedFields))
        context.submit(command, ControllerCommandOptions(timeoutMilliseconds: request.timeoutMilliseconds)) {
            answer in
            switch answer.result {
            case .success(let outcomes):
                context.respond(
                    AlterPartitionReassignmentsResponse(
                        allowReplicationFactorChange: request.allowReplicationFactorChange, errorMessage: nil,
                        responses: outcomes.grouped(by: \.partition.topic).map { name, outcomes in
                            Reassigned(name: name, partitions: outcomes.map { reassigned($0, context) })
                        }))
            case .failure(let refusal):
                context.note("replicas not reassigned", refusal)
                context.respond(
                    AlterPartitionReassignmentsResponse(
                        errorCode: refusal.code, errorMessage: refusal.message))
            }
        }
    }

    private static func reassigned(
        _ outcome: AlterPartitionReassignments.PartitionOutcome, _ context: RequestContext
    ) -> AlterPartitionReassignmentsResponse.ReassignablePartitionResponse {
        if let refusal = outcome.refusal {
            context.note("replicas not reassigned", refusal, of: outcome.partition)
        } else {
            context.noteClusterChange(.alter, [LogField("reassigned", outcome.partition)])
        }
        return .init(
            partitionIndex: outcome.partition.partition, errorCode: outcome.refusal?.code ?? .none,
            errorMessage: outcome.refusal?.message)
    }

    private typealias Ongoing = ListPartitionReassignmentsResponse.OngoingPartitionReassignment

    private static func list(_ request: ListPartitionReassignmentsRequest, _ context: RequestContext) {
        let topics = context.core.metadata.topics
        let asked: [(topic: TopicImage, numbers: [Int])]
        if let named = request.topics {
            asked = named.compactMap { entry in
                topics[entry.name].map { topic in
                    // Each once, however often it is named.
                    let numbers = Set(entry.partitionIndexes.map { Int($0) })
                    return (topic, topic.partitions.indices.filter(numbers.contains))
                }
            }
        } else {
            let moving = topics.all.filter { $0.partitions.contains { ongoing($0, 0) != nil } }
            asked = moving.sorted { $0.name < $1.name }.map { ($0, Array($0.partitions.indices)) }
        }
        context.respond(
            ListPartitionReassignmentsResponse(
                errorMessage: nil,
                topics: asked.compactMap { topic, numbers in
                    let moving = numbers.compactMap { ongoing(topic.partitions[$0], $0) }
                    return moving.isEmpty ? nil : .init(name: topic.name, partitions: moving)
                }))
    }

    private static func ongoing(_ partition: PartitionImage, _ number: Int) -> Ongoing? {
        if partition.addingReplicas.isEmpty, partition.removingReplicas.isEmpty { return nil }
        return Ongoing(
            partitionIndex: Int32(number), replicas: partition.replicas,
            addingReplicas: partition.addingReplicas, removingReplicas: partition.removingReplicas)
    }
}
