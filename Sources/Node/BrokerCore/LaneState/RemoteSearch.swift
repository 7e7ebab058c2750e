internal import Base
package import KafkaProtocol
package import LogStorage
package import ObjectStore
package import RecordFormat
package import RemoteLog
internal import Transport

/// The part of a ListOffsets request by timestamp that concerns the records below a local log.
package struct RemoteSearch: Sendable {
    package typealias Answer = ListOffsetsResponse.ListOffsetsPartitionResponse
    /// The answer of a local log, and the search of the bucket that may replace it.
    package typealias Part = (local: Answer, search: RemoteSearch?)

    private let log: CommittedLog
    private let localStart: Offset
    /// Nil for the largest.
    private let timestamp: Timestamp?

    /// Nil if all records are local. On the partition's lane.
    package init?(for timestamp: Timestamp?, below local: PartitionLog, _ core: LaneCore) {
        guard local.earliestOffset < local.logStartOffset,
            let log = CommittedLog(local.partition, core.metadata)
        else { return nil }
        self.log = log
        self.timestamp = timestamp
        localStart = local.logStartOffset
    }

    /// Waits for the store.
    package func answer(instead local: Answer, _ reader: BucketReader) throws(ObjectStoreError) -> Answer {
        let wanted =
            timestamp
            ?? Timestamp(log.manifest.reduce(max(local.timestamp, 0)) { max($0, $1.newestMilliseconds) })
        guard let found = try reader.search(for: wanted, below: localStart, in: log.manifest, log.keys) else {
            return local
        }
        return Answer(
            timestamp: found.record.timestamp.rawValue, offset: found.record.offset,
            leaderEpoch: found.leaderEpoch)
    }
}
