internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat
internal import Security

/// TxnOffsetCommit: offsets of a group as part of a transaction.
enum TransactionOffsetHandlers {
    static let served = [
        ServedAPI(0...6, .transactionalID(.write)) { (request: TxnOffsetCommitRequest, context) in
            commit(request, context)
        }
    ]

    private static func commit(_ asked: TxnOffsetCommitRequest, _ context: RequestContext) {
        var request = asked
        if let code = context.denial(ofTransaction: request.transactionalID, group: request.groupID) {
            return context.respond(request.refused(code))
        }
        // Since version 6 requests identify topics by their IDs (KIP-1319).
        let hasIDs = context.version >= 6
        for place in request.topics.indices where hasIDs {
            request.topics[place].name = GroupOffsetHandlers.name(request.topics[place].topicID, context)
        }
        let allowed = context.allowed(.read, .topic, request.topics.lazy.map(\.name).filter { !$0.isEmpty })
        // Unknown and forbidden partitions are refused here; the coordinator gets the others.
        let isKnown = request.topics.map { topic in
            topic.partitions.map {
                allowed.contains(topic.name)
                    && context.exists(TopicPartition(topic: topic.name, partition: $0.partitionIndex))
            }
        }
        var refused = request.refused(.unknownTopicOrPartition)
        for (place, topic) in request.topics.enumerated() {
            let isUnknownID = hasIDs && topic.name.isEmpty
            if !isUnknownID && allowed.contains(topic.name) { continue }
            for number in topic.partitions.indices {
                refused.topics[place].partitions[number].errorCode =
                    isUnknownID ? .unknownTopicID : .topicAuthorizationFailed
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

    /// Replaces the codes that clients of older versions do not expect, and would treat as fatal.
    private static func told(_ code: ErrorCode, _ context: RequestContext) -> ErrorCode {
        switch code {
        case .coordinatorLoadInProgress: context.version < 2 ? .coordinatorNotAvailable : code
        case .groupIDNotFound, .staleMemberEpoch: context.version < 6 ? .illegalGeneration : code
        default: code
        }
    }
}
