public import RecordFormat

/// A Fetch request as a follower sends it. Its bytes are those of a `FetchRequest` with dmq's tagged fields,
/// but its partitions are in one list of plain values, which the next request reuses. A `FetchRequest` needs
/// two allocations for each partition.
public struct FollowerFetchRequest: RequestMessage {
    /// The general form of the answer; followers decode it as `FollowerFetchResponse`.
    public typealias Response = FetchResponse
    public static let name = FetchRequest.name
    /// ReplicaState, by which the leader recognizes a restarted broker, came with version 15.
    public static let versions: ClosedRange<Int16> = 15...FetchRequest.versions.upperBound
    public static let firstFlexibleVersion = FetchRequest.firstFlexibleVersion
    public static let apiKey = FetchRequest.apiKey
    public static let minimumByteCount = FetchRequest.minimumByteCount

    /// What the follower has of one partition, and wants of it.
    public struct Partition: Equatable, Sendable {
        public let topicID: TopicID
        public let asked: FlatFetchRequest.Partition

        public init(topicID: TopicID, asked: FlatFetchRequest.Partition) {
            self.topicID = topicID
            self.asked = asked
        }
    }

    /// The node ID of the follower.
    public var replicaID: Int32 = -1
    /// The epoch of the follower's registration.
    public var replicaEpoch: Int64 = -1
    public var maxWaitMilliseconds: Int32 = 0
    public var minBytes: Int32 = 0
    public var maxBytes = Int32.max
    public var sessionID: Int32 = 0
    public var sessionEpoch: Int32 = -1
    /// Neighbours with the same topic ID are written as one topic.
    public var partitions: [Partition] = []
    public var forgottenTopics: [FetchRequest.ForgottenTopic] = []
    /// See `FetchNumberField`.
    public var requestNumber: UInt64 = 0

    /// Without partitions.
    public init() {}

    public init(from reader: inout MessageReader) throws(ProtocolError) {
        var flat = FlatFetchRequest()
        try flat.read(from: &reader)
        (replicaID, replicaEpoch) = (flat.replicaID, flat.replicaEpoch)
        (maxWaitMilliseconds, minBytes, maxBytes) = (flat.maxWaitMilliseconds, flat.minBytes, flat.maxBytes)
        (sessionID, sessionEpoch) = (flat.sessionID, flat.sessionEpoch)
        for topic in flat.topics {
            for asked in flat.partitions[topic.partitions] {
                partitions.append(Partition(topicID: topic.topicID, asked: asked))
            }
        }
        forgottenTopics = flat.forgottenTopics
        requestNumber = flat.requestNumber ?? 0
    }

    /// Writes the request as a frame. Unlike a call of `MessageWriter.writeRequest` from another module, this
    /// one is specialized.
    public func write(
        to writer: inout MessageWriter, version: Int16, correlationID: Int32, clientID: String
    ) throws(ProtocolError) {
        try writer.writeRequest(self, version: version, correlationID: correlationID, clientID: clientID)
    }

    public func encode(to writer: inout MessageWriter) throws(ProtocolError) {
        writer.int32(maxWaitMilliseconds)
        writer.int32(minBytes)
        writer.int32(maxBytes)
        // The isolation level: followers read uncommitted records.
        writer.int8(0)
        writer.int32(sessionID)
        writer.int32(sessionEpoch)
        try encodeTopics(to: &writer)
        try writer.structures(forgottenTopics, "forgottenTopicsData")
        try writer.string("", "rackID")
        var tags = writer.beginTaggedFields([])
        try writer.beginTag(1, &tags)
        try FetchRequest.ReplicaState(replicaID: replicaID, replicaEpoch: replicaEpoch).encode(to: &writer)
        writer.endTag(&tags)
        try writer.beginTag(FetchNumberField.tag, &tags)
        writer.int64(Int64(bitPattern: requestNumber))
        writer.endTag(&tags)
        try writer.endTaggedFields(&tags)
    }

    private func encodeTopics(to writer: inout MessageWriter) throws(ProtocolError) {
        var topicCount = 0
        for number in partitions.indices where beginsTopic(number) { topicCount += 1 }
        try writer.length(topicCount, "topics")
        var next = 0
        while next < partitions.count {
            let first = next
            repeat { next += 1 } while next < partitions.count && !beginsTopic(next)
            writer.uuid(partitions[first].topicID.rawValue)
            try writer.length(next - first, "partitions")
            for number in first..<next { try encode(partitions[number].asked, to: &writer) }
            writer.noTaggedFields()
        }
    }

    private func beginsTopic(_ number: Int) -> Bool {
        number == 0 || partitions[number].topicID != partitions[number - 1].topicID
    }

    private func encode(
        _ asked: FlatFetchRequest.Partition, to writer: inout MessageWriter
    ) throws(ProtocolError) {
        writer.int32(asked.index)
        writer.int32(asked.leaderEpoch.rawValue)
        writer.int64(asked.fetchOffset.rawValue)
        writer.int32(asked.lastFetchedEpoch.rawValue)
        writer.int64(asked.logStartOffset.rawValue)
        writer.int32(asked.maxBytes)
        guard let syncedEndOffset = asked.syncedEndOffset else { return writer.noTaggedFields() }
        var tags = writer.beginTaggedFields([])
        try writer.beginTag(SyncedEndOffsetField.tag, &tags)
        writer.int64(syncedEndOffset.rawValue)
        writer.endTag(&tags)
        try writer.endTaggedFields(&tags)
    }
}
