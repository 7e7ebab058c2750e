internal import ClusterDefinition
internal import CommandLineKit
@_spi(Commands) import DMQClient
import Settings

/// The owner of the settings that `dmq config` shows or changes.
enum ConfigTarget: CustomStringConvertible {
    case resource(ConfigResource)
    /// A subscription to the metrics of clients.
    case subscription(String)

    init(_ command: ParsedCommand) throws(CommandLineError) {
        let given = ["topic", "group", "broker", "client-metrics"].filter { command.textIfGiven($0) != nil }
        guard let option = given.last, let text = command.textIfGiven(option) else {
            throw .missingOption(
                "--group GROUP, --client-metrics NAME, --topic TOPIC or --broker", expected: "ID")
        }
        if given.count > 1 {
            throw .badValue(option: "--\(option)", value: text, reason: "--\(given[0]) is given as well")
        }
        switch option {
        case "topic": self = .resource(.topic(text))
        case "group": self = .resource(.group(text))
        case "broker":
            guard text == "all" || Int32(text) ?? -1 >= 0 else {
                throw .badValue(option: "--broker", value: text, reason: "use a broker's ID or all")
            }
            self = .resource(.broker(Int32(text)))
        default: self = .subscription(text)
        }
    }

    var description: String {
        switch self {
        case .resource(let resource): "\(resource)"
        case .subscription(let name): "subscription \(name)"
        }
    }

    /// A value as brokers store it, see `Setting.stored`.
    func stored(_ setting: (name: String, value: String)) -> String {
        if case .resource(.group) = self {
            return GroupSetting.stored(setting.name, setting.value)
        }
        if case .resource(let resource) = self { return Setting.stored(setting, resource.settingScope).value }
        let descriptor = ClientMetricsSettings.descriptor(setting.name)
        return (try? descriptor?.text(fromCommandLine: setting.value)) ?? setting.value
    }

    /// - Parameter names: nil for all.
    func describe(_ admin: Admin, names: [String]? = nil) async throws -> [ConfigEntry] {
        switch self {
        case .resource(let resource): try await admin.describeSettings(of: resource, names: names)
        case .subscription(let name):
            try await admin.describeMetricsSubscription(name).filter { names?.contains($0.name) ?? true }
        }
    }

    func alter(_ admin: Admin, _ changes: [(name: String, change: ConfigChange)], onlyValidates: Bool)
        async throws
    {
        switch self {
        case .resource(let resource):
            try await admin.alterSettings(of: resource, changes, onlyValidates: onlyValidates)
        case .subscription(let name):
            try await admin.alterMetricsSubscription(name, changes, onlyValidates: onlyValidates)
        }
    }
}
