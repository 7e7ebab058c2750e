package import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import RaftController
package import RecordFormat
package import RemoteLog
internal import Replication

/// The segments that the metadata have for a partition, and where they are in the bucket.
package struct CommittedLog: Sendable {
    package let keys: PartitionKeys
    package let manifest: RemoteManifest

    package init?(_ id: RemoteLogID, _ image: MetadataImage) {
        guard let entries = image.remoteLogs.logs[id], let manifest = RemoteManifest(entries: entries) else {
            return nil
        }
        keys = PartitionKeys(folder: id.folder, partition: id.partition)
        self.manifest = manifest
    }

    /// Nil if the partition is not tiered, or no leader has registered it yet.
    package init?(_ partition: TopicPartition, _ image: MetadataImage) {
        guard let topicID = image.topics.id(named: partition.topic),
            let folder = image.remoteLogs.folders[topicID]
        else { return nil }
        self.init(RemoteLogID(topicID: topicID, partition: partition.partition, folder: folder), image)
    }
}

extension PartitionAssignment {
    /// Tells the replica of a topic with `remote.storage.enable` which of its records are uploaded.
    /// - Parameter hasStorage: without, a topic that only Kafka has tiered is treated as a local one.
    mutating func addRemoteTier(_ localRetention: RetentionLimits, _ image: MetadataImage, hasStorage: Bool) {
        let isRestoring = TieringRules.restoredFolder(image.configurations[.topic(partition.topic)]) != nil
        guard hasStorage || isRestoring || image.remoteLogs.folders[topicID] != nil else { return }
        var tier = RemoteTier(localRetention: localRetention)
        // The replica's SegmentVerifier raises it.
        tier.verifiedEndOffset = .zero
        if let manifest = CommittedLog(partition, image)?.manifest, manifest.phase == .live {
            tier.startOffset = manifest.startOffset
            tier.endOffset = manifest.endOffset
            tier.restoredEndOffset = manifest.restoredEndOffset
            tier.lastEpoch = manifest.last?.lastEpoch ?? .none
        }
        settings.remoteTier = tier
        // The default of the brokers may have changed since the topic's settings were checked.
        settings.cleanupPolicy.remove(.compact)
        // Until the restore has ended, the offset of the next record is unknown.
        if isRestoring { hasSteppedDown = true }
    }
}
