internal import Base
internal import KafkaProtocol

/// Handling of DescribeGroups, ListGroups and DeleteGroups.
extension GroupMachine {
    func describe(_ id: String, _ caller: GroupCaller) -> DescribeGroupsResponse.DescribedGroup {
        guard let group = groups[id] else {
            var answer = DescribeGroupsResponse.DescribedGroup(
                groupID: id, groupState: ClassicGroupState.dead.rawValue)
            if caller.version >= 6 {
                answer.errorCode = .groupIDNotFound
                answer.errorMessage = notFound(id, type: Self.classicType).message
            }
            return answer
        }
        let isStable = group.state == .stable
        return DescribeGroupsResponse.DescribedGroup(
            groupID: id, groupState: group.state.rawValue, protocolType: group.protocolType ?? "",
            protocolData: isStable ? group.protocolName ?? "" : "",
            members: group.members.all.map { member in
                DescribeGroupsResponse.DescribedGroupMember(
                    memberID: member.id, groupInstanceID: member.instanceID, clientID: member.clientID,
                    clientHost: member.clientHost,
                    // During a rebalance, metadata and assignments are not valid, so they are left empty.
                    memberMetadata: isStable ? member.metadata(group.protocolName) : [],
                    memberAssignment: isStable ? member.assignment : [])
            })
    }

    /// The group type of classic groups in ListGroups (KIP-848).
    private static let classicType = "classic"

    func list(states: [String], types: [String]) -> ListGroupsResponse {
        workCount += groupCount
        let wantedStates = NameSet(states.map { $0.lowercased() })
        let wantedTypes = NameSet(types.map { $0.lowercased() })
        var listed = listConsumerGroups(states: wantedStates, types: wantedTypes)
        listed += listShareGroups(states: wantedStates, types: wantedTypes)
        listed += streamsGroups.list(states: wantedStates, types: wantedTypes)
        if wantedTypes.isEmpty || wantedTypes.contains(Self.classicType) {
            let wanted = groups.values.filter {
                wantedStates.isEmpty || wantedStates.contains($0.state.rawValue.lowercased())
            }
            listed += wanted.map {
                ListGroupsResponse.ListedGroup(
                    groupID: $0.id, protocolType: $0.protocolType ?? "", groupState: $0.state.rawValue,
                    groupType: Self.classicType)
            }
        }
        return ListGroupsResponse(groups: listed.sorted { $0.groupID < $1.groupID })
    }

    func delete(_ id: String, _ effects: inout Effects) -> DeleteGroupsResponse.DeletableGroupResult {
        if let group = heartbeatGroup(id) { return delete(group, &effects) }
        if let group = shareGroups[id] { return delete(group, id: id, &effects) }
        guard let group = groups[id] else {
            return DeleteGroupsResponse.DeletableGroupResult(groupID: id, errorCode: .groupIDNotFound)
        }
        guard group.state == .empty else {
            return DeleteGroupsResponse.DeletableGroupResult(groupID: id, errorCode: .nonEmptyGroup)
        }
        effects.isAtomic = false
        effects.records += offsets.allKeys(of: id).map { .offset($0, nil) }
        effects.records.append(.classicGroup(id, nil))
        return DeleteGroupsResponse.DeletableGroupResult(groupID: id)
    }

    private func delete(
        _ group: any HeartbeatGroup, _ effects: inout Effects
    ) -> DeleteGroupsResponse.DeletableGroupResult {
        guard group.isEmpty else {
            return DeleteGroupsResponse.DeletableGroupResult(groupID: group.id, errorCode: .nonEmptyGroup)
        }
        effects.isAtomic = false
        effects.records += offsets.allKeys(of: group.id).map { .offset($0, nil) }
        effects.records += group.deletion
        return DeleteGroupsResponse.DeletableGroupResult(groupID: group.id)
    }
}
