internal import Base
internal import RecordFormat

/// The assignor of share groups. Every subscriber gets all partitions of a topic, so that no record waits for
/// a busy or dead member while another is idle.
///
/// Beyond `pairLimit`, all partitions get the same number of members, and each subscriber gets at least one
/// partition. Members then keep their partitions as far as the balance allows.
enum ShareAssignment {
    static let name = "simple"

    /// The most pairs of member and partition in a topic. Each fetch visits all partitions of its member.
    static let pairLimit = 20_000

    /// - Parameter subscriptions: the names of topics, by member.
    static func assign(
        _ topics: [GroupTopic], to subscriptions: NameDictionary<NameSet>,
        previous: NameDictionary<PartitionSet>
    ) -> NameDictionary<PartitionSet> {
        var result = subscriptions.mapValues { _ in PartitionSet() }
        for topic in topics where topic.partitionCount > 0 {
            let members = subscriptions.filter { $0.value.contains(topic.name) }.keys.sorted()
            let count = Int(topic.partitionCount)
            let shares: [Set<Int32>] =
                count * members.count <= pairLimit
                ? Array(repeating: Set(0..<topic.partitionCount), count: members.count)
                : divide(count, members.map { previous[$0]?.topics[topic.id] ?? [] })
            for (member, share) in zip(members, shares) {
                for partition in share { result[member]?.insert(topic.id, partition) }
            }
        }
        return result
    }

    /// - Parameter previous: the partitions that each member has had.
    static func divide(_ partitionCount: Int, _ previous: [Set<Int32>]) -> [Set<Int32>] {
        if previous.isEmpty { return [] }
        let sharing = (previous.count + partitionCount - 1) / partitionCount
        let quota = sharing * partitionCount / previous.count
        var extraCount = sharing * partitionCount % previous.count
        var vacancies = [Int](repeating: sharing, count: partitionCount)
        var shares: [Set<Int32>] = previous.map { had in
            let open = had.sorted().filter { vacancies.indices.contains(Int($0)) && vacancies[Int($0)] > 0 }
            let kept = open.prefix(extraCount > 0 ? quota + 1 : quota)
            if kept.count > quota { extraCount -= 1 }
            for partition in kept { vacancies[Int(partition)] -= 1 }
            return Set(kept)
        }
        for (partition, count) in zip(Int32(0)..., vacancies) {
            for _ in 0..<count {
                let candidates = shares.indices.filter { !shares[$0].contains(partition) }
                guard let member = candidates.min(by: { shares[$0].count < shares[$1].count }) else { break }
                shares[member].insert(partition)
            }
        }
        return shares
    }
}
