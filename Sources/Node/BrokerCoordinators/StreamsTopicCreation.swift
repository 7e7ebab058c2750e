internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Transport

/// Creates the internal topics of streams groups with the permissions and the quota of a member. A heartbeat
/// does not wait for that, so a failure is reported to the coordinator, which tells the members.
final class StreamsTopicCreation: @unchecked Sendable {
    // @unchecked: used on one lane only.

    /// The groups for which an attempt is running, or has just failed.
    private var busyGroups: NameSet = []

    private static let retryMilliseconds: Int64 = 2_000
    /// An attempt ends with the topic that reaches this number of partitions. Later heartbeats continue.
    private static let partitionsPerAttempt = 5_000

    /// - Returns: the reason, if the caller may not create all topics. None is created then.
    func start(
        _ topics: [StreamsGroupTopologyValue.TopicDescription], of group: String, _ context: RequestContext
    ) -> String? {
        if !context.allowsOnCluster(.create, isNoted: false),
            let topic = topics.first(where: { !context.allows(.create, .topic, $0.name) })
        {
            return Self.report(context.denial(of: .create, on: "topic \(topic.name)"), of: group, context)
        }
        guard busyGroups.insert(group).inserted else { return nil }
        let command = Self.command(for: topics)
        if context.core.quorum.isControllerElsewhere {
            context.broker.controller.send(command, for: context.caller, on: context.core.lane) { [self] in
                finish($0, of: group, context)
            }
            return nil
        }
        context.submit(command, .counted(isStrict: true, timeoutMilliseconds: nil)) { [self] answer in
            for outcome in (try? answer.result.get()) ?? [] {
                if case .success = outcome.result { context.noteChange(.create, .topic, outcome.name) }
            }
            finish(answer.result, of: group, context)
        }
        return nil
    }

    private static func command(for topics: [StreamsGroupTopologyValue.TopicDescription]) -> CreateTopics {
        var chosen: [CreateTopics.NewTopic] = []
        var count = 0
        for topic in topics where count < partitionsPerAttempt {
            var new = CreateTopics.NewTopic(
                name: topic.name, partitionCount: topic.partitions,
                replicationFactor: topic.replicationFactor > 0 ? topic.replicationFactor : nil)
            for entry in topic.topicConfigs { new.configuration[entry.key] = entry.value }
            chosen.append(new)
            count += Int(topic.partitions)
        }
        return CreateTopics(topics: chosen)
    }

    private func finish(
        _ result: Result<[CreateTopics.TopicOutcome], CommandRefusal>, of group: String,
        _ context: RequestContext
    ) {
        guard let failure = Self.failure(in: result) else {
            busyGroups.remove(group)
            return
        }
        Self.report(failure, of: group, context)
        context.core.lane.schedule(afterMilliseconds: Self.retryMilliseconds) { [self] in
            busyGroups.remove(group)
        }
    }

    private static func failure(in result: Result<[CreateTopics.TopicOutcome], CommandRefusal>) -> String? {
        switch result {
        case .failure(let refusal): refusal.message
        case .success(let outcomes):
            outcomes.lazy.compactMap { outcome in
                CreateTopics.refusal(in: .success([outcome])).map { "\(outcome.name): \($0.message)" }
            }.first
        }
    }

    @discardableResult
    private static func report(_ failure: String, of group: String, _ context: RequestContext) -> String {
        let reason = "They cannot be created: " + String(decoding: failure.utf8.prefix(1_000), as: UTF8.self)
        context.logRefusal("topic not created", .warn) {
            [LogField("group", group), LogField("reason", failure)]
        }
        context.groups.ask(group, .streamsTopicFailure(group: group, reason: reason)) { _ in }
        return reason
    }
}
