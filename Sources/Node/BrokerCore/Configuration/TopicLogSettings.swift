package import LogStorage
internal import RecordFormat
package import Settings

/// What the replicas of a topic need of its settings. Read once for all partitions: parsing them takes about
/// as long as opening a log.
package struct ReplicaSettings {
    let log: LogConfiguration
    let minimumInSyncReplicas: Int
    package let throttledLeaders: [ThrottledReplica]
    package let throttledFollowers: [ThrottledReplica]
    let isRelayed: Bool
    /// Nil unless the topic has `remote.storage.enable`.
    let localRetention: RetentionLimits?

    package init(_ values: TopicSettingValues, of topic: String) {
        log = values.logConfiguration(of: topic)
        minimumInSyncReplicas = values[TopicSettings.minimumInSyncReplicas]
        throttledLeaders = values[TopicSettings.leaderThrottledReplicas]
        throttledFollowers = values[TopicSettings.followerThrottledReplicas]
        isRelayed = values.isRelayed(topic)
        localRetention = values[TopicSettings.remoteStorageEnable] ? values.localRetention : nil
    }
}

extension TopicSettingValues {
    /// Coordinators must not wait for a bucket, so internal topics ignore the setting.
    func isRelayed(_ topic: String) -> Bool {
        self[TopicSettings.replicatesThroughBucket] && InternalTopic(name: topic) == nil
    }

    /// Retention spares the internal topics, which hold the state of coordinators. It also spares `_schemas`,
    /// because records of other topics cannot be read without their schemas.
    package func logConfiguration(of topic: String) -> LogConfiguration {
        var result = logConfiguration
        if let isCompacted = InternalTopics.isCompacted(topic) {
            result.cleanupPolicy = isCompacted ? .compact : .delete
            (result.retentionMilliseconds, result.retentionByteCount) = (-1, -1)
        }
        guard topic == SchemaTopic.name else { return result }
        (result.retentionMilliseconds, result.retentionByteCount) = (-1, -1)
        // Nodes read the topic only on demand, and must not miss a deletion however late they come.
        result.deleteRetentionMilliseconds = .max
        if self[TopicSettings.schemaWriter] == .broker {
            result.cleanupPolicy.remove(.delete)
            result.durability = .synced
        }
        return result
    }

    /// Without a limit of its own a log is compacted after `segment.ms`, so that deleted values also leave a
    /// quiet or large log. A compaction rewrites the whole log, so this forces at most one a day.
    private var compactionLagMilliseconds: (maximum: Int64, pause: Int64) {
        let (own, day): (Int64, Int64) = (self[TopicSettings.maximumCompactionLagMilliseconds], 86_400_000)
        return own < .max ? (own, 0) : (max(self[TopicSettings.segmentMilliseconds], day), day)
    }

    /// As the topic's logs take them.
    var logConfiguration: LogConfiguration {
        var result = LogConfiguration()
        result.segmentByteCount = self[TopicSettings.segmentBytes]
        result.segmentMilliseconds = self[TopicSettings.segmentMilliseconds]
        result.segmentJitterMilliseconds = self[TopicSettings.segmentJitterMilliseconds]
        result.segmentIndexByteCount = self[TopicSettings.segmentIndexBytes]
        result.indexIntervalByteCount = self[TopicSettings.indexIntervalBytes]
        result.fileDeleteDelayMilliseconds = self[TopicSettings.fileDeleteDelayMilliseconds]
        result.retentionMilliseconds = self[TopicSettings.retentionMilliseconds]
        result.retentionByteCount = self[TopicSettings.retentionBytes]
        result.maximumBatchByteCount = self[TopicSettings.maximumMessageBytes]
        result.timestampType =
            switch self[TopicSettings.timestampType] {
            case .createTime: .createTime
            case .logAppendTime: .logAppendTime
            }
        result.timestampBeforeMaximumMilliseconds = self[TopicSettings.timestampBeforeMaximumMilliseconds]
        result.timestampAfterMaximumMilliseconds = self[TopicSettings.timestampAfterMaximumMilliseconds]
        result.cleanupPolicy = []
        for choice in self[TopicSettings.cleanupPolicy] {
            result.cleanupPolicy.insert(choice == .compact ? .compact : .delete)
        }
        result.minimumCleanableDirtyRatio = self[TopicSettings.minimumCleanableDirtyRatio]
        result.minimumCompactionLagMilliseconds = self[TopicSettings.minimumCompactionLagMilliseconds]
        (result.maximumCompactionLagMilliseconds, result.overduePauseMilliseconds) = compactionLagMilliseconds
        result.deleteRetentionMilliseconds = self[TopicSettings.deleteRetentionMilliseconds]
        result.producerIDExpirationMilliseconds = Int64(
            broker[BrokerSettings.producerIDExpirationMilliseconds])
        result.maximumProducerCount = broker[BrokerSettings.maximumPartitionProducers]
        result.durability = self[TopicSettings.durability] == .synced ? .synced : .pageCache
        result.recordValidation =
            switch self[TopicSettings.recordValidation] {
            case .none: .none
            case .uncompressed: .uncompressed
            case .all: .all
            }
        result.compression = compression
        result.flushRecordCount = self[TopicSettings.flushMessages]
        result.flushMilliseconds = self[TopicSettings.flushMilliseconds]
        result.preallocatesSegments =
            self[TopicSettings.preallocateSegments] || self[TopicSettings.preallocate]
        return result
    }

    fileprivate var localRetention: RetentionLimits {
        func limit(_ local: TopicSetting<Int64>, _ total: TopicSetting<Int64>) -> Int64 {
            self[local] == Self.sameAsTotalRetention ? self[total] : self[local]
        }
        return RetentionLimits(
            milliseconds: limit(
                TopicSettings.localRetentionMilliseconds, TopicSettings.retentionMilliseconds),
            byteCount: limit(TopicSettings.localRetentionBytes, TopicSettings.retentionBytes))
    }

    /// Nil: as producers send their batches.
    private var compression: StoredCompression? {
        switch self[TopicSettings.compressionType] {
        case .producer: nil
        case .uncompressed: StoredCompression(.none)
        case .snappy: StoredCompression(.snappy)
        case .gzip:
            // Kafka's -1 is no level but zlib's own choice.
            StoredCompression(
                .gzip, level: self[TopicSettings.gzipLevel] == -1 ? nil : self[TopicSettings.gzipLevel])
        case .lz4: StoredCompression(.lz4, level: self[TopicSettings.lz4Level])
        case .zstd: StoredCompression(.zstd, level: self[TopicSettings.zstdLevel])
        }
    }
}

extension [ThrottledReplica] {
    /// Whether the list names the replica of a partition on a broker.
    package func has(_ partition: Int32, _ brokerID: Int32) -> Bool {
        contains { entry in
            guard let replica = entry.replica else { return true }
            return replica.partition == partition && replica.brokerID == brokerID
        }
    }
}
