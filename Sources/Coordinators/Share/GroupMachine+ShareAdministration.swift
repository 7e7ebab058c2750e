internal import Base
public import KafkaProtocol
public import RecordFormat

/// What an administrator does with the topics in which a share group has state. All but `list` need an empty
/// group.
public enum ShareTopicsAction: Sendable {
    case list
    case listForDeletion
    /// Creates the group if it is missing, and begins a group epoch, which becomes the new state epoch.
    case add([TopicID])
    case remove([TopicID])
}

/// The response to a `ShareTopicsAction`.
public struct ShareTopics: Sendable {
    public var code = ErrorCode.none
    public var groupEpoch: Int32 = 0
    /// As they were before the action, sorted by name.
    public var topics: [GroupTopic] = []
}

/// Replaying, describing, listing and deleting share groups.
extension GroupMachine {
    func apply(_ record: ShareGroupRecord, toShareGroup id: String) {
        if shareGroups[id] == nil && record.hasValue { shareGroups[id] = ShareGroup() }
        shareGroups[id]?.apply(record)
        if case .group(nil) = record { shareGroups[id] = nil }
    }

    /// - Parameter mayCreate: returns an empty group for an unused ID. It exists once it has a record.
    func shareGroup(_ id: String, mayCreate: Bool = false) throws(GroupRefusal) -> ShareGroup {
        if let group = shareGroups[id] { return group }
        guard groups[id] == nil, consumerGroups[id] == nil else {
            throw GroupRefusal(.groupIDNotFound, "Group \(id) is not a share group.")
        }
        guard mayCreate else { throw GroupRefusal(.groupIDNotFound, "Group \(id) not found.") }
        return ShareGroup()
    }

    /// The topics in which each share group may have state.
    public var shareGroupTopics: [(group: String, topics: [GroupTopic])] {
        shareGroups.map { ($0.key, existing($0.value.topics)) }
    }

    private func existing(_ topics: Set<TopicID>) -> [GroupTopic] {
        topics.compactMap { environment.topic(id: $0) }.sorted { $0.name < $1.name }
    }

    func topicsRecord(_ topics: Set<TopicID>) -> ShareGroupRecord {
        var value = ShareGroupStatePartitionMetadataValue()
        value.initializedTopics = existing(topics).map {
            .init(topicID: $0.id, topicName: $0.name, partitions: Array(0..<$0.partitionCount))
        }
        return .topics(value)
    }

    func perform(_ action: ShareTopicsAction, onShareGroup id: String, _ effects: inout Effects)
        -> ShareTopics
    {
        let mayCreate = if case .add = action { true } else { false }
        if id.isEmpty { return ShareTopics(code: .invalidGroupID) }
        guard let group = try? shareGroup(id, mayCreate: mayCreate) else {
            return ShareTopics(code: .groupIDNotFound)
        }
        var response = ShareTopics(groupEpoch: group.metadata.epoch, topics: existing(group.topics))
        switch action {
        case .list: break
        case _ where !group.members.isEmpty: return ShareTopics(code: .nonEmptyGroup)
        case .listForDeletion: break
        case .add(let topics):
            response.groupEpoch = group.bumped.epoch
            effects.records.append(.share(id, .group(group.bumped)))
            effects.records.append(.share(id, topicsRecord(group.topics.union(topics))))
        case .remove(let topics):
            effects.records.append(.share(id, topicsRecord(group.topics.subtracting(topics))))
        }
        return response
    }

    func describeShareGroup(_ id: String) -> ShareGroupDescribeResponse.DescribedGroup {
        let group: ShareGroup
        do { group = try shareGroup(id) } catch {
            return .init(errorCode: error.code, errorMessage: error.message, groupID: id)
        }
        return .init(
            groupID: id, groupState: group.state, groupEpoch: group.metadata.epoch,
            assignmentEpoch: group.metadata.epoch, assignorName: ShareAssignment.name,
            members: group.members.sorted { $0.key < $1.key }.map { described($0.value, id: $0.key) })
    }

    private func described(_ member: ShareGroup.Member, id: String) -> ShareGroupDescribeResponse.Member {
        let topics = member.assigned.sorted.compactMap { topic, partitions in
            environment.topic(id: topic).map {
                ShareGroupDescribeResponse.TopicPartitions(
                    topicID: topic, topicName: $0.name, partitions: partitions)
            }
        }
        return .init(
            memberID: id, rackID: member.metadata.rackID, memberEpoch: member.epoch,
            clientID: member.metadata.clientID, clientHost: member.metadata.clientHost,
            subscribedTopicNames: member.metadata.subscribedTopicNames,
            assignment: .init(topicPartitions: topics))
    }

    func listShareGroups(states: NameSet, types: NameSet) -> [ListGroupsResponse.ListedGroup] {
        if !types.isEmpty && !types.contains(ShareGroup.type) { return [] }
        return shareGroups.compactMap { id, group -> ListGroupsResponse.ListedGroup? in
            if !states.isEmpty && !states.contains(group.state.lowercased()) { return nil }
            return .init(
                groupID: id, protocolType: ShareGroup.type, groupState: group.state,
                groupType: ShareGroup.type)
        }
    }

    /// The broker has deleted the state of the group's partitions before.
    func delete(_ group: ShareGroup, id: String, _ effects: inout Effects)
        -> DeleteGroupsResponse.DeletableGroupResult
    {
        guard group.members.isEmpty else { return .init(groupID: id, errorCode: .nonEmptyGroup) }
        effects.records += [.share(id, .noTargetEpoch), .share(id, .topics(nil)), .share(id, .group(nil))]
        return .init(groupID: id)
    }
}
