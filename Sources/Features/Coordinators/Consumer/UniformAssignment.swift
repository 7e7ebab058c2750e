internal import Base
internal import RecordFormat

/// The uniform assignor, which is balanced and sticky: a partition stays with its member unless the balance
/// requires a move.
///
/// Balanced means that no partition could move to another subscriber that has at least two partitions fewer
/// than the partition's owner. If all members have the same subscription, their partition counts therefore
/// differ by at most one.
struct UniformAssignment {
    private let subject: AssignmentSubject
    private(set) var result: [PartitionSet]
    /// How many partitions each member has.
    private var loads: [Int]
    /// The index of the owning member, by topic index and partition; nil if unassigned.
    private var owners: [[Int?]]
    private let readers: [[Int]]

    init(_ subject: AssignmentSubject) {
        self.subject = subject
        result = Array(repeating: PartitionSet(), count: subject.members.count)
        loads = Array(repeating: 0, count: subject.members.count)
        owners = subject.topics.map { Array(repeating: nil, count: Int($0.partitionCount)) }
        readers = subject.readers
        if subject.members.isEmpty { return }
        keep()
        if subject.subscriptions.count == 1 { trim() }
        fill()
        if subject.subscriptions.count > 1 { balance() }
    }

    private mutating func give(_ topic: Int, _ partition: Int, to member: Int) {
        owners[topic][partition] = member
        loads[member] += 1
        result[member].insert(subject.topics[topic].id, Int32(partition))
    }

    private mutating func unassignPartition(_ topic: Int, _ partition: Int) {
        guard let member = owners[topic][partition] else { return }
        owners[topic][partition] = nil
        loads[member] -= 1
        result[member].remove(subject.topics[topic].id, Int32(partition))
    }

    /// Gives each partition back to its previous owner, provided that the partition still exists and the
    /// owner still subscribes to the topic.
    private mutating func keep() {
        for (member, one) in subject.members.enumerated() {
            for topic in subject.subscriptions[one.subscription] {
                guard let partitions = one.previous.topics[subject.topics[topic].id] else { continue }
                for partition in partitions.sorted() {
                    let place = Int(partition)
                    guard owners[topic].indices.contains(place), owners[topic][place] == nil else { continue }
                    give(topic, place, to: member)
                }
            }
        }
    }

    /// Takes partitions away from members that have more than an even share. Used only if all members have
    /// the same subscription. If the partitions do not divide evenly, the members with the most keep one
    /// extra.
    private mutating func trim() {
        let total = subject.subscriptions[0].reduce(0) { $0 + owners[$1].count }
        let share = total / loads.count
        var larger = total % loads.count
        let places = Dictionary(
            uniqueKeysWithValues: subject.topics.enumerated().map { ($0.element.id, $0.offset) })
        let inOrder = loads.indices.sorted { (loads[$1], $0) < (loads[$0], $1) }
        for member in inOrder where loads[member] > share {
            let own = larger > 0 ? share + 1 : share
            larger -= larger > 0 ? 1 : 0
            var excess = loads[member] - own
            if excess <= 0 { continue }
            // Unassign from the end, so that the member keeps its lowest partitions.
            for (topic, partitions) in result[member].sorted.reversed() {
                guard let place = places[topic] else { continue }
                for partition in partitions.reversed() where excess > 0 {
                    unassignPartition(place, Int(partition))
                    excess -= 1
                }
            }
        }
    }

    /// Assigns each unassigned partition to the subscriber with the fewest partitions. Topics with few
    /// subscribers come first, because they have the least choice.
    private mutating func fill() {
        let topics = owners.indices.sorted { (readers[$0].count, $0) < (readers[$1].count, $1) }
        var queue = DeadlineQueue<Int>()
        for topic in topics where !readers[topic].isEmpty {
            let free = owners[topic].indices.filter { owners[topic][$0] == nil }
            if free.isEmpty { continue }
            // The queue orders the topic's subscribers by how many partitions they have. If all members have
            // the same subscription, build it only once and reuse it for all topics.
            if subject.subscriptions.count > 1 || queue.count == 0 {
                queue = DeadlineQueue()
                for member in readers[topic] { queue.add(member, at: Int64(loads[member])) }
            }
            for partition in free {
                guard let (member, _) = queue.takeDue(.max) else { break }
                give(topic, partition, to: member)
                queue.add(member, at: Int64(loads[member]))
            }
        }
    }

    /// Moves partitions to subscribers that have at least two fewer than the owner, until no such move is
    /// left. This terminates because each move lowers the sum of the squared loads.
    private mutating func balance() {
        var isChanged = true
        while isChanged {
            isChanged = false
            for topic in owners.indices where readers[topic].count > 1 {
                while moveOne(topic) { isChanged = true }
            }
        }
    }

    private mutating func moveOne(_ topic: Int) -> Bool {
        guard let poorest = readers[topic].min(by: { (loads[$0], $0) < (loads[$1], $1) }) else {
            return false
        }
        var richest: (member: Int, partition: Int)?
        for (partition, owner) in owners[topic].enumerated() {
            guard let owner, loads[owner] > loads[richest?.member ?? poorest] else { continue }
            richest = (owner, partition)
        }
        guard let richest, loads[richest.member] - loads[poorest] >= 2 else { return false }
        unassignPartition(topic, richest.partition)
        give(topic, richest.partition, to: poorest)
        return true
    }
}
