internal import Base
internal import KafkaProtocol

/// Expiry of committed offsets, and deletion of groups that have neither members nor offsets.
extension GroupMachine {
    /// Deletes a group's expired offsets, and the group itself if it is empty and has no offsets left.
    ///
    ///     the group                    an offset's retention time starts
    ///     only stores offsets          at its commit
    ///     has no members               when the last member left, or at its commit if that is unknown
    ///     is stable, of consumers      at its commit, if no member subscribes to the topic
    ///     any other                    never: the offset does not expire
    ///
    /// An expiry time set by the client replaces the retention time, under the same conditions.
    func sweep(_ id: String, _ now: CoordinatorMoment, _ effects: inout Effects) {
        if let group = consumerGroups[id] { return sweep(group, now, &effects) }
        guard let group = groups[id] else { return }
        effects.isAtomic = false
        let all = offsets.sorted(of: id)
        let expired = all.filter {
            // Keep an offset that an open transaction is about to overwrite.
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
            // The log has no record of the group, so no tombstone is needed.
            groups[id] = nil
        }
    }

    // MARK: Deleted topics

    /// Whether an offset's topic no longer exists, or has been recreated with the same name.
    func isOfDeletedTopic(_ name: String, _ committed: CommittedOffset) -> Bool {
        guard let topic = surroundings.topic(named: name) else { return true }
        return isOfAnother(topic, committed)
    }

    /// Whether an offset was committed for an earlier topic with the same name and a different ID.
    func isOfAnother(_ topic: GroupTopic, _ committed: CommittedOffset) -> Bool {
        committed.topicID != .none && topic.id != committed.topicID
    }

    /// Deletes all groups' offsets of the named topics, if these were deleted or recreated.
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

    /// Whether an offset belongs to a deleted topic that `forgetTopics` missed because the coordinator's
    /// partition had no leader then. Offsets without a topic ID are kept: their topic may never have existed.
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
