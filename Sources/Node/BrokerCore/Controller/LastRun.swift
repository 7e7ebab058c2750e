package import LogStorage
internal import RaftController
package import Settings

extension RegisterBroker {
    /// Says what the broker still has of its last run, as its log directories show.
    package mutating func describeLastRun(_ store: LogStore, _ settings: SettingValues) {
        if let marker = store.cleanShutdown {
            wasShutDownCleanly = true
            // Older releases did not write the epoch down.
            previousEpoch = marker.brokerEpoch >= 0 ? marker.brokerEpoch : nil
        } else if settings[TopicSettings.durability] == .synced {
            syncedEpoch = store.lastBrokerEpoch
        }
    }
}
