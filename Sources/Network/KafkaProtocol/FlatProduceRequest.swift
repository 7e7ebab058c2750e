internal import Base

/// A `ProduceRequest` as a broker reads it.
public struct FlatProduceRequest: FlatRequest, Sendable {
    typealias Whole = ProduceRequest

    /// What one partition is to get.
    public struct Batch: Hashable, Sendable {
        public let partition: Int32
        /// Where the records lie in the frame; nil for null.
        public let records: Range<Int>?

        public init(partition: Int32, records: Range<Int>?) {
            self.partition = partition
            self.records = records
        }
    }

    public private(set) var transactionalID: String?
    public private(set) var acks: Int16 = 0
    public private(set) var timeoutMilliseconds: Int32 = 0
    public var topics: [RequestedTopic] = []
    /// Of all topics, in their order.
    public private(set) var batches: [Batch] = []

    /// Without topics.
    public init() {}

    mutating func read(from reader: inout MessageReader) throws(ProtocolError) {
        topics.clearForReuse()
        batches.clearForReuse()
        transactionalID =
            reader.version >= 3 ? try reader.optionalString("transactionalID", mayBeNull: true) : nil
        acks = try reader.int16("acks")
        timeoutMilliseconds = try reader.int32("timeoutMilliseconds")
        for _ in 0..<(try reader.count(of: Whole.TopicProduceData.self, "topicData")) {
            let topic = try RequestedTopic(
                from: &reader, ("name", "partitionData"), Whole.PartitionProduceData.self,
                start: batches.count)
            for _ in topic.partitions {
                let partition = try reader.int32("index")
                let records = try reader.optionalRecords("records", mayBeNull: true)?.range
                batches.append(Batch(partition: partition, records: records))
                try reader.skipTaggedFields()
            }
            topics.append(topic)
            try reader.skipTaggedFields()
        }
        try reader.skipTaggedFields()
    }
}
