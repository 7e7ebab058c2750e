internal import Base
internal import KafkaProtocol

/// Offsets that nobody has use for go after a time; groups without members and offsets go with them.
extension GroupMachine {
    /// Looks after one group.
    ///
    ///     the group                           an offset's time runs from
    ///     only stores offsets                 its commit
    ///     has no members                      when the last one left, its commit where that is not known
    ///     is stable, of consumers             its commit, where no member reads the topic
    ///     anything else                       it does not
    ///
    /// A client may have said when its offset expires; then that counts, under the same conditions.
    func sweep(_ id: String, _ now: CoordinatorMoment, _ effects: inout Effects) {
        if let group = consumerGroups[id] { return sweep(group, now, &effects) }
        guard let group = groups[id] else { return }
        effects.isAtomic = false
        let all = offsets.sorted(of: id)
        let expired = all.filter {
            // A transaction is about to commit it anew.
            !offsets.hasPending($0.key)
                && (isExpired($0.key, $0.committed, group, now) || isLeftOver($0.key, $0.committed))
        }
        for (key, _) in expired { effects.records.append(.offset(key, nil)) }
        guard expired.count == all.count, group.state == .empty, group.pendingJoins.isEmpty,
            !offsets.hasPending(of: id)
        else { return }
        if group.isRecorded || !expired.isEmpty {
            effects.records.append(.classicGroup(id, nil))
        } else {
            // The log knows nothing of it.
            groups[id] = nil
        }
    }

    // MARK: Topics that are gone

    /// Whether an offset is of a topic that is not there any more, or was replaced by another of its name.
    func isOfDeletedTopic(_ name: String, _ committed: CommittedOffset) -> Bool {
        guard let topic = surroundings.topic(named: name) else { return true }
        return isOfAnother(topic, committed)
    }

    /// Whether an offset is of a topic that had the name before.
    func isOfAnother(_ topic: GroupTopic, _ committed: CommittedOffset) -> Bool {
        committed.topicID != .none && topic.id != committed.topicID
    }

    /// Deletes the offsets of topics that were deleted, of all groups.
    func forgetTopics(_ names: NameSet, _ effects: inout Effects) {
        effects.isAtomic = false
        for id in (Array(groups.keys) + consumerGroups.keys).sorted() {
            let topics = offsets.topics(of: id)
            for name in names.sorted() {
                for (partition, committed) in (topics[name] ?? [:]).sorted(by: { $0.key < $1.key })
                where isOfDeletedTopic(name, committed) {
                    let key = OffsetKey(group: id, topic: name, partition: partition)
                    effects.records.append(.offset(key, nil))
                }
            }
        }
    }

    /// What `forgetTopics` has missed, as nobody led the partition then. Offsets of topics that were never
    /// there are their committers' affair.
    func isLeftOver(_ key: OffsetKey, _ committed: CommittedOffset) -> Bool {
        committed.topicID != .none && isOfDeletedTopic(key.topic, committed)
    }

    private func isExpired(
        _ key: OffsetKey, _ committed: CommittedOffset, _ group: ClassicGroup, _ now: CoordinatorMoment
    ) -> Bool {
        let base: Int64
        switch group.state {
        case .empty:
            base =
                group.protocolType == nil
                ? committed.commitTimestamp : group.stateTimestamp ?? committed.commitTimestamp
        case .stable where group.usesConsumerProtocol:
            if group.subscribedTopics.contains(key.topic) { return false }
            base = committed.commitTimestamp
        default: return false
        }
        if let own = committed.expireTimestamp { return now.wallClockMilliseconds >= own }
        return now.age(of: base) >= settings.offsetsRetention
    }
}
