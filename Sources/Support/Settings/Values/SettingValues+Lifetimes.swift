/// Times that follow the default retention of records, unless they are set.
extension SettingValues {
    /// How long the committed offsets of an empty group are kept. The offsets must not expire before the
    /// records that the group has not read.
    public var offsetsRetentionMilliseconds: Int64 {
        let setting = BrokerSettings.offsetsRetentionMinutes
        let own = Int64(self[setting]) * 60_000
        return isChosen(setting) ? own : max(own, defaultRetentionMilliseconds)
    }

    /// How long set-aside records are kept. They may have been acknowledged.
    public var setAsideMilliseconds: Int64 {
        let setting = BrokerSettings.setAsideMilliseconds
        return isChosen(setting) ? self[setting] : max(self[setting], defaultRetentionMilliseconds)
    }

    /// False also if another broker's default has replaced a lower value: that broker follows the retention.
    private func isChosen<Value>(_ setting: BrokerSetting<Value>) -> Bool {
        isSet(setting) && valuesOfPeers[setting.name] != setting.descriptor.defaultText
    }

    /// The broker's default of `retention.ms`; the largest number for no limit.
    private var defaultRetentionMilliseconds: Int64 {
        let milliseconds: Int64 = self[TopicSettings.retentionMilliseconds]
        return milliseconds < 0 ? .max : milliseconds
    }
}
