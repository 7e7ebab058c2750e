/// Settings that are checked and have no effect yet: they are for followers of partitions, and for records
/// that keep an idle quorum awake. Setting one causes a warning. A test compares the list with the code.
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
