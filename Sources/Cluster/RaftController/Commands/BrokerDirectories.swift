internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// The state of a broker's log directories, as reported in its heartbeat.
struct BrokerDirectories {
    /// The directories that have failed.
    let offline: [DirectoryID]
    /// The directories that take no new replicas; nil if the heartbeat does not report them.
    let cordoned: [DirectoryID]?

    /// Returns the metadata records that mark the broker's directories as failed or cordoned (closed to new
    /// replicas); empty if nothing changed. The records also remove replicas in failed directories from the
    /// leadership and the in-sync replicas.
    func records(
        of broker: BrokerImage, _ image: MetadataImage, _ context: DecisionContext
    ) -> [MetadataRecord] {
        guard let change = change(of: broker, image) else { return [] }
        let changes =
            change.logDirs.isEmpty
            ? []
            : PartitionChanges.removing(broker.id, image, context) { partition in
                partition.directory(of: broker.id).map(offline.contains) ?? false
            }
        return changes + [.brokerRegistrationChange(change)]
    }

    /// The change of the broker's registration; nil if there is none.
    func change(of broker: BrokerImage, _ image: MetadataImage) -> BrokerRegistrationChangeRecord? {
        var change = BrokerRegistrationChangeRecord(brokerID: broker.id, brokerEpoch: broker.epoch)
        let unchanged = change
        let left = broker.directories.filter { !offline.contains($0) }
        if left.count < broker.directories.count { change.logDirs = left }
        if let cordoned, image.metadataVersion.hasCordons {
            let known = broker.directories.filter(cordoned.contains)
            if Set(known) != Set(broker.cordonedDirectories) { change.cordonedLogDirs = known }
        }
        return change == unchanged ? nil : change
    }

    /// Whether all of the broker's log directories have failed, so that it can serve no partition.
    func areAllGone(_ broker: BrokerImage) -> Bool {
        !broker.directories.isEmpty && broker.directories.allSatisfy(offline.contains)
    }
}
