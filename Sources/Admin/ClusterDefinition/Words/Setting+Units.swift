public import DMQClient
public import Settings

/// A setting on the command line or in a file.
public enum Setting {
    /// A setting with its value as brokers store it: `7d` of `retention.ms` is 604800000. A value that is not
    /// valid, and a setting of a newer broker, are left as they are; the broker answers with the reason.
    public static func stored(_ setting: (name: String, value: String), _ scope: SettingScope) -> (
        name: String, value: String
    ) {
        guard !setting.value.isEmpty, let descriptor = SettingTable.descriptor(setting.name, scope) else {
            return setting
        }
        return (setting.name, (try? descriptor.text(fromCommandLine: setting.value)) ?? setting.value)
    }
}

extension ConfigResource {
    public var settingScope: SettingScope {
        if case .topic = self { return .topic }
        return .broker
    }
}
