/// Whether an append is acknowledged once it is synced or once it is written (`dmq.ack.durability`).
public enum DurabilityChoice: String, SettingChoice {
    case synced
    case pageCache = "page-cache"
}

/// The batches from clients in which each record is validated (`dmq.record.validation`).
public enum RecordValidationChoice: String, SettingChoice {
    case none, uncompressed, all
}

/// How old records are removed (`cleanup.policy`).
public enum CleanupChoice: String, SettingChoice, SettingListElement {
    case compact, delete
}

/// Whether the producer or the broker sets record timestamps (`message.timestamp.type`).
public enum TimestampChoice: String, SettingChoice {
    case createTime = "CreateTime"
    case logAppendTime = "LogAppendTime"
}

/// The codec with which batches are stored (`compression.type`).
public enum CompressionChoice: String, SettingChoice {
    case uncompressed, zstd, lz4, snappy, gzip
    /// Keeps the codec that the producer used.
    case producer
}

/// A role of a node in its cluster (`process.roles`).
public enum NodeRole: String, SettingChoice, SettingListElement {
    case broker, controller
}

/// The oldest release of Kafka that can open the directories of a new cluster (`dmq.new.cluster.features`).
public enum InitialFeaturesChoice: String, SettingChoice {
    case kafka42 = "kafka-4.2"
    case kafka40 = "kafka-4.0"
    case kafka39 = "kafka-3.9"
}

/// The kernel interface for disk writes and syncs (`dmq.io.back.end`).
public enum BackEndChoice: String, SettingChoice {
    /// io_uring if it is available, otherwise epoll.
    case automatic = "auto"
    case ring = "io_uring"
    case epoll
}

/// How log lines are written (`dmq.log.format`).
public enum LogFormatChoice: String, SettingChoice {
    /// Plain text with key=value fields.
    case text
    case json
}

/// The lowest level of log messages that are written (`dmq.log.level`).
public enum LogLevelChoice: String, SettingChoice {
    case debug, info, warn, error
}

/// A rebalance protocol of consumer groups (`group.coordinator.rebalance.protocols`).
public enum GroupProtocolChoice: String, SettingChoice, SettingListElement {
    case classic, consumer, streams, share
}

/// The allowed changes between the classic and the consumer protocol (`group.consumer.migration.policy`).
public enum GroupMigrationChoice: String, SettingChoice {
    case bidirectional, upgrade, downgrade, disabled

    /// Ignores case, as Kafka does for this setting.
    public init?(settingText: String) { self.init(rawValue: trimmed(settingText).lowercased()) }
}
