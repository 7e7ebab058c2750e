internal import Base
public import RecordFormat

/// A `FetchRequest` as a broker reads it, without the fields that only the controller quorum uses.
public struct FlatFetchRequest: FlatRequest, Sendable {
    typealias Whole = FetchRequest

    /// What is wanted of one partition.
    public struct Partition: Hashable, Sendable {
        public var index: Int32
        /// That the client believes in; none asks nothing.
        public var leaderEpoch = LeaderEpoch.none
        public var fetchOffset = Offset(0)
        /// Of the last record that the client has; none asks nothing (KIP-595).
        public var lastFetchedEpoch = LeaderEpoch.none
        /// Of a follower.
        public var logStartOffset = Offset(-1)
        public var maxBytes: Int32 = 0
        /// See `SyncedEndOffsetField`.
        public var syncedEndOffset: Offset?

        public init(index: Int32) { self.index = index }
    }

    /// The node ID of a follower; negative for a consumer.
    public private(set) var replicaID: Int32 = -1
    /// The epoch of a follower's registration; -1 before version 15.
    public private(set) var replicaEpoch: Int64 = -1
    public private(set) var maxWaitMilliseconds: Int32 = 0
    public private(set) var minBytes: Int32 = 0
    public private(set) var maxBytes = Int32.max
    public private(set) var isolationLevel: Int8 = 0
    public private(set) var sessionID: Int32 = 0
    public private(set) var sessionEpoch: Int32 = -1
    public var topics: [RequestedTopic] = []
    /// Of all topics, in their order.
    public private(set) var partitions: [Partition] = []
    public private(set) var forgottenTopics: [FetchRequest.ForgottenTopic] = []
    public private(set) var rackID = ""
    /// See `FetchNumberField`.
    public private(set) var requestNumber: UInt64?

    /// Without topics.
    public init() {}

    mutating func read(from reader: inout MessageReader) throws(ProtocolError) {
        let version = reader.version
        replicaID = version <= 14 ? try reader.int32("replicaID") : -1
        replicaEpoch = -1
        requestNumber = nil
        maxWaitMilliseconds = try reader.int32("maxWaitMilliseconds")
        minBytes = try reader.int32("minBytes")
        maxBytes = version >= 3 ? try reader.int32("maxBytes") : .max
        isolationLevel = version >= 4 ? try reader.int8("isolationLevel") : 0
        sessionID = version >= 7 ? try reader.int32("sessionID") : 0
        sessionEpoch = version >= 7 ? try reader.int32("sessionEpoch") : -1
        try readTopics(from: &reader)
        forgottenTopics = version >= 7 ? try reader.structures("forgottenTopicsData") : []
        rackID = version >= 11 ? try reader.string("rackID") : ""
        if reader.isFlexible { try readTaggedFields(from: &reader) }
    }

    private mutating func readTopics(from reader: inout MessageReader) throws(ProtocolError) {
        topics.clearForReuse()
        partitions.clearForReuse()
        for _ in 0..<(try reader.count(of: Whole.FetchTopic.self, "topics")) {
            let topic = try RequestedTopic(
                from: &reader, ("topic", "partitions"), Whole.FetchPartition.self, start: partitions.count)
            for _ in topic.partitions { partitions.append(try Partition(from: &reader)) }
            topics.append(topic)
            try reader.skipTaggedFields()
        }
    }

    private mutating func readTaggedFields(from reader: inout MessageReader) throws(ProtocolError) {
        var tags = try reader.beginTaggedFields()
        while let tag = try reader.nextTag(&tags) {
            switch tag {
            case 0: _ = try reader.optionalString("clusterID", mayBeNull: true)
            case 1 where reader.version >= 15:
                let state: Whole.ReplicaState = try reader.structure("replicaState")
                (replicaID, replicaEpoch) = (state.replicaID, state.replicaEpoch)
            case FetchNumberField.tag:
                requestNumber = try reader.taggedNumber(tags).map { UInt64(bitPattern: $0) }
            default: try reader.skipTaggedField(tags)
            }
            try reader.endTag(tags)
        }
    }
}

extension FlatFetchRequest.Partition {
    fileprivate init(from reader: inout MessageReader) throws(ProtocolError) {
        let version = reader.version
        self.init(index: try reader.int32("partition"))
        if version >= 9 { leaderEpoch = LeaderEpoch(try reader.int32("currentLeaderEpoch")) }
        fetchOffset = Offset(try reader.int64("fetchOffset"))
        if version >= 12 { lastFetchedEpoch = LeaderEpoch(try reader.int32("lastFetchedEpoch")) }
        if version >= 5 { logStartOffset = Offset(try reader.int64("logStartOffset")) }
        maxBytes = try reader.int32("partitionMaxBytes")
        if !reader.isFlexible { return }
        var tags = try reader.beginTaggedFields()
        while let tag = try reader.nextTag(&tags) {
            switch tag {
            case 0 where version >= 17: _ = try reader.uuid("replicaDirectoryID")
            case 1 where version >= 18: _ = try reader.int64("highWatermark")
            case SyncedEndOffsetField.tag: syncedEndOffset = try reader.taggedNumber(tags).map { Offset($0) }
            default: try reader.skipTaggedField(tags)
            }
            try reader.endTag(tags)
        }
    }
}
