internal import Base
package import ClusterMetadata
package import KafkaProtocol
package import RaftController
internal import RecordFormat
internal import Security
internal import Settings
internal import SystemIO

/// Brokers write dead letters on behalf of the user that has set them up, so that user needs the rights.
/// Write is checked with the setting. Read is checked for each topic whose records are copied, because a
/// group can subscribe to any topic later.
package enum DeadLetterAccess {
    private static func isAffected(_ resource: ConfigurationResource, keys: some Sequence<String>) -> Bool {
        resource.type == .group
            && keys.contains {
                $0 == GroupSetting.deadLetterTopic.name || $0 == GroupSetting.deadLetterCopy.name
            }
    }

    /// Refuses a change of dead letters unless the caller may write to their topic.
    /// - Parameter keepsOthers: whether settings that are not among the changes stay.
    package static func check(
        _ changes: [String: String?], of resource: ConfigurationResource, keepsOthers: Bool,
        _ context: RequestContext
    ) throws(CommandRefusal) {
        guard isAffected(resource, keys: changes.keys) else { return }
        let core = context.core
        var settings = keepsOthers ? core.metadata.configurations[resource] : [:]
        for (name, value) in changes { settings[name] = value }
        let topic = GroupSetting.deadLetterTopic.text(in: settings, core.settings)
        if topic.isEmpty { return }
        var needed: [AccessOperation] = [.write]
        if core.metadata.topics[topic] == nil, core.settings[BrokerSettings.deadLetterAutoCreate],
            !context.allowsOnCluster(.create, isNoted: false)
        {
            needed.append(.create)
        }
        for operation in needed where !context.allows(operation, .topic, topic) {
            throw CommandRefusal(
                .topicAuthorizationFailed, context.denial(of: operation, on: "topic \(topic)"))
        }
    }

    /// Tells a mirror the author, so that a promotion gives the dead letters no further rights.
    package static func fields(
        of resource: DescribeConfigsRequest.DescribeConfigsResource, in request: DescribeConfigsRequest,
        _ context: RequestContext
    ) -> [UnknownTaggedField] {
        guard resource.resourceType == ConfigurationResourceType.group.rawValue,
            AskingClusterField.text(in: request.unknownTaggedFields) != nil,
            let author = DeadLetterAuthor(group: resource.resourceName, in: context.core.metadata)
        else { return [] }
        return [DeadLetterAuthorField.make(text: author.text)]
    }

    /// Why a group's dead letters must not have the records of a topic; nil if they may.
    package static func copyProblem(group: String, topic: String, _ broker: BrokerLane) -> String? {
        let metadata = broker.core.metadata
        guard let policy = broker.accessPolicy, let author = DeadLetterAuthor(group: group, in: metadata)
        else { return nil }
        if let principal = Principal(author.principal), let host = HostAddress(author.host),
            metadata.accessControl.list.allows(
                .read, on: .topic, topic, to: principal,
                former: author.formerPrincipal.flatMap { Principal($0) }, from: host, policy)
        {
            return nil
        }
        return
            "\(author.principal) has set up the dead letters, and may not read topic \(topic); "
            + "allow that, or set \(GroupSetting.deadLetterTopic.name) again as another user"
    }

    /// A change of settings that also stores the caller as the author of the dead letters that it changes.
    package struct Signed<Change: ControllerCommand>: ControllerCommand
    where Change.Outcome == [ConfigurationOutcome] {
        private let change: Change
        private let groups: Set<ConfigurationResource>
        private var author: DeadLetterAuthor?

        package init(
            _ change: Change, about resources: [(resource: ConfigurationResource, keys: [String])],
            _ context: RequestContext
        ) {
            self.change = change
            groups = Set(resources.filter { isAffected($0.resource, keys: $0.keys) }.map(\.resource))
            let caller = context.caller
            if context.broker.accessPolicy?.isSuperUser(caller.principal, former: caller.formerPrincipal)
                == false
            {
                author = DeadLetterAuthor(
                    principal: "\(caller.principal)", formerPrincipal: caller.formerPrincipal?.description,
                    host: "\(caller.host)")
            }
        }

        package func decide(_ image: MetadataImage, _ context: inout DecisionContext) throws(CommandRefusal)
            -> Decision<[ConfigurationOutcome]>
        {
            var decision = try change.decide(image, &context)
            var records: [MetadataRecord] = []
            for outcome in decision.outcome where outcome.refusal == nil && groups.contains(outcome.resource)
            {
                let group = outcome.resource.name
                if DeadLetterAuthor(group: group, in: image) != author {
                    records += DeadLetterAuthor.records(author, group: group)
                }
            }
            decision.records = records + decision.records
            return decision
        }
    }
}
