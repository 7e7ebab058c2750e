internal import Base
internal import Coordinators
internal import KafkaProtocol
internal import Queues
internal import Security

/// The members of share groups: ShareGroupHeartbeat and ShareGroupDescribe.
enum ShareGroupHandlers {
    static let served = [
        ServedAPI(1...1, .group(.read)) { (request: ShareGroupHeartbeatRequest, context) in
            heartbeat(request, context)
        },
        ServedAPI(1...1, .group(.describe)) { (request: ShareGroupDescribeRequest, context) in
            gatherAnswers(to: request.groupIDs) { group, done in
                describe(group, withOperations: request.includeAuthorizedOperations, context, done)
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
            if case .shareHeartbeat(let response) = $0 { context.respond(response) }
        }
    }

    private static func describe(
        _ id: String, withOperations: Bool, _ context: RequestContext,
        _ done: @escaping (ShareGroupDescribeResponse.DescribedGroup) -> Void
    ) {
        func refuse(_ refusal: QueueRefusal) {
            done(.init(errorCode: refusal.code, errorMessage: refusal.message, groupID: id))
        }
        if let refusal = QueueService.refusal(.describe, group: id, context) { return refuse(refusal) }
        context.groups.ask(id, .describeShare(group: id)) { answer in
            guard case .describeShare(var group) = answer else { return }
            let topics = group.members.flatMap(\.assignment.topicPartitions).map(\.topicName)
            if let refusal = refusal(ofTopics: topics, context) { return refuse(refusal) }
            if withOperations && group.errorCode == .none {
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
