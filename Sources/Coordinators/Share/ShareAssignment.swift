internal import Base
internal import RecordFormat

/// The assignor of share groups. In each topic, all partitions get the same number of members, and each
/// subscriber gets at least one partition. Members keep their partitions as far as the balance allows.
enum ShareAssignment {
    static let name = "simple"

    /// - Parameter subscriptions: the names of topics, by member.
    static func assign(
        _ topics: [GroupTopic], to subscriptions: NameDictionary<NameSet>,
        previous: NameDictionary<PartitionSet>
    ) -> NameDictionary<PartitionSet> {
        var result = subscriptions.mapValues { _ in PartitionSet() }
        for topic in topics where topic.partitionCount > 0 {
            let members = subscriptions.filter { $0.value.contains(topic.name) }.keys.sorted()
            let shares = divide(
                Int(topic.partitionCount), members.map { previous[$0]?.topics[topic.id] ?? [] })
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
