public import RecordFormat

/// The response to a produce request whose batches were all appended. Its bytes are those of a
/// `ProduceResponse`, without the lists and the optional parts that most responses leave empty.
public struct ProduceAcknowledgement: ThrottledResponse {
    public static let name = ProduceResponse.name
    public static let versions = ProduceResponse.versions
    public static let firstFlexibleVersion = ProduceResponse.firstFlexibleVersion
    public static let apiKey = ProduceResponse.apiKey
    public static let minimumByteCount = ProduceResponse.minimumByteCount

    /// What became of one batch.
    public struct Append: Hashable, Sendable {
        public let partition: Int32
        public let baseOffset: Offset
        public let logAppendTime: Timestamp
        public let logStartOffset: Offset

        public init(partition: Int32, baseOffset: Offset, logAppendTime: Timestamp, logStartOffset: Offset) {
            self.partition = partition
            self.baseOffset = baseOffset
            self.logAppendTime = logAppendTime
            self.logStartOffset = logStartOffset
        }
    }

    /// Those of the request.
    public private(set) var topics: [RequestedTopic]
    /// One for each partition of `topics`, in their order.
    public private(set) var appends: [Append]
    public var throttleTimeMilliseconds: Int32 = 0

    public init(_ topics: [RequestedTopic], _ appends: [Append]) {
        self.topics = topics
        self.appends = appends
    }

    public init(from reader: inout MessageReader) throws(ProtocolError) {
        let response = try ProduceResponse(from: &reader)
        self.init([], [])
        for topic in response.responses {
            let start = appends.count
            appends += topic.partitionResponses.map {
                Append(
                    partition: $0.index, baseOffset: $0.baseOffset,
                    logAppendTime: Timestamp($0.logAppendTimeMilliseconds), logStartOffset: $0.logStartOffset)
            }
            topics.append(
                RequestedTopic(name: topic.name, topicID: topic.topicID, partitions: start..<appends.count))
        }
        throttleTimeMilliseconds = response.throttleTimeMilliseconds
    }

    public func encode(to writer: inout MessageWriter) throws(ProtocolError) {
        let version = writer.version
        // Through a span: taking elements out of the array would copy them, with all that they refer to.
        let topics = topics.span
        try writer.length(topics.count, "responses")
        for topic in topics.indices {
            if version <= 12 { try writer.string(topics[topic].name, "name") }
            if version == 13 { writer.uuid(topics[topic].topicID.rawValue) }
            let partitions = topics[topic].partitions
            try writer.length(partitions.count, "partitionResponses")
            for number in partitions { try encode(appends[number], to: &writer) }
            if writer.isFlexible { writer.noTaggedFields() }
        }
        if version >= 1 { writer.int32(throttleTimeMilliseconds) }
        if writer.isFlexible { writer.noTaggedFields() }
    }

    private func encode(_ append: Append, to writer: inout MessageWriter) throws(ProtocolError) {
        writer.int32(append.partition)
        writer.int16(ErrorCode.none.rawValue)
        writer.int64(append.baseOffset.rawValue)
        if writer.version >= 2 { writer.int64(append.logAppendTime.rawValue) }
        if writer.version >= 5 { writer.int64(append.logStartOffset.rawValue) }
        if writer.version >= 8 {
            try writer.length(0, "recordErrors")
            try writer.optionalString(nil, "errorMessage", mayBeNull: true)
        }
        if writer.isFlexible { writer.noTaggedFields() }
    }
}
