internal import Base
public import RecordFormat

/// A run of committed records from the metadata log. The controller's thread sends it to all other event loop
/// threads.
public struct MetadataUpdate: Sendable {
    /// The records in log order. Records of a metadata transaction are included only once it has ended.
    public let records: [MetadataRecord]
    /// A summary of what the records change.
    public let delta: MetadataDelta
    /// The offset after the last record.
    public let endOffset: Offset
    /// The epoch of the leader that wrote the records.
    public let epoch: LeaderEpoch

    public init(records: [MetadataRecord], delta: MetadataDelta, endOffset: Offset, epoch: LeaderEpoch) {
        self.records = records
        self.delta = delta
        self.endOffset = endOffset
        self.epoch = epoch
    }
}

extension MetadataImage {
    /// Applies committed records to this image. This cannot fail, because the controller has already applied
    /// the same records to an identical image.
    public mutating func apply(_ update: MetadataUpdate) {
        for record in update.records {
            do {
                try apply(record)
            } catch {
                invariantFailed("a committed record does not fit the image: \(error)")
            }
        }
    }
}
