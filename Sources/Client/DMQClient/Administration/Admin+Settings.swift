internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Transport

extension Admin {
    /// The topics, brokers, groups and other resources that have settings.
    public func listConfigResources() async throws(ClientError) -> [ConfigResource] {
        // Version 0 lists only subscriptions to client metrics.
        try await ask(
            ListConfigResourcesRequest(), to: .any, versions: 1...1,
            refusal: { Self.failure(.listConfigResources, $1, "the cluster", $0.errorCode, nil) },
            { response, _ in
                response.configResources.compactMap {
                    ConfigResource(kind: $0.resourceType, name: $0.resourceName)
                }
            })
    }

    /// The settings of a resource, by name.
    /// - Parameters:
    ///   - names: nil for all.
    ///   - documentation: whether to include descriptions. Brokers before Kafka 2.6 have none.
    public func describeSettings(
        of resource: ConfigResource, names: [String]? = nil, documentation: Bool = false
    ) async throws(ClientError) -> [ConfigEntry] {
        do throws(ClientError) {
            return try await describe(resource, names, documentation)
        } catch {
            guard documentation, case .link(.unsupportedAPI) = error else { throw error }
            return try await describe(resource, names, false)
        }
    }

    /// All settings of a resource, each with the values that it overrides.
    @_spi(Commands) public func describeSettingsWithSynonyms(
        of resource: ConfigResource
    ) async throws(ClientError) -> [ConfigEntry] {
        try await describe(resource, nil, false, synonyms: true)
    }

    private func describe(
        _ resource: ConfigResource, _ names: [String]?, _ documentation: Bool, synonyms: Bool = false
    ) async throws(ClientError) -> [ConfigEntry] {
        let request = DescribeConfigsRequest(
            resources: [
                DescribeConfigsRequest.DescribeConfigsResource(
                    resourceType: resource.kind, resourceName: resource.name, configurationKeys: names)
            ], includeSynonyms: synonyms, includeDocumentation: documentation)
        let oldest: Int16 = documentation ? 3 : 1
        let versions = oldest...DescribeConfigsRequest.versions.upperBound
        return try await ask(
            request, to: Self.place(of: resource), versions: versions,
            refusal: { response, broker in
                guard let found = response.results.first else {
                    return .malformed(node: broker, api: .describeConfigs, reason: "the response is empty")
                }
                return Self.failure(
                    .describeConfigs, broker, "the settings of \(resource)", found.errorCode,
                    found.errorMessage)
            },
            { response, _ in
                (response.results.first?.configs ?? []).map { ConfigEntry($0) }.sorted { $0.name < $1.name }
            })
    }

    /// The value of a setting at several brokers. Brokers without a value, or without a response, are
    /// missing.
    public func values(of name: String, atBrokers ids: [Int32]) async -> [Int32: String] {
        let answers = await askEach(ids) { (admin, broker) throws(ClientError) in
            try await admin.describeSettings(of: .broker(broker), names: [name]).first?.value
        }
        var values: [Int32: String] = [:]
        for case (let broker, .success(let value?)) in answers { values[broker] = value }
        return values
    }

    /// Changes single settings of a topic or a broker.
    /// - Parameter onlyValidates: checks the request without changing anything.
    public func alterSettings(
        of resource: ConfigResource, _ changes: [(name: String, change: ConfigChange)],
        onlyValidates: Bool = false
    ) async throws(ClientError) {
        do throws(ClientError) {
            try await alter(resource, changes, onlyValidates)
        } catch {
            guard case .link(.unsupportedAPI) = error else { throw error }
            try await replaceSettings(of: resource, changes, onlyValidates, orElse: error)
        }
    }

    private func alter(
        _ resource: ConfigResource, _ changes: [(name: String, change: ConfigChange)], _ onlyValidates: Bool
    ) async throws(ClientError) {
        let request = IncrementalAlterConfigsRequest(
            resources: [
                IncrementalAlterConfigsRequest.AlterConfigsResource(
                    resourceType: resource.kind, resourceName: resource.name,
                    configs: changes.map { name, change in
                        IncrementalAlterConfigsRequest.AlterableConfig(
                            name: name, configOperation: change.number, value: change.value)
                    })
            ], validateOnly: onlyValidates)
        let _: Bool = try await ask(
            request, to: Self.place(of: resource),
            refusal: { response, broker in
                guard let found = response.responses.first else {
                    return .malformed(
                        node: broker, api: .incrementalAlterConfigs, reason: "the response is empty")
                }
                return Self.failure(
                    .incrementalAlterConfigs, broker, "settings of \(resource)", found.errorCode,
                    found.errorMessage)
            },
            { _, _ in true })
    }

    /// Changes settings with AlterConfigs, which replaces all settings of a resource. Kafka before 2.3 has no
    /// other API for this.
    /// - Parameter error: thrown if a setting is secret, because its value would be lost.
    private func replaceSettings(
        of resource: ConfigResource, _ changes: [(name: String, change: ConfigChange)], _ onlyValidates: Bool,
        orElse error: ClientError
    ) async throws(ClientError) {
        let current = try await describeSettings(of: resource).filter { $0.source.hasPrefix("DYNAMIC_") }
        if current.contains(where: \.isSensitive) { throw error }
        var values: [String: String] = [:]
        for entry in current { values[entry.name] = entry.value }
        for (name, change) in changes { values[name] = change.applied(to: values[name]) }
        let request = AlterConfigsRequest(
            resources: [
                AlterConfigsRequest.AlterConfigsResource(
                    resourceType: resource.kind, resourceName: resource.name,
                    configs: values.sorted { $0.key < $1.key }.map {
                        AlterConfigsRequest.AlterableConfig(name: $0.key, value: $0.value)
                    })
            ], validateOnly: onlyValidates)
        let _: Bool = try await ask(
            request, to: Self.place(of: resource),
            refusal: { response, broker in
                let found = response.responses.first
                return Self.failure(
                    .alterConfigs, broker, "settings of \(resource)", found?.errorCode ?? .unknownServerError,
                    found?.errorMessage)
            }, { _, _ in true })
    }

    /// Only the broker itself knows its settings; those of topics are known to all brokers.
    private static func place(of resource: ConfigResource) -> BrokerChoice {
        switch resource {
        case .broker(let id?), .brokerLogger(let id): .node(id)
        default: .any
        }
    }

    // MARK: Brokers

    /// The ID of the cluster. Unlike other calls, this one also works at the listener of a Kafka controller.
    public func clusterID() async throws(ClientError) -> String {
        do throws(ClientError) {
            return try await describeCluster().clusterID
        } catch {
            guard error.code == .mismatchedEndpointType else { throw error }
            return try await describeControllers().clusterID
        }
    }

    /// The cluster, with its controllers in the place of brokers. Only a controller's listener answers.
    @_spi(Commands) public func describeControllers() async throws(ClientError) -> ClusterDescription {
        try await ask(
            DescribeClusterRequest(endpointType: 2), to: .any,
            refusal: { Self.failure(.describeCluster, $1, "the cluster", $0.errorCode, $0.errorMessage) },
            { response, _ in ClusterDescription(response) })
    }

    /// The cluster and its brokers.
    /// - Parameter includesFenced: includes offline brokers, which clusters before Kafka 4.0 do not list.
    public func describeCluster(
        includesFenced: Bool = false
    ) async throws(ClientError) -> ClusterDescription {
        do throws(ClientError) {
            return try await ask(
                DescribeClusterRequest(endpointType: 1, includeFencedBrokers: includesFenced), to: .any,
                versions: (includesFenced ? 2 : 0)...DescribeClusterRequest.versions.upperBound,
                refusal: { response, broker in
                    if response.errorCode == .none { return nil }
                    return .refused(
                        broker: broker, api: .describeCluster, subject: "the cluster",
                        code: response.errorCode, message: response.errorMessage)
                },
                { response, _ in ClusterDescription(response) })
        } catch {
            guard case .link(.unsupportedAPI) = error else { throw error }
            // DescribeCluster came with Kafka 2.8, and fenced brokers with 4.0.
            if includesFenced { return try await describeCluster() }
            return try await ask(MetadataRequest(topics: []), to: .any, versions: 2...13) { response, _ in
                ClusterDescription(response)
            }
        }
    }
}

extension ConfigChange {
    /// The value after the change; nil for the default.
    func applied(to value: String?) -> String? {
        func elements(_ text: String?) -> [String] { (text ?? "").split(separator: ",").map(String.init) }
        switch self {
        case .set(let value): return value
        case .delete: return nil
        case .append(let added):
            let old = elements(value)
            return (old + elements(added).filter { !old.contains($0) }).joined(separator: ",")
        case .subtract(let removed):
            let removed = elements(removed)
            return elements(value).filter { !removed.contains($0) }.joined(separator: ",")
        }
    }

    var number: Int8 {
        switch self {
        case .set: 0
        case .delete: 1
        case .append: 2
        case .subtract: 3
        }
    }

    var value: String? {
        switch self {
        case .set(let value), .append(let value), .subtract(let value): value
        case .delete: nil
        }
    }
}

extension ConfigEntry {
    private static let sources = [
        "UNKNOWN", "DYNAMIC_TOPIC_CONFIG", "DYNAMIC_BROKER_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG",
        "STATIC_BROKER_CONFIG", "DEFAULT_CONFIG", "DYNAMIC_BROKER_LOGGER_CONFIG", "CLIENT_METRICS_CONFIG",
        "GROUP_CONFIG",
    ]
    private static let types = [
        "UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD",
    ]

    init(_ entry: DescribeConfigsResponse.DescribeConfigsResourceResult) {
        name = entry.name
        value = entry.value
        isReadOnly = entry.readOnly
        isDefault = entry.configSource == 5 || entry.isDefault
        isSensitive = entry.isSensitive
        source = Self.name(entry.configSource, Self.sources)
        type = Self.name(entry.configType, Self.types)
        documentation = entry.documentation
        synonyms = entry.synonyms.map {
            Synonym(name: $0.name, value: $0.value, source: Self.name($0.source, Self.sources))
        }
    }

    private static func name(_ number: Int8, _ names: [String]) -> String {
        names.indices.contains(Int(number)) ? names[Int(number)] : "UNKNOWN"
    }
}

extension ClusterDescription {
    init(_ response: DescribeClusterResponse) {
        clusterID = response.clusterID
        controllerID = response.controllerID < 0 ? nil : response.controllerID
        brokers = response.brokers.map {
            Broker(
                id: $0.brokerID, endpoint: NodeAddress(host: $0.host, port: UInt16(clamping: $0.port)),
                rack: $0.rack, isFenced: $0.isFenced)
        }.sorted { $0.id < $1.id }
    }

    init(_ response: MetadataResponse) {
        clusterID = response.clusterID ?? ""
        controllerID = response.controllerID < 0 ? nil : response.controllerID
        brokers = response.brokers.map {
            Broker(
                id: $0.nodeID, endpoint: NodeAddress(host: $0.host, port: UInt16(clamping: $0.port)),
                rack: $0.rack, isFenced: false)
        }.sorted { $0.id < $1.id }
    }
}
