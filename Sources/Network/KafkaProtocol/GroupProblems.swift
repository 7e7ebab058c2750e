/// What is wrong with the share groups and streams groups of a cluster, for the report on its health.
public struct GroupProblems: Sendable {
    public private(set) var queues: [(group: String, problem: String)] = []
    /// The streams groups that are not ready. The reason is nil if the caller has not learned it.
    public private(set) var unready: [(group: String, reason: String?)] = []

    public init() {}

    /// Asks a broker about the groups that it coordinates.
    public static var request: ListGroupsRequest {
        var request = ListGroupsRequest(typesFilter: ["share", streamsGroupType])
        request.unknownTaggedFields = [QueueProblemQuestionField.make()]
        return request
    }

    /// Adds a broker's response to `request`.
    /// - Parameter described: the answers to the `readinessQuestion` of that response.
    public mutating func add(
        _ list: ListGroupsResponse, _ described: [StreamsGroupDescribeResponse.DescribedGroup]
    ) {
        queues += list.groups.compactMap { group in
            QueueProblemField.text(in: group.unknownTaggedFields).map { (group.groupID, $0) }
        }
        for id in list.unreadyStreamsGroups {
            unready.append((id, described.first { $0.groupID == id }?.problem))
        }
    }
}
