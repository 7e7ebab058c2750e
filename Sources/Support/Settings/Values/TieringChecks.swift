extension SettingValues {
    /// Whether topics may keep segments in a bucket.
    public var hasTieredStorage: Bool {
        self[BrokerSettings.remoteStorageURL] != nil && self[BrokerSettings.remoteSystemEnable] != false
    }

    /// The bucket through which a broker can replicate: its own, or else that of tiered storage.
    public var replicaBucket: (url: String, isShared: Bool)? {
        if let url = self[BrokerSettings.replicaBucketURL], !url.isEmpty { return (url, false) }
        if let url = self[BrokerSettings.remoteStorageURL], !url.isEmpty { return (url, true) }
        return nil
    }
}

extension TopicSettingValues {
    /// The value of `local.retention.ms` and `local.retention.bytes` that stands for the total retention.
    public static let sameAsTotalRetention: Int64 = -2

    /// Why the settings of tiered storage contradict the others; nil if they do not.
    var tieringConflict: String? {
        guard self[TopicSettings.remoteStorageEnable] else {
            if self[TopicSettings.remoteRestoreFolder].isEmpty { return nil }
            return "dmq.remote.restore.folder needs remote.storage.enable=true; set both"
        }
        guard broker.hasTieredStorage else {
            return "remote.storage.enable needs tiered storage, which is off; set dmq.remote.storage.url on"
                + " all nodes, and do not set remote.log.storage.system.enable to false"
        }
        if self[TopicSettings.cleanupPolicy].contains(.compact) {
            return "a compacted topic cannot have remote.storage.enable: uploaded segments are never"
                + " rewritten, so old values and deleted keys would stay; use cleanup.policy=delete"
        }
        return mismatch(TopicSettings.localRetentionMilliseconds, TopicSettings.retentionMilliseconds)
            ?? mismatch(TopicSettings.localRetentionBytes, TopicSettings.retentionBytes)
    }

    private func mismatch(_ local: TopicSetting<Int64>, _ total: TopicSetting<Int64>) -> String? {
        let (part, whole) = (self[local], self[total])
        if part == Self.sameAsTotalRetention || part == whole { return nil }
        if self[TopicSettings.remoteCopyDisable] {
            return "with remote.log.copy.disable new records stay on the disk, so \(local.name) (\(part))"
                + " must equal \(total.name) (\(whole)); set it to -2"
        }
        if whole < 0 || (part >= 0 && part < whole) { return nil }
        return "\(local.name) (\(part)) keeps more than \(total.name) (\(whole)), which covers both tiers;"
            + " lower it, or set it to -2"
    }
}
