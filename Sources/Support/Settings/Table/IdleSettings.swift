/// Settings of Kafka that do not apply to dmq's design. Unlike an `UnservedKey` they are validated and
/// reported, because programs read them. Setting one causes a warning. A tidy test checks that the list has
/// exactly the settings that no code reads.
enum IdleSettings {
    private static let reasons = [
        BrokerSettings.quorumLingerMilliseconds.descriptor.name: "the quorum's leader syncs without a delay",
        BrokerSettings.metadataIdleMilliseconds.descriptor.name: "an idle quorum writes no records",
        BrokerSettings.replicaFetchers.descriptor.name:
            "each lane fetches for its own partitions; dmq.lanes says how many",
        BrokerSettings.zooKeeperServers.descriptor.name:
            "dmq does not use ZooKeeper; several brokers form one cluster only if all have "
            + "controller.quorum.voters=ID@HOST:PORT,...",
    ]

    /// Why a setting has no effect; nil if it has one.
    static func reason(_ setting: SettingDescriptor) -> String? { reasons[setting.name] }
}
