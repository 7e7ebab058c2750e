public import RecordFormat

extension GroupOffset {
    /// A coordinator writes a commit as one batch, of at most 1 MiB by default.
    private static let commitByteCount = 512 << 10
    /// The bytes of an offset's record beside its names and its metadata, rounded up.
    private static let recordByteCount = 64

    /// Divides the offsets of a group into commits that are small enough for a coordinator.
    @_spi(Commands) public static func commits(of offsets: [(TopicPartition, GroupOffset)], group: String)
        -> [[TopicPartition: GroupOffset]]
    {
        let portions = offsets.portions(ofAtMost: commitByteCount) { partition, offset in
            recordByteCount + group.utf8.count + partition.topic.utf8.count + offset.metadata.utf8.count
        }
        return portions.map { Dictionary($0) { $1 } }
    }
}
