internal import KafkaProtocol

/// Limits on the groups that clients can create, which bound the coordinator's memory.
extension GroupMachine {
    /// The error for a request that would create a group with too long an ID, or exceed the maximum number of
    /// groups; nil if the request is within the limits.
    func problem(of request: GroupRequest) -> ErrorCode? {
        let id: String
        switch request {
        case .join(let request, _): id = request.groupID
        case .commit(let request, _): id = request.groupID
        case .transactionalCommit(let request): id = request.groupID
        case .consumerHeartbeat(let request, _): id = request.groupID
        default: return nil
        }
        if groups[id] != nil || consumerGroups[id] != nil { return nil }
        if id.utf8.count > settings.maximumIDByteCount { return .invalidGroupID }
        return groupCount < settings.maximumGroupCount ? nil : .policyViolation
    }
}
