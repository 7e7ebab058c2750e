public import RecordFormat

/// A response to a fetch. Its bytes are those of a `FetchResponse`, but its partitions are in one list, and
/// hold nothing that brokers leave out: a `FetchResponse` costs several times as much for each partition.
public struct FetchedPartitions: ResponseMessage {
    public static let name = FetchResponse.name
    public static let versions = FetchResponse.versions
    public static let firstFlexibleVersion = FetchResponse.firstFlexibleVersion
    public static let apiKey = FetchResponse.apiKey
    public static let minimumByteCount = FetchResponse.minimumByteCount

    /// What was found in one partition.
    public struct Partition: Equatable, Sendable {
        public let topic: String
        public let topicID: TopicID
        public let index: Int32
        public var errorCode = ErrorCode.none
        public var highWatermark = Offset(-1)
        public var lastStableOffset = Offset(-1)
        public var logStartOffset = Offset(-1)
        /// Nil where the reader takes aborted records for valid.
        public var abortedTransactions: [FetchResponse.AbortedTransaction]?
        /// Node ID, or -1 to go on here.
        public var preferredReadReplica: Int32 = -1
        /// Where the client's log and the leader's part ways.
        public var divergingEpoch: FetchResponse.EpochEndOffset?
        /// For a client that has asked another broker.
        public var currentLeader: FetchResponse.LeaderIDAndEpoch?
        /// Names the record batches for the sender, see `Splice`; nil where there are none.
        public var token: Int?
        /// Of the record batches.
        public var byteCount = 0
        /// How many of `idlePartitions` follow it, in the same topic.
        public var idleCount = 0

        public init(topic: String, topicID: TopicID, index: Int32) {
            self.topic = topic
            self.topicID = topicID
            self.index = index
        }

        /// The full form of an idle partition, which the first one of each topic needs.
        @inline(__always)
        public init(_ idle: IdlePartition, topic: String, topicID: TopicID) {
            self.init(topic: topic, topicID: topicID, index: idle.index)
            highWatermark = idle.highWatermark
            lastStableOffset = idle.lastStableOffset
            logStartOffset = idle.logStartOffset
            if idle.listsAborted { abortedTransactions = [] }
        }

        fileprivate func isInTopic(of other: Partition) -> Bool {
            topicID == other.topicID && topic == other.topic
        }
    }

    /// A partition without records or an error. It holds no references, so thousands of them are cheap.
    public struct IdlePartition: Equatable, Sendable {
        public let index: Int32
        public var highWatermark = Offset(-1)
        public var lastStableOffset = Offset(-1)
        public var logStartOffset = Offset(-1)
        /// Whether its aborted transactions are an empty list instead of null.
        public var listsAborted = false

        public init(index: Int32) { self.index = index }
    }

    public var sessionID: Int32
    /// See `Partition.idleCount`.
    public var idlePartitions: [IdlePartition] = []
    /// Those of one topic next to each other.
    public var partitions: [Partition] = []
    /// Addresses of the leaders in `currentLeader`.
    public var nodeEndpoints: [FetchResponse.NodeEndpoint] = []

    public init(sessionID: Int32) { self.sessionID = sessionID }

    public init(from reader: inout MessageReader) throws(ProtocolError) {
        let response = try FetchResponse(from: &reader)
        sessionID = response.sessionID
        nodeEndpoints = response.nodeEndpoints
        for topic in response.responses {
            for data in topic.partitions {
                var partition = Partition(
                    topic: topic.topic, topicID: topic.topicID, index: data.partitionIndex)
                partition.errorCode = data.errorCode
                partition.highWatermark = data.highWatermark
                partition.lastStableOffset = data.lastStableOffset
                partition.logStartOffset = data.logStartOffset
                partition.abortedTransactions = data.abortedTransactions
                partition.preferredReadReplica = data.preferredReadReplica
                if data.divergingEpoch != .init() { partition.divergingEpoch = data.divergingEpoch }
                if data.currentLeader != .init() { partition.currentLeader = data.currentLeader }
                if case .external(let token, let byteCount) = data.records {
                    (partition.token, partition.byteCount) = (token, byteCount)
                }
                partitions.append(partition)
            }
        }
    }

    public func encode(to writer: inout MessageWriter) throws(ProtocolError) {
        let version = writer.version
        if version >= 1 { writer.int32(0) }
        if version >= 7 {
            writer.int16(ErrorCode.none.rawValue)
            writer.int32(sessionID)
        }
        // Through a span: taking elements out of the array would copy them, with all that they refer to.
        let partitions = partitions.span
        var topicCount = 0
        for number in partitions.indices where begins(number, partitions) { topicCount += 1 }
        try writer.length(topicCount, "responses")
        var (next, idle) = (0, 0)
        while next < partitions.count {
            let first = next
            repeat { next += 1 } while next < partitions.count && !begins(next, partitions)
            if version <= 12 { try writer.string(partitions[first].topic, "topic") }
            if version >= 13 { writer.uuid(partitions[first].topicID.rawValue) }
            var count = next - first
            if !idlePartitions.isEmpty {
                for number in first..<next { count += partitions[number].idleCount }
            }
            try writer.length(count, "partitions")
            for number in first..<next {
                try encode(partitions[number], to: &writer)
                if idlePartitions.isEmpty { continue }
                let end = idle + partitions[number].idleCount
                try encodeIdle(idle..<end, to: &writer)
                idle = end
            }
            if writer.isFlexible { writer.noTaggedFields() }
        }
        if !writer.isFlexible { return }
        var tags = writer.beginTaggedFields([])
        if version >= 16 && !nodeEndpoints.isEmpty {
            try writer.beginTag(0, &tags)
            try writer.structures(nodeEndpoints, "nodeEndpoints")
            writer.endTag(&tags)
        }
        try writer.endTaggedFields(&tags)
    }

    private func encodeIdle(_ numbers: Range<Int>, to writer: inout MessageWriter) throws(ProtocolError) {
        for idle in idlePartitions[numbers] {
            try encode(Partition(idle, topic: "", topicID: .none), to: &writer)
        }
    }

    private func begins(_ number: Int, _ partitions: borrowing Span<Partition>) -> Bool {
        number == 0 || !partitions[number].isInTopic(of: partitions[number - 1])
    }

    @inline(__always)
    private func encode(_ partition: borrowing Partition, to writer: inout MessageWriter)
        throws(ProtocolError)
    {
        let version = writer.version
        writer.int32(partition.index)
        writer.int16(partition.errorCode.rawValue)
        writer.int64(partition.highWatermark.rawValue)
        if version >= 4 { writer.int64(partition.lastStableOffset.rawValue) }
        if version >= 5 { writer.int64(partition.logStartOffset.rawValue) }
        if version >= 4 {
            try writer.optionalStructures(
                partition.abortedTransactions, "abortedTransactions", mayBeNull: true)
        }
        if version >= 11 { writer.int32(partition.preferredReadReplica) }
        if let token = partition.token {
            try writer.records(.external(position: token, byteCount: partition.byteCount), "records")
        } else {
            try writer.length(0, "records")
        }
        if !writer.isFlexible { return }
        if partition.divergingEpoch == nil && partition.currentLeader == nil {
            return writer.noTaggedFields()
        }
        var tags = writer.beginTaggedFields([])
        if let divergingEpoch = partition.divergingEpoch {
            try writer.beginTag(0, &tags)
            try divergingEpoch.encode(to: &writer)
            writer.endTag(&tags)
        }
        if let currentLeader = partition.currentLeader {
            try writer.beginTag(1, &tags)
            try currentLeader.encode(to: &writer)
            writer.endTag(&tags)
        }
        try writer.endTaggedFields(&tags)
    }
}
