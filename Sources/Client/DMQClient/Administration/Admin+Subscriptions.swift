internal import KafkaProtocol

extension Admin {
    /// Those of the topics that the members of a classic, consumer or streams group subscribe to. The group
    /// may wait for its assignment, and may have other topics that the user must not see.
    /// - Returns: nil from Kafka.
    package func subscribedTopics(of group: String, among topics: [String]) async throws(ClientError)
        -> [String]?
    {
        let question = SubscriptionQuestionField.make(text: topics.joined(separator: "\n"))
        return try await askCoordinator(
            of: group, DescribeGroupsRequest(groups: [group]),
            // Earlier versions have no tagged fields.
            adapt: { request, version in request.unknownTaggedFields = version >= 5 ? [question] : [] },
            code: { Self.failure(ofDescription: $0.groups.first?.errorCode) },
            { response, _ in
                let text = SubscribedTopicsField.text(in: response.groups.first?.unknownTaggedFields ?? [])
                return text?.split(separator: "\n").map(String.init)
            })
    }
}
