internal import Base
internal import KafkaProtocol

/// Describing and listing consumer groups (KIP-848).
extension GroupMachine {
    /// The group type and protocol type of consumer groups (KIP-848), as in ListGroups.
    static let consumerType = "consumer"

    /// The member type in ConsumerGroupDescribe responses: which protocol a member uses.
    private enum MemberType: Int8 { case classic = 0, consumer }

    func describeConsumerGroup(_ id: String) -> ConsumerGroupDescribeResponse.DescribedGroup {
        typealias Described = ConsumerGroupDescribeResponse.DescribedGroup
        guard let group = consumerGroups[id] else {
            let refusal = notFound(id, type: Self.consumerType)
            return Described(errorCode: refusal.code, errorMessage: refusal.message, groupID: id)
        }
        let assignor = group.preferredAssignor ?? settings.consumerAssignors.first?.rawValue
        return Described(
            groupID: id, groupState: group.state.rawValue, groupEpoch: group.epoch,
            assignmentEpoch: group.targetEpoch, assignorName: assignor ?? "",
            members: group.members.sortedByID.map { member in
                ConsumerGroupDescribeResponse.Member(
                    memberID: member.id, instanceID: member.instanceID, rackID: member.rackID,
                    memberEpoch: member.epoch, clientID: member.clientID, clientHost: member.clientHost,
                    subscribedTopicNames: member.topicNames, subscribedTopicRegex: member.pattern ?? "",
                    assignment: described(member.held),
                    targetAssignment: described(group.targets[member.id] ?? PartitionSet()),
                    memberType: (member.isClassic ? MemberType.classic : .consumer).rawValue)
            })
    }

    private func described(_ partitions: PartitionSet) -> ConsumerGroupDescribeResponse.Assignment {
        ConsumerGroupDescribeResponse.Assignment(
            topicPartitions: partitions.sorted.compactMap { topic, numbers in
                // Omit deleted topics, whose names are no longer known.
                environment.topic(id: topic).map {
                    ConsumerGroupDescribeResponse.TopicPartitions(
                        topicID: topic, topicName: $0.name, partitions: numbers)
                }
            })
    }

    func listConsumerGroups(
        states: NameSet, types: NameSet
    ) -> [ListGroupsResponse.ListedGroup] {
        if !types.isEmpty && !types.contains(Self.consumerType) { return [] }
        return consumerGroups.values.compactMap { group in
            let state = group.state.rawValue
            if !states.isEmpty && !states.contains(state.lowercased()) { return nil }
            return ListGroupsResponse.ListedGroup(
                groupID: group.id, protocolType: Self.consumerType, groupState: state,
                groupType: Self.consumerType)
        }
    }
}
