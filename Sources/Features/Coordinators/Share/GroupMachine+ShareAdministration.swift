internal import Base
public import KafkaProtocol
public import Queues
public import RecordFormat

/// What is done with the topics in which a share group has state. All but the first two need an empty group,
/// unless they say otherwise.
public enum ShareTopicsAction: Sendable {
    case list
    /// These added partitions have their state now, and may be assigned.
    case extend([PartitionID])
    case listForDeletion
    /// Creates the group if it is missing, and begins a group epoch, which becomes the new state epoch.
    case add([TopicID], as: Purpose = .reset)
    case remove([TopicID])

    /// Why offsets are about to be set.
    public enum Purpose: Equatable, Sendable {
        case reset
        /// The group may have members.
        case purge
        /// Partitions that get no offset begin at 0, because a failover may come before theirs is copied.
        case mirror(replacesAll: Bool)
    }
}

/// The response to a `ShareTopicsAction`.
public struct ShareTopics: Sendable {
    public var code = ErrorCode.none
    public var groupEpoch: Int32 = 0
    /// As they were before the action, sorted by name.
    public var topics: [GroupTopic] = []
    /// The partitions that have yet to get their state, at offset 0.
    public var added: [PartitionID] = []
    /// Neither a member nor an administrator has come since a mirror set the offsets.
    public var isMirrored = false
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
        guard mayCreate, !hasGroup(id) else { throw notFound(id, type: ShareGroup.type) }
        return ShareGroup()
    }

    /// A group remembers the names of so many deleted topics, in case they are created again.
    private static let deletedTopicLimit = 100

    public var shareGroupIDs: [String] { Array(shareGroups.keys) }

    /// The partitions that the group's topics have gained. They begin at offset 0 whatever the group's reset
    /// policy is, or the records written before their first fetch would be lost.
    func addedPartitions(ofShareGroup id: String) -> [PartitionID] {
        (shareGroups[id]?.topics(in: environment) ?? [:]).flatMap { topic, known -> [PartitionID] in
            let count = environment.topic(id: topic)?.partitionCount ?? 0
            return (known..<max(known, count)).map { PartitionID(topic, $0) }
        }
    }

    private func existing(_ topics: [TopicID: Int32]) -> [GroupTopic] {
        topics.keys.compactMap { environment.topic(id: $0) }.sorted { $0.name < $1.name }
    }

    func topicsRecord(_ topics: [TopicID: Int32], of group: ShareGroup) -> ShareGroupRecord {
        var value = ShareGroupStatePartitionMetadataValue()
        value.initializedTopics = existing(topics).map {
            .init(topicID: $0.id, topicName: $0.name, partitions: Array(0..<topics[$0.id, default: 0]))
        }
        let deleted = group.storedTopics.filter { environment.topic(named: $0.name) == nil }
        value.initializedTopics += deleted.prefix(Self.deletedTopicLimit).map {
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
        let known = group.topics(in: environment)
        var counts = known
        var response = ShareTopics(groupEpoch: group.metadata.epoch, topics: existing(known))
        response.isMirrored = group.metadata.metadataHash == ShareGroup.mirroredHash
        switch action {
        case .list: response.added = addedPartitions(ofShareGroup: id)
        case .extend(let partitions):
            for added in partitions where counts[added.topic] == added.index {
                counts[added.topic] = added.index + 1
            }
        case .add(let topics, let purpose):
            guard group.members.isEmpty || purpose == .purge else { return ShareTopics(code: .nonEmptyGroup) }
            var metadata = group.bumped
            metadata.metadataHash = purpose == .mirror(replacesAll: true) ? ShareGroup.mirroredHash : 0
            response.groupEpoch = metadata.epoch
            effects.records.append(.share(id, .group(metadata)))
            counts = group.topics(in: environment, adding: topics.compactMap { environment.topic(id: $0) })
            if case .mirror = purpose { for topic in topics { counts[topic] = known[topic] ?? 0 } }
        case _ where !group.members.isEmpty: return ShareTopics(code: .nonEmptyGroup)
        case .listForDeletion: break
        case .remove(let topics): counts = known.filter { !topics.contains($0.key) }
        }
        if counts != known { effects.records.append(.share(id, topicsRecord(counts, of: group))) }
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
