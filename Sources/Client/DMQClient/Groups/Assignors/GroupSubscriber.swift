internal import RecordFormat

/// A member of a classic group as the leader sees it, which assigns the partitions.
struct GroupSubscriber: Equatable {
    let id: String
    /// `group.instance.id` of a static member.
    var instanceID: String?
    let topics: NameSet
    /// The partitions that it had before this rebalance.
    var owned: Set<TopicPartition> = []
    /// The generation in which it had them; -1 if it does not say.
    var generation: Int32 = -1

    /// Kafka's order: static members first, so that they keep their partitions when others come and go.
    static func precedes(_ left: GroupSubscriber, _ right: GroupSubscriber) -> Bool {
        switch (left.instanceID, right.instanceID) {
        case (let left?, let right?): left < right
        case (nil, nil): left.id < right.id
        case (let instance, _): instance != nil
        }
    }
}

/// The partitions of each member, by member ID. Members without partitions have an empty set.
typealias GroupPartitions = NameDictionary<Set<TopicPartition>>
