/// Cordoned brokers, which accept no new replicas (KIP-1066).
extension MetadataImage {
    /// The setting that lists cordoned log directories. The value `*` means all directories.
    private static let cordonSetting = "cordoned.log.dirs"
    private static let allDirectories = "*"

    /// Whether a broker accepts no new replicas at all. That is so if its setting `cordoned.log.dirs` is `*`,
    /// or if it has reported all of its log directories as cordoned. The first way works in every metadata
    /// version. A broker that the balancer drains counts as cordoned too.
    public func isCordoned(_ broker: BrokerImage) -> Bool {
        if balancer.drains[broker.id] != nil { return true }
        let setting =
            configurations[.broker(broker.id)][Self.cordonSetting]
            ?? configurations[.allBrokers][Self.cordonSetting]
        if setting == Self.allDirectories { return true }
        return !broker.directories.isEmpty
            && broker.directories.allSatisfy { broker.cordonedDirectories.contains($0) }
    }

    /// The brokers that are not cordoned and so can get new replicas, sorted by node ID.
    public var openBrokers: [BrokerImage] { brokers.sorted.filter { !isCordoned($0) } }
}
