internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import Queues
internal import RecordFormat
internal import Security

/// The APIs with which brokers use each other's share coordinators.
enum ShareStateHandlers {
    static let served = [
        ServedAPI(0...0, .cluster(.clusterAction), [], initialize),
        ServedAPI(0...0, .cluster(.clusterAction), [], read),
        ServedAPI(0...1, .cluster(.clusterAction), [], write),
        ServedAPI(0...0, .cluster(.clusterAction), [], delete),
        ServedAPI(0...1, .cluster(.clusterAction), [], summarize),
    ]

    private typealias Question = (index: Int32, operation: ShareStateOperation)

    /// Asks this broker's coordinators, and returns the results by topic in the order of the questions.
    private static func ask<PartitionResult>(
        _ group: String, _ topics: [(TopicID, [Question])], _ context: RequestContext,
        result: @escaping (Int32, ShareStateResponse) -> PartitionResult,
        done: @escaping ([(TopicID, [PartitionResult])]) -> Void
    ) {
        gatherAnswers(to: topics) { (topic, done: @escaping ([PartitionResult]) -> Void) in
            let askOne = { (question: Question, done: @escaping (PartitionResult) -> Void) in
                let key = SharePartitionKey(group: group, PartitionID(topic.0, question.index))
                ShareStateClient(broker: context.broker, key: key).askHere(question.operation) {
                    done(result(question.index, $0))
                }
            }
            gatherAnswers(to: topic.1, askOne, done: done)
        } done: {
            done(Array(zip(topics.map(\.0), $0)))
        }
    }

    private static func initialize(_ request: InitializeShareGroupStateRequest, _ context: RequestContext) {
        func question(_ part: InitializeShareGroupStateRequest.PartitionData) -> Question {
            (part.partition, .initialize(stateEpoch: part.stateEpoch, startOffset: part.startOffset))
        }
        let topics = request.topics.map { ($0.topicID, $0.partitions.map(question)) }
        ask(request.groupID, topics, context) { index, stored in
            InitializeShareGroupStateResponse.PartitionResult(partition: index, errorCode: stored.code)
        } done: { results in
            context.respond(
                InitializeShareGroupStateResponse(results: results.map { .init(topicID: $0, partitions: $1) })
            )
        }
    }

    private static func read(_ request: ReadShareGroupStateRequest, _ context: RequestContext) {
        func question(_ part: ReadShareGroupStateRequest.PartitionData) -> Question {
            (part.partition, .read(part.leaderEpoch, page: StatePageField.read(part.unknownTaggedFields)))
        }
        let topics = request.topics.map { ($0.topicID, $0.partitions.map(question)) }
        ask(request.groupID, topics, context) { index, stored in
            var result = ReadShareGroupStateResponse.PartitionResult(
                partition: index, errorCode: stored.code, stateEpoch: stored.stateEpoch,
                startOffset: Offset(stored.state.startOffset), stateBatches: stored.state.batches())
            result.unknownTaggedFields = stored.state.fields
            return result
        } done: { results in
            context.respond(
                ReadShareGroupStateResponse(results: results.map { .init(topicID: $0, partitions: $1) }))
        }
    }

    private static func write(_ request: WriteShareGroupStateRequest, _ context: RequestContext) {
        func question(_ part: WriteShareGroupStateRequest.PartitionData) -> Question {
            (
                part.partition,
                .write(
                    stateEpoch: part.stateEpoch, part.leaderEpoch,
                    StoredState(part.startOffset, part.stateBatches, part.unknownTaggedFields))
            )
        }
        let topics = request.topics.map { ($0.topicID, $0.partitions.map(question)) }
        ask(request.groupID, topics, context) { index, stored in
            WriteShareGroupStateResponse.PartitionResult(partition: index, errorCode: stored.code)
        } done: { results in
            context.respond(
                WriteShareGroupStateResponse(results: results.map { .init(topicID: $0, partitions: $1) }))
        }
    }

    private static func delete(_ request: DeleteShareGroupStateRequest, _ context: RequestContext) {
        func question(_ part: DeleteShareGroupStateRequest.PartitionData) -> Question {
            (part.partition, .delete)
        }
        let topics = request.topics.map { ($0.topicID, $0.partitions.map(question)) }
        ask(request.groupID, topics, context) { index, stored in
            DeleteShareGroupStateResponse.PartitionResult(partition: index, errorCode: stored.code)
        } done: { results in
            context.respond(
                DeleteShareGroupStateResponse(results: results.map { .init(topicID: $0, partitions: $1) }))
        }
    }

    private static func summarize(_ request: ReadShareGroupStateSummaryRequest, _ context: RequestContext) {
        func question(_ part: ReadShareGroupStateSummaryRequest.PartitionData) -> Question {
            (part.partition, .summarize)
        }
        let topics = request.topics.map { ($0.topicID, $0.partitions.map(question)) }
        ask(request.groupID, topics, context) { index, stored in
            ReadShareGroupStateSummaryResponse.PartitionResult(
                partition: index, errorCode: stored.code, stateEpoch: stored.stateEpoch,
                leaderEpoch: stored.leaderEpoch, startOffset: Offset(stored.state.startOffset))
        } done: { results in
            context.respond(
                ReadShareGroupStateSummaryResponse(
                    results: results.map { .init(topicID: $0, partitions: $1) }))
        }
    }
}
