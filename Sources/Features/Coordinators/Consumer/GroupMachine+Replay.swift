internal import KafkaProtocol

/// Applies the records of consumer groups, both during replay and after an append.
extension GroupMachine {
    func apply(_ record: ConsumerGroupRecord, _ now: CoordinatorMoment) {
        let id = record.group
        if let group = consumerGroups[id] {
            group.apply(record)
            // When a group is deleted, the tombstone for its epoch record is written last. Remove the group
            // now.
            if case .group(_, nil) = record {
                consumerGroups[id] = nil
                if offsets.hasAny(of: id) { groups[id] = ClassicGroup(id, now) }
            }
            return
        }
        // Ignore a tombstone for a group that does not exist.
        guard record.hasValue else { return }
        let group = ConsumerGroup(id)
        group.apply(record)
        consumerGroups[id] = group
        groups[id] = nil
        streamsGroups.forget(id)
    }

    /// Installs a classic group that was converted from a consumer group: starts its members' sessions and
    /// schedules a rebalance.
    func adopt(_ group: ClassicGroup, _ now: CoordinatorMoment) {
        groups[group.id] = group
        for place in group.members.all.indices {
            touch(group, place, group.members[place].sessionTimeout, now)
        }
        schedule(.divide(group: group.id), at: now.monotonicMilliseconds)
    }
}

extension ConsumerGroupRecord {
    fileprivate var hasValue: Bool {
        switch self {
        case .group(_, let value): value != nil
        case .topics(_, let value): value != nil
        case .member(_, _, let value): value != nil
        case .targetEpoch(_, let value): value != nil
        case .target(_, _, let value): value != nil
        case .current(_, _, let value): value != nil
        case .pattern(_, _, let value): value != nil
        }
    }
}
