package import KafkaProtocol
internal import NodeLinks
internal import RecordFormat

extension Admin {
    /// The deleted topics that can be brought back, in the order of their deletions.
    package func listDeletedTopics() async throws(ClientError) -> [KeptTopic] {
        try await ask(KeptTopic.listRequest, versions: 10...MetadataRequest.versions.upperBound) {
            response, _ in
            response.topics.compactMap { KeptTopic($0) }
        }
    }

    /// Brings a deleted topic back.
    package func undeleteTopic(_ name: String) async throws(ClientError) {
        let request = KeptTopic.undeleteRequest(name, milliseconds: milliseconds)
        let versions = 5...CreateTopicsRequest.versions.upperBound
        try await askController(request, versions: versions, codes: { $0.topics.map(\.errorCode) }) {
            response, broker in
            let (code, message) = (response.topics.first?.errorCode, response.topics.first?.errorMessage)
            // A server that does not know the question takes it for a bad creation.
            if code == .invalidPartitions || code == .topicAlreadyExists {
                return outcome(
                    .createTopics, broker, "topic \(name)", .unsupportedVersion, "it keeps no deleted topics")
            }
            return outcome(.createTopics, broker, "topic \(name)", code ?? .unknownServerError, message)
        }.get()
    }

    /// Removes a deleted topic for good.
    package func purge(_ topic: KeptTopic) async throws(ClientError) {
        let request = KeptTopic.purgeRequest([topic.id], milliseconds: milliseconds)
        let versions = 6...DeleteTopicsRequest.versions.upperBound
        try await askController(request, versions: versions, codes: { $0.responses.map(\.errorCode) }) {
            response, broker in
            let found = response.responses.first
            return outcome(
                .deleteTopics, broker, "topic \(topic.name)", found?.errorCode ?? .unknownServerError,
                found?.errorMessage)
        }.get()
    }
}
