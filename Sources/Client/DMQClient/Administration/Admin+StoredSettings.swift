internal import KafkaProtocol

// For dmq's own commands.
extension Admin {
    /// `dmq.leader.rack` by topic. Topics without one, or whose settings the user may not read, are missing.
    package func leaderRacks(
        of topics: [String], among brokers: [ClusterDescription.Broker]
    ) async throws(ClientError) -> [String: String] {
        guard brokers.contains(where: { $0.rack != nil }) else { return [:] }
        let (setting, topicsPerRequest) = ("dmq.leader.rack", 500)
        var racks: [String: String] = [:]
        for start in stride(from: 0, to: topics.count, by: topicsPerRequest) {
            let request = DescribeConfigsRequest(
                topics: topics[start...].prefix(topicsPerRequest), keys: [setting])
            let response = try await ask(request, to: .any) { response, _ in response }
            for result in response.results {
                let rack = result.configs.first { $0.name == setting }?.value ?? ""
                if !rack.isEmpty { racks[result.resourceName] = rack }
            }
        }
        return racks
    }

    /// The settings of several topics with one request. Each topic has its own error.
    package func describeSettings(
        ofTopics topics: [String]
    ) async throws(ClientError) -> [(topic: String, entries: Result<[ConfigEntry], ClientError>)] {
        let versions = 1...DescribeConfigsRequest.versions.upperBound
        return try await ask(DescribeConfigsRequest(topics: topics), to: .any, versions: versions) {
            response, broker in
            response.results.map { found in
                let subject = "the settings of topic \(found.resourceName)"
                let result = outcome(.describeConfigs, broker, subject, found.errorCode, found.errorMessage)
                return (found.resourceName, result.map { found.configs.map { ConfigEntry($0) } })
            }
        }
    }

    /// Changes the settings of several topics with one request, which needs Kafka 2.3.
    /// - Returns: the topics whose changes were refused.
    package func alterSettings(
        ofTopics topics: [(topic: String, changes: [(name: String, change: ConfigChange)])],
        onlyValidates: Bool
    ) async throws(ClientError) -> [(topic: String, error: ClientError)] {
        let request = IncrementalAlterConfigsRequest(
            resources: topics.map { topic, changes in
                IncrementalAlterConfigsRequest.AlterConfigsResource(
                    resourceType: ConfigResource.topic(topic).kind, resourceName: topic,
                    configs: changes.map { name, change in
                        IncrementalAlterConfigsRequest.AlterableConfig(
                            name: name, configOperation: change.number, value: change.value)
                    })
            }, validateOnly: onlyValidates)
        return try await askController(request, codes: { $0.responses.map(\.errorCode) }) {
            response, broker in
            response.responses.compactMap { found in
                let subject = "settings of topic \(found.resourceName)"
                return Self.failure(
                    .incrementalAlterConfigs, broker, subject, found.errorCode, found.errorMessage
                ).map { (found.resourceName, $0) }
            }
        }
    }
}
