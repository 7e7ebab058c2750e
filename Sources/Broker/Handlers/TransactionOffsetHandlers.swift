internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat
internal import Security

/// TxnOffsetCommit: offsets of a group as part of a transaction.
enum TransactionOffsetHandlers {
    static let served = [
        ServedAPI(0...5, .transactionalID(.write)) { (request: TxnOffsetCommitRequest, context) in
            commit(request, context)
        }
    ]

    private static func commit(_ request: TxnOffsetCommitRequest, _ context: RequestContext) {
        if let code = context.denial(ofTransaction: request.transactionalID, group: request.groupID) {
            return context.respond(request.refused(code))
        }
        let allowed = context.allowed(.read, .topic, request.topics.lazy.map(\.name))
        // Unknown and forbidden partitions are refused here; the coordinator gets the others.
        let isKnown = request.topics.map { topic in
            topic.partitions.map {
                allowed.contains(topic.name)
                    && context.exists(TopicPartition(topic: topic.name, partition: $0.partitionIndex))
            }
        }
        var refused = request.refused(.unknownTopicOrPartition)
        for (place, topic) in request.topics.enumerated() where !allowed.contains(topic.name) {
            for number in topic.partitions.indices {
                refused.topics[place].partitions[number].errorCode = .topicAuthorizationFailed
            }
        }
        var known = request
        known.topics = zip(request.topics, isKnown).compactMap { topic, isKnown in
            var part = topic
            part.partitions = zip(topic.partitions, isKnown).filter(\.1).map(\.0)
            return part.partitions.isEmpty ? nil : part
        }
        if known.topics.isEmpty && !request.topics.isEmpty {
            return context.respond(refused)
        }
        context.transactions.commitOffsets(
            known, TransactionVersion(offsetCommitVersion: context.version)
        ) { [refused] response in
            var codes = response.topics.flatMap(\.partitions).map(\.errorCode).makeIterator()
            var whole = refused
            for (place, topic) in isKnown.enumerated() {
                for number in topic.indices where topic[number] {
                    whole.topics[place].partitions[number].errorCode = told(
                        codes.next() ?? .unknownServerError, context)
                }
            }
            context.respond(whole)
        }
    }

    private static func told(_ code: ErrorCode, _ context: RequestContext) -> ErrorCode {
        // Clients of these versions do not expect that a coordinator is loading.
        context.version < 2 && code == .coordinatorLoadInProgress ? .coordinatorNotAvailable : code
    }
}
