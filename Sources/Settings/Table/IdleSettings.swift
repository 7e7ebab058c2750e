/// Settings that are validated but have no effect yet. Setting one causes a warning. A tidy test checks that
/// the list has exactly the settings that no code reads.
enum IdleSettings {
    static let reason = "nothing uses it yet"

    static let all: [SettingDescriptor] = [
        BrokerSettings.quorumLingerMilliseconds.descriptor,
        BrokerSettings.metadataIdleMilliseconds.descriptor,
        BrokerSettings.replicaFetchers.descriptor,
    ]

    private static let names = Set(all.map(\.name))

    static func contains(_ setting: SettingDescriptor) -> Bool { names.contains(setting.name) }
}
