internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import Queues
internal import Settings

/// The settings of a share group, with the broker's as defaults.
struct QueueSettings {
    var rules = QueueRules()
    let offsetReset: ShareOffsetReset
    let readsCommitted: Bool
    let delayMilliseconds: Int64
    let readsDeliveryTimes: Bool
    let ordersKeys: Bool
    /// Empty without dead letters.
    let deadLetterTopic: String
    let copiesDeadRecords: Bool

    init(group: String, _ core: LaneCore) {
        let (own, broker) = (
            core.metadata.configurations[ConfigurationResource(.group, group)], core.settings
        )
        // A value that cannot be read must not skip records.
        offsetReset = ShareOffsetReset(GroupSetting.offsetReset.text(in: own, broker)) ?? .earliest
        readsCommitted = GroupSetting.isolationLevel.text(in: own, broker) == "read_committed"
        delayMilliseconds = GroupSetting.deliveryDelay.number(in: own, broker)
        readsDeliveryTimes = GroupSetting.deliverAt.isOn(in: own, broker)
        ordersKeys = GroupSetting.keyOrder.isOn(in: own, broker)
        deadLetterTopic = GroupSetting.deadLetterTopic.text(in: own, broker)
        copiesDeadRecords = GroupSetting.deadLetterCopy.isOn(in: own, broker)
        rules.lockDuration = Self.lockDuration(group: group, core)
        rules.deliveryLimit = Int16(clamping: GroupSetting.deliveryLimit.number(in: own, broker))
        rules.lockLimit = Int(GroupSetting.recordLocks.number(in: own, broker))
        rules.allowsRenewal = GroupSetting.renewal.isOn(in: own, broker)
        rules.writesDeadLetters = !deadLetterTopic.isEmpty
        rules.backoff = GroupSetting.backoff.number(in: own, broker)
        rules.maximumBackoff = GroupSetting.maximumBackoff.number(in: own, broker)
    }

    /// In milliseconds.
    static func lockDuration(group: String, _ core: LaneCore) -> Int64 {
        let own = core.metadata.configurations[ConfigurationResource(.group, group)]
        return GroupSetting.lockDuration.number(in: own, core.settings)
    }
}
