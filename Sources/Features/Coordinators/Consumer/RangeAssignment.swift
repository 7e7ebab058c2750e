internal import Base
internal import RecordFormat

/// The range assignor. For each topic, gives each subscriber one contiguous range of partitions, static
/// members first. If the partitions do not divide evenly, the first subscribers get one more.
enum RangeAssignment {
    static func assign(_ subject: AssignmentSubject) -> [PartitionSet] {
        var result = Array(repeating: PartitionSet(), count: subject.members.count)
        for (topic, readers) in zip(subject.topics, subject.readers) where !readers.isEmpty {
            let inOrder = readers.sorted { isBefore(subject.members[$0], subject.members[$1]) }
            let count = Int(topic.partitionCount)
            var first = 0
            for (place, member) in inOrder.enumerated() {
                let own = count / inOrder.count + (place < count % inOrder.count ? 1 : 0)
                for partition in first..<(first + own) {
                    result[member].insert(topic.id, Int32(partition))
                }
                first += own
            }
        }
        return result
    }

    /// Orders static members first, by instance ID, so that they get the same ranges after a restart.
    private static func isBefore(
        _ left: AssignmentSubject.Member, _ right: AssignmentSubject.Member
    ) -> Bool {
        switch (left.instanceID, right.instanceID) {
        case (let left?, let right?): left < right
        case (.some, nil): true
        case (nil, .some): false
        case (nil, nil): left.id < right.id
        }
    }
}
