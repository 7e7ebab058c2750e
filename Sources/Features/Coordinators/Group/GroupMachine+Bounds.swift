internal import KafkaProtocol

/// Limits on the groups that clients can create, which bound the coordinator's memory.
extension GroupMachine {
    /// The error for a request that has an invalid group ID, or would exceed the maximum number of
    /// groups, or use the ID of a share or streams group for another type of group; otherwise nil.
    func problem(of request: GroupRequest) -> ErrorCode? {
        let id: String
        switch request {
        case .join(let request, _): id = request.groupID
        case .commit(let request, _): id = request.groupID
        case .transactionalCommit(let request): id = request.groupID
        case .consumerHeartbeat(let request, _): id = request.groupID
        case .shareHeartbeat(let request, _): id = request.groupID
        case .streamsHeartbeat(let request, _): id = request.groupID
        case .shareTopics(let group, .add): id = group
        case .describeConsumer(let group), .describeShare(let group), .describeStreams(let group):
            // Offsets can be committed under an empty ID. Clients then go on to describe that classic group.
            return group.isEmpty && !hasGroup(group) ? .invalidGroupID : nil
        default: return nil
        }
        if shareGroups[id] != nil {
            switch request {
            case .shareHeartbeat, .shareTopics: return nil
            case .join: return .inconsistentGroupProtocol
            default: return .groupIDNotFound
            }
        }
        if let group = streamsGroups[id] {
            switch request {
            case .streamsHeartbeat, .commit, .transactionalCommit: return nil
            case .join: return group.isEmpty ? nil : .inconsistentGroupProtocol
            default: return .groupIDNotFound
            }
        }
        if groups[id] != nil || consumerGroups[id] != nil { return nil }
        if id.utf8.count > settings.maximumIDByteCount { return .invalidGroupID }
        return groupCount < settings.maximumGroupCount ? nil : .policyViolation
    }
}
