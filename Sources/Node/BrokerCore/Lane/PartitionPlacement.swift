package import RecordFormat

/// Which lane a partition belongs to. At the start a hash decides, which puts the partitions of a topic on
/// one lane after the other. Moves add exceptions.
///
/// An exception outlives its topic: the lane that is deleting a log has to create the next one of that name.
package struct PartitionPlacement: Sendable {
    let laneCount: Int
    /// Counts the changes.
    private(set) var version = 0
    private var moved: [TopicPartition: Int] = [:]
    /// One bit for the hash of each moved partition, so that most others need no look-up.
    private var filter: UInt64 = 0

    /// The number of exceptions from which on no further partition moves.
    private static let exceptionLimit = 1 << 16

    init(laneCount: Int) { self.laneCount = laneCount }

    /// Inlined, so that the table is not even retained while no partition has moved.
    @inline(__always)
    package func lane(of partition: TopicPartition) -> Int {
        if laneCount == 1 { return 0 }
        let hash = Self.hash(partition)
        if filter & Self.bit(hash) != 0, let lane = moved[partition] { return lane }
        return Int(hash % UInt64(laneCount))
    }

    func hasRoom(for partition: TopicPartition) -> Bool {
        moved.count < Self.exceptionLimit || moved[partition] != nil
    }

    mutating func move(_ partition: TopicPartition, to lane: Int) {
        let hash = Self.hash(partition)
        moved[partition] = lane == Int(hash % UInt64(laneCount)) ? nil : lane
        filter = moved.isEmpty ? 0 : filter | Self.bit(hash)
        version += 1
    }

    private static func bit(_ hash: UInt64) -> UInt64 { 1 &<< (hash % 64) }

    private static func hash(_ partition: TopicPartition) -> UInt64 {
        // FNV-1a.
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        // Through a span: the string's own iterator takes 30 instructions for each byte.
        let topic = partition.topic
        let bytes = topic.utf8.span
        for index in bytes.indices { hash = (hash ^ UInt64(bytes[index])) &* 0x100_0000_01B3 }
        return hash >> 32 &+ UInt64(UInt32(bitPattern: partition.partition))
    }
}
