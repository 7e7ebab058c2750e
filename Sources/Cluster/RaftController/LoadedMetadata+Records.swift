internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// Applies committed records to the metadata image. Also tracks two facts that the image does not store: when
/// each broker was fenced, and whether the log has records that Apache Kafka cannot read.
extension LoadedMetadata {
    mutating func applyEntry(
        _ entry: MetadataEntry, at offset: Offset, noting delta: inout MetadataDelta,
        _ applied: (MetadataRecord) -> Void
    ) throws(MetadataBatchError) {
        if isUnportable(entry) { unportableEndOffset = offset + 1 }
        guard case .record(let record) = entry else { return }
        for record in transaction.acceptRecord(record) {
            do { try apply(record, noting: &delta) } catch { throw .image(offset: offset, error) }
            applied(record)
        }
    }

    /// Applies a record to the image. If it fences a broker, `lastTimestamp` is stored as the time of
    /// fencing.
    mutating func apply(
        _ record: MetadataRecord, noting delta: inout MetadataDelta
    ) throws(MetadataImageError) {
        let id: Int32? =
            switch record {
            case .registerBroker(let record): record.brokerID
            case .brokerRegistrationChange(let record): record.brokerID
            case .fenceBroker(let record): record.id
            default: nil
            }
        let wasUnfenced = id.flatMap { image.brokers[$0] }?.isFenced == false
        try image.apply(record, noting: &delta)
        if wasUnfenced, let id, image.brokers[id]?.isFenced == true { fenceTimes[id] = lastTimestamp }
    }

    /// Whether Apache Kafka would reject or misread this log entry. Earlier dmq releases wrote two kinds of
    /// such entries: leader changes with directory IDs, and partition changes that alter the replicas without
    /// listing their directories.
    private func isUnportable(_ entry: MetadataEntry) -> Bool {
        switch entry {
        case .control(.leaderChange(let change)):
            return change.voters.contains { $0.directoryID != nil }
        case .record(.partitionChange(let change)):
            guard image.metadataVersion.hasDirectories, change.replicas != nil, change.directories == nil,
                let partition = image.topics[change.topicID, change.partitionID]
            else { return false }
            return partition.applying(change).directories != partition.directories
        default: return false
        }
    }
}

extension Controller {
    /// For each fenced broker that was active before, the wall-clock milliseconds since it was fenced.
    public var fencedMilliseconds: [Int32: Int64] {
        let now = timeSource.wallClockMilliseconds()
        return committed.fenceTimes.filter { image.brokers[$0.key]?.isFenced == true }
            .mapValues { now - min(max($0.rawValue, 0), now) }
    }
}
