/// Maps a group ID or transactional ID to a partition of the coordinator's internal topic.
public enum GroupPartition {
    /// The partition for a group ID or transactional ID, computed from Java's string hash as in Kafka.
    ///
    /// - Parameter count: the number of partitions of the topic, at least 1.
    public static func partition(of name: String, count: Int32) -> Int32 {
        var hash: Int32 = 0
        for unit in name.utf16 { hash = hash &* 31 &+ Int32(unit) }
        return (hash == .min ? 0 : abs(hash)) % count
    }
}
