import Base
internal import ClusterDefinition
internal import CommandSupport
@_spi(Commands) import DMQClient
import Settings
import SystemIO

/// Names that the completion scripts offer as arguments and values.
enum NameKind: String, CaseIterable {
    case topics, groups, queues, brokers, settings, quotas, operations, profiles, subjects
    case topicSettings = "topic-settings"
    case brokerSettings = "broker-settings"

    /// The time that a person waits for a completion, in milliseconds.
    private static let timeoutMilliseconds: Int64 = 1_500

    private static let quotaNames = [
        "connection_creation_rate", "consumer_byte_rate", "controller_mutation_rate", "producer_byte_rate",
        "request_percentage",
    ]

    /// - Parameter profile: the one on the command line that is being completed.
    func names(profile: String?) async throws -> [String] {
        switch self {
        case .topicSettings: return SettingTable.topicSettings.map(\.name).sorted()
        case .brokerSettings: return SettingTable.brokerSettings.map(\.name).sorted()
        case .settings:
            let all = SettingTable.topicSettings + SettingTable.brokerSettings
            return NameSet(all.map(\.name) + GroupSetting.all.map(\.name)).sorted()
        case .quotas: return Self.quotaNames
        case .operations: return AclArguments.operationNames
        case .profiles: return try ProfileStore.read().profiles.map(\.name)
        case .topics, .groups, .queues, .brokers, .subjects:
            return try await clusterNames(ClusterChoice(profile: profile))
        }
    }

    private func clusterNames(_ choice: ClusterChoice) async throws -> [String] {
        var configuration = try choice.properties.configuration(
            bootstrapServers: choice.bootstrapServers, clientID: "dmq")
        configuration.apiMilliseconds = Self.timeoutMilliseconds
        configuration.requestMilliseconds = Self.timeoutMilliseconds
        configuration.connectMilliseconds = Self.timeoutMilliseconds
        return try await Client(configuration).closing { client in
            let admin = Admin(client)
            switch self {
            case .groups: return try await admin.listGroups().found.map(\.id)
            case .queues: return try await admin.listGroups().found.filter(\.isQueue).map(\.id)
            case .brokers: return try await admin.describeCluster().brokers.map { "\($0.id)" }
            case .subjects: return try await RegistryCaller(client).subjects()
            default:
                return try await admin.describeTopics().compactMap { name, topic in
                    (try? topic.get().isInternal) == false ? name : nil
                }.sorted()
            }
        }
    }

    /// The names for an argument or a value, with `=` after the names if a value has to follow.
    /// - Parameters:
    ///   - path: the command, such as `["config", "set"]`.
    ///   - option: nil for an argument.
    static func offered(
        path: [String], option: String?, placeholder: String
    ) -> (kind: NameKind, isAssignment: Bool)? {
        let isAssignment = placeholder == "KEY=VALUE"
        switch placeholder {
        case _ where placeholder.hasPrefix("TOPIC"): return (.topics, false)
        case "PROFILE": return (.profiles, false)
        case "SUBJECT": return (.subjects, false)
        case "GROUP": return (path.first == "queue" || option == "share" ? .queues : .groups, false)
        case AclArguments.placeholder: return (.operations, false)
        case "ID" where option == "broker" || path.first == "broker": return (.brokers, false)
        case "KEY", "KEY=VALUE":
            switch (path.first, option) {
            case ("config", nil): return (.settings, isAssignment)
            case ("quota", nil): return (.quotas, isAssignment)
            case ("topic", _): return (.topicSettings, isAssignment)
            case (_, "set"): return (.brokerSettings, isAssignment)
            default: return nil
            }
        default: return nil
        }
    }
}
