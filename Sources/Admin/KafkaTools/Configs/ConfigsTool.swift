import Base
@_spi(Commands) import DMQClient

/// `kafka-configs` for settings. `ClientConfigs` has its quotas and SCRAM credentials.
struct ConfigsTool {
    private let kind: ConfigEntity.Kind
    private let admin: Admin

    static let tool = KafkaTool(
        name: "kafka-configs", equivalent: "dmq config, dmq quota or dmq user",
        syntax: ToolSyntax(
            flags: ["describe", "alter", "all", "entity-default", "force"]
                + ConfigEntity.Kind.allCases.compactMap(\.defaultsOption),
            values: ToolConnection.options + ConfigEntity.Kind.allCases.map(\.option)
                + ["entity-type", "entity-name", "add-config", "add-config-file", "delete-config"]), body: run
    )

    private static func run(_ arguments: ToolArguments) async throws {
        try arguments.one(of: ["describe", "alter"])
        try arguments.forbid("describe", with: ["add-config", "delete-config"])
        let entities = try ConfigEntity.chosen(arguments)
        let (kind, name) = (entities[0].kind, entities[0].name)
        try await ToolConnection(arguments).run { client in
            let settings = ConfigsTool(kind: kind, admin: Admin(client))
            let clients = kind.quota == nil ? nil : ClientConfigs(entities: entities, admin: Admin(client))
            if arguments.has("describe") {
                if let clients { return try await clients.describe() }
                return try await settings.describe(name, showsAll: arguments.has("all"))
            }
            guard let name, entities.allSatisfy({ $0.name != nil }) else {
                throw ToolError.usage("--alter needs --entity-name or --entity-default for each entity type")
            }
            let edits = try ConfigEdits(arguments)
            if let clients { try await clients.alter(edits) } else { try await settings.alter(name, edits) }
            try ToolOutput.line(
                name.isEmpty
                    ? "Completed updating default config for \(kind.rawValue) in the cluster."
                    : "Completed updating config for \(kind.singular) \(name).")
        }
    }

    /// A resource, and the source of the values that are set on the resource itself; nil if all count.
    private func resource(_ name: String) throws -> (ConfigResource, ownSource: String?) {
        switch kind {
        case .topics: (.topic(name), "DYNAMIC_TOPIC_CONFIG")
        case .groups: (.group(name), "GROUP_CONFIG")
        case .clientMetrics: (.clientMetrics(name), "CLIENT_METRICS_CONFIG")
        case .brokerLoggers: (.brokerLogger(try name.integer(for: "a broker's name")), nil)
        case _ where name.isEmpty: (.broker(nil), "DYNAMIC_DEFAULT_BROKER_CONFIG")
        default: (.broker(try name.integer(for: "a broker's name") as Int32), "DYNAMIC_BROKER_CONFIG")
        }
    }

    private func allNames() async throws -> [String] {
        switch kind {
        case .topics: try await admin.sortedTopics().map(\.name)
        case .groups: try await groupNames()
        case .clientMetrics: try await admin.listMetricsSubscriptions()
        case .brokers: try await admin.describeCluster().brokers.map { "\($0.id)" } + [""]
        default: throw ToolError.usage("\(kind.rawValue) need --entity-name")
        }
    }

    /// The groups of all types, and those that have nothing but settings so far.
    private func groupNames() async throws -> [String] {
        let answers = try await admin.listGroups()
        if let failure = answers.failures.first { throw failure.error }
        var names = NameSet(answers.found.map(\.id))
        // This request needs Kafka 4.1, and a permission on the cluster.
        for case .group(let name) in (try? await admin.listConfigResources()) ?? [] { names.insert(name) }
        return names.sorted()
    }

    private func describe(_ name: String?, showsAll: Bool) async throws {
        let names = if let name { [name] } else { try await allNames() }
        for name in names {
            let (resource, source) = try resource(name)
            try ToolOutput.line(
                name.isEmpty
                    ? "Default configs for \(kind.rawValue) in the cluster are:"
                    : "\(showsAll ? "All" : "Dynamic") configs for \(kind.singular) \(name) are:")
            let entries = try await admin.describeSettingsWithSynonyms(of: resource)
            try ToolOutput.lines(
                entries.filter { showsAll || $0.source == source ?? $0.source }.map(Self.line))
        }
    }

    private static func line(_ entry: ConfigEntry) -> String {
        let synonyms = entry.synonyms.map { synonym in
            // Java's client has longer names for two sources than the protocol.
            let prefix = ["GROUP_CONFIG", "CLIENT_METRICS_CONFIG"].contains(synonym.source) ? "DYNAMIC_" : ""
            return "\(prefix)\(synonym.source):\(synonym.name)=\(synonym.value ?? "null")"
        }
        return "  \(entry.name)=\(entry.value ?? "null") sensitive=\(entry.isSensitive) "
            + "synonyms={\(synonyms.joined(separator: ", "))}"
    }

    private func alter(_ name: String, _ edits: ConfigEdits) async throws {
        let (resource, source) = try resource(name)
        if !edits.deleted.isEmpty {
            let own = try await admin.describeSettings(of: resource).filter {
                $0.source == source ?? $0.source
            }
            try edits.checkDeletions(against: own.map(\.name))
        }
        try await admin.alterSettings(
            of: resource, edits.added.map { ($0.key, .set($0.value)) } + edits.deleted.map { ($0, .delete) })
    }
}
