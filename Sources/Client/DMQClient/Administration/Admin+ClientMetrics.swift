internal import KafkaProtocol

/// Subscriptions to the metrics of clients (KIP-714), for `dmq config`. They are no case of `ConfigResource`,
/// because a new case would break programs that switch over it.
@_spi(Commands) extension Admin {
    private static let subscriptionType: Int8 = 16

    /// The names of all subscriptions.
    public func listMetricsSubscriptions() async throws(ClientError) -> [String] {
        // Version 0 lists no other resources.
        try await ask(
            ListConfigResourcesRequest(), to: .any, versions: 0...0,
            refusal: { Self.failure(.listConfigResources, $1, "client metrics", $0.errorCode, nil) },
            { response, _ in response.configResources.map(\.resourceName) })
    }

    /// The settings of a subscription; the defaults if it does not exist.
    public func describeMetricsSubscription(_ name: String) async throws(ClientError) -> [ConfigEntry] {
        try await ask(
            DescribeConfigsRequest(resources: [
                .init(resourceType: Self.subscriptionType, resourceName: name, configurationKeys: nil)
            ]), to: .any,
            refusal: { response, broker in
                let found = response.results.first
                return Self.failure(
                    .describeConfigs, broker, "subscription \(name)", found?.errorCode ?? .unknownServerError,
                    found?.errorMessage)
            }, { response, _ in (response.results.first?.configs ?? []).map { ConfigEntry($0) } })
    }

    /// Changes the settings of a subscription, which exists while it has any.
    public func alterMetricsSubscription(
        _ name: String, _ changes: [(name: String, change: ConfigChange)], onlyValidates: Bool
    ) async throws(ClientError) {
        let resource = IncrementalAlterConfigsRequest.AlterConfigsResource(
            resourceType: Self.subscriptionType, resourceName: name,
            configs: changes.map { .init(name: $0, configOperation: $1.number, value: $1.value) })
        let _: Bool = try await ask(
            IncrementalAlterConfigsRequest(resources: [resource], validateOnly: onlyValidates), to: .any,
            refusal: { response, broker in
                let found = response.responses.first
                return Self.failure(
                    .incrementalAlterConfigs, broker, "subscription \(name)",
                    found?.errorCode ?? .unknownServerError, found?.errorMessage)
            }, { _, _ in true })
    }
}
