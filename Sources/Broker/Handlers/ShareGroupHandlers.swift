internal import Base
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
            if added.isEmpty { return context.respond(response) }
            initialize(added, of: request.groupID, context) { context.respond(response) }
        }
    }

    /// Has added partitions begin at offset 0. The next heartbeat assigns them, or tries again.
    private static func initialize(
        _ partitions: [PartitionID], of group: String, _ context: RequestContext, done: @escaping () -> Void
    ) {
        gatherAnswers(to: partitions) { (partition, done: @escaping (PartitionID?) -> Void) in
            let client = ShareStateClient(
                broker: context.broker, key: SharePartitionKey(group: group, partition))
            client.ask(.initialize(stateEpoch: 0, startOffset: .zero)) {
                // A higher epoch means that an administrator has set the offset.
                done($0.code == .none || $0.code == .fencedStateEpoch ? partition : nil)
            }
        } done: { initialized in
            context.groups.ask(group, .shareTopics(group: group, .extend(initialized.compactMap(\.self)))) {
                _ in done()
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
