public import RecordFormat

/// A record for which `ProducerConfiguration.partitioner` chooses a partition.
public struct PartitionerInput: Sendable {
    public let topic: String
    public let key: [UInt8]?
    public let value: [UInt8]?
    public let headers: [RecordHeader]
    /// The number of the topic's partitions, at least 1.
    public let partitionCount: Int32
    /// The partitions that have a leader, as far as the producer knows; may be empty.
    public let availablePartitions: [Int32]
}
