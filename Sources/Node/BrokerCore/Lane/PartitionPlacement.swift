internal import Base
package import RecordFormat

/// Which lane a partition belongs to. Each lane has a copy, so a look-up needs no lock.
///
/// A hash puts the partitions of a topic on one lane after the other. Only the exceptions are stored, which
/// come from `LanePlanner` and from moves.
package struct PartitionPlacement: Sendable {
    /// The partitions of a topic that are not on the lane of their hash.
    private struct Exceptions {
        /// By partition number; `noException` for the others. Small, because each lane has them all.
        var lanes: [Int16] = []
        var count = 0

        mutating func set(_ lane: Int16, at number: Int) {
            if number >= lanes.count { lanes += repeatElement(noException, count: number + 1 - lanes.count) }
            count += (lane == noException ? 0 : 1) - (lanes[number] == noException ? 0 : 1)
            lanes[number] = lane
        }
    }

    private static let noException: Int16 = -1

    let laneCount: Int
    /// Counts the changes.
    private(set) var version = 0
    private var exceptions: NameDictionary<Exceptions> = [:]
    /// One bit for the hash of each exception, so that other partitions need no look-up while there are few.
    private var filter: UInt64 = 0

    init(laneCount: Int) { self.laneCount = laneCount }

    /// Inlined, so that the table is not even retained while there is no exception.
    @inline(__always)
    package func lane(of partition: TopicPartition) -> Int {
        if laneCount == 1 { return 0 }
        let hash = Self.hash(partition, laneCount)
        if filter & Self.bit(hash) != 0, let lane = exception(for: partition) { return lane }
        return Int(hash % UInt64(laneCount))
    }

    private func exception(for partition: TopicPartition) -> Int? {
        let number = Int(partition.partition)
        guard let lanes = exceptions[partition.topic]?.lanes, lanes.indices.contains(number) else {
            return nil
        }
        return lanes[number] == Self.noException ? nil : Int(lanes[number])
    }

    /// The lane of a partition without an exception.
    static func hashedLane(of partition: TopicPartition, laneCount: Int) -> Int {
        Int(hash(partition, laneCount) % UInt64(laneCount))
    }

    mutating func move(_ partition: TopicPartition, to lane: Int) {
        let isHashed = lane == Self.hashedLane(of: partition, laneCount: laneCount)
        // Taken out, so that the list is changed in place.
        var own = exceptions.removeValue(forKey: partition.topic) ?? Exceptions()
        own.set(isHashed ? Self.noException : Int16(lane), at: Int(partition.partition))
        if own.count > 0 { exceptions[partition.topic] = own }
        filter = exceptions.isEmpty ? 0 : filter | Self.bit(Self.hash(partition, laneCount))
        version += 1
    }

    private static func bit(_ hash: UInt64) -> UInt64 { 1 &<< (hash % 64) }

    /// Up to this many lanes the hash is that of release 0.5.0, and `LanePlanner` reaches all lanes anyway.
    private static let unmixedLaneLimit = 8

    private static func hash(_ partition: TopicPartition, _ laneCount: Int) -> UInt64 {
        // FNV-1a.
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        // Through a span: the string's own iterator takes 30 instructions for each byte.
        let topic = partition.topic
        let bytes = topic.utf8.span
        for index in bytes.indices { hash = (hash ^ UInt64(bytes[index])) &* 0x100_0000_01B3 }
        // Without this, names that differ only in their last bytes have the same lane of 16, 32 or 64.
        if laneCount > unmixedLaneLimit { hash = (hash ^ hash >> 32) &* 0x9E37_79B9_7F4A_7C15 }
        return hash >> 32 &+ UInt64(UInt32(bitPattern: partition.partition))
    }
}
