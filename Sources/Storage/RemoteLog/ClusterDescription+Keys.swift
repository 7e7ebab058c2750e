extension ClusterDescription.Topic {
    /// The keys of each partition; none if the topic is not tiered.
    public var partitionKeys: [PartitionKeys] {
        guard let folder else { return [] }
        return (0..<partitionCount).map { PartitionKeys(folder: folder, partition: $0) }
    }
}
