internal import Base
internal import BrokerCoordinators
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import Queues
internal import RecordFormat
internal import Security

/// The members of share groups: ShareGroupHeartbeat and ShareGroupDescribe.
enum ShareGroupHandlers {
    static let served = [
        ServedAPI(1...1, .group(.read)) { (request: ShareGroupHeartbeatRequest, context) in
            heartbeat(request, context)
        },
        ServedAPI(1...1, .group(.describe)) { (request: ShareGroupDescribeRequest, context) in
            gatherAnswers(to: request.groupIDs) { group, done in
                describe(group, request, context, done)
            } done: {
                context.respond(ShareGroupDescribeResponse(groups: $0))
            }
        },
    ]

    private static func heartbeat(_ request: ShareGroupHeartbeatRequest, _ context: RequestContext) {
        let refusal =
            QueueService.refusal(.read, group: request.groupID, context)
            ?? refusal(ofTopics: request.subscribedTopicNames ?? [], context)
        if let refusal {
            return context.respond(
                ShareGroupHeartbeatResponse(errorCode: refusal.code, errorMessage: refusal.message))
        }
        context.groups.ask(request.groupID, .shareHeartbeat(request, context.groupCaller)) {
            guard case .shareHeartbeat(let response, let added) = $0 else { return }
            // The next heartbeat assigns these partitions, or tries again.
            QueueOffsets(broker: context.broker, group: request.groupID).begin(added) { _ in
                context.respond(response)
            }
        }
    }

    private static func describe(
        _ id: String, _ request: ShareGroupDescribeRequest, _ context: RequestContext,
        _ done: @escaping (ShareGroupDescribeResponse.DescribedGroup) -> Void
    ) {
        func refuse(_ refusal: QueueRefusal) {
            done(.init(errorCode: refusal.code, errorMessage: refusal.message, groupID: id))
        }
        if let refusal = QueueService.refusal(.describe, group: id, context) { return refuse(refusal) }
        context.groups.ask(id, .describeShare(group: id)) { answer in
            guard case .describeShare(var group) = answer else { return }
            if VisibleTopicsOnlyField.isPresent(in: request.unknownTaggedFields) {
                func isHidden(_ topic: String) -> Bool {
                    !context.allows(.describe, .topic, topic, isNoted: false)
                }
                for place in group.members.indices {
                    group.members[place].subscribedTopicNames.removeAll(where: isHidden)
                    group.members[place].assignment.topicPartitions.removeAll { isHidden($0.topicName) }
                }
            }
            let topics = group.members.flatMap(\.assignment.topicPartitions).map(\.topicName)
            if let refusal = refusal(ofTopics: topics, context) { return refuse(refusal) }
            if request.includeAuthorizedOperations && group.errorCode == .none {
                group.authorizedOperations = context.authorizedOperations(on: .group, id)
            }
            done(group)
        }
    }

    private static func refusal(ofTopics names: [String], _ context: RequestContext) -> QueueRefusal? {
        names.allSatisfy(context.allowed(.describe, .topic, names).contains)
            ? nil : QueueRefusal(.topicAuthorizationFailed)
    }
}
