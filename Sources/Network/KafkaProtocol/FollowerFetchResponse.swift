internal import Base
public import RecordFormat

/// A `FetchResponse` as a follower reads it: the partitions of all topics are in one list of plain values,
/// and the next response is read into the same memory. It accepts and refuses the same bytes as the generated
/// message, in the versions of `FollowerFetchRequest`.
public struct FollowerFetchResponse: Sendable {
    /// What the leader answers about one partition.
    public struct Partition: Equatable, Sendable {
        public let topicID: TopicID
        public let index: Int32
        public let errorCode: ErrorCode
        public let highWatermark: Offset
        public let logStartOffset: Offset
        /// Where the record batches are in the frame; nil if the field is null.
        public let records: Range<Int>?
        /// The last leader epoch that both logs have; negative if the logs do not diverge.
        public private(set) var divergingEpoch: Int32 = -1
        /// Where `divergingEpoch` ends in the leader's log.
        public private(set) var divergingEndOffset = Offset(-1)

        fileprivate init(topicID: TopicID, from reader: inout MessageReader) throws(ProtocolError) {
            self.topicID = topicID
            index = try reader.int32("partitionIndex")
            errorCode = ErrorCode(try reader.int16("errorCode"))
            highWatermark = Offset(try reader.int64("highWatermark"))
            _ = try reader.int64("lastStableOffset")
            logStartOffset = Offset(try reader.int64("logStartOffset"))
            let _: [FetchResponse.AbortedTransaction]? = try reader.optionalStructures(
                "abortedTransactions", mayBeNull: true)
            _ = try reader.int32("preferredReadReplica")
            records = try reader.optionalRecords("records", mayBeNull: true)?.range
            var tags = try reader.beginTaggedFields()
            while let tag = try reader.nextTag(&tags) {
                switch tag {
                case 0:
                    let diverging = try FetchResponse.EpochEndOffset(from: &reader)
                    (divergingEpoch, divergingEndOffset) = (diverging.epoch, diverging.endOffset)
                case 1: _ = try FetchResponse.LeaderIDAndEpoch(from: &reader)
                case 2: _ = try FetchResponse.SnapshotID(from: &reader)
                default: try reader.skipTaggedField(tags)
                }
                try reader.endTag(tags)
            }
        }
    }

    /// An error of the request as a whole.
    public private(set) var errorCode = ErrorCode.none
    public private(set) var sessionID: Int32 = 0
    /// Of all topics, in their order.
    public private(set) var partitions: [Partition] = []

    /// Without partitions.
    public init() {}

    /// Replaces all fields with those of the next response. After an error they mean nothing.
    /// - Parameter position: where the message begins, after its header. It must end where `bytes` end.
    public mutating func decode(_ bytes: RawSpan, version: Int16, from position: Int) throws(ProtocolError) {
        invariant(FollowerFetchRequest.versions.contains(version), "a follower fetches in version \(version)")
        var reader = try MessageReader(FetchResponse.self, bytes, version: version, from: position)
        try read(from: &reader)
        try reader.finish()
    }

    private mutating func read(from reader: inout MessageReader) throws(ProtocolError) {
        partitions.clearForReuse()
        _ = try reader.int32("throttleTimeMilliseconds")
        errorCode = ErrorCode(try reader.int16("errorCode"))
        sessionID = try reader.int32("sessionID")
        for _ in 0..<(try reader.count(of: FetchResponse.FetchableTopicResponse.self, "responses")) {
            let topicID = TopicID(try reader.uuid("topicID"))
            for _ in 0..<(try reader.count(of: FetchResponse.PartitionData.self, "partitions")) {
                partitions.append(try Partition(topicID: topicID, from: &reader))
            }
            try reader.skipTaggedFields()
        }
        var tags = try reader.beginTaggedFields()
        while let tag = try reader.nextTag(&tags) {
            if tag == 0 && reader.version >= 16 {
                let _: [FetchResponse.NodeEndpoint] = try reader.structures("nodeEndpoints")
            } else {
                try reader.skipTaggedField(tags)
            }
            try reader.endTag(tags)
        }
    }
}
