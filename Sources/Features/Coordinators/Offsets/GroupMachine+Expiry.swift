internal import Base
internal import KafkaProtocol

/// Expiry of committed offsets, and deletion of groups that have neither members nor offsets.
extension GroupMachine {
    /// Deletes a group's expired offsets, and the group itself if it is empty and has no offsets left.
    ///
    /// An offset expires when its commit is older than the retention time, and its group has no use for it:
    /// - A group that only stores offsets needs nothing more.
    /// - A group whose members have all left must have been empty for the retention time.
    /// - A group of consumers must not subscribe to the topic, and must have been unchanged for a while.
    /// - In any other group, and while a classic group rebalances, offsets do not expire.
    ///
    /// If the client set an expiry time, that replaces these times for an offset that can expire.
    func sweep(_ id: String, _ now: CoordinatorMoment, _ effects: inout Effects) {
        if let group = heartbeatGroup(id) { return sweep(group, now, &effects) }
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

    private func sweep(_ group: any HeartbeatGroup, _ now: CoordinatorMoment, _ effects: inout Effects) {
        effects.isAtomic = false
        let all = offsets.sorted(of: group.id)
        let expired = all.filter { key, committed in
            if offsets.hasPending(key) { return false }
            if isLeftOver(key, committed) { return true }
            return !group.isSubscribed(to: key.topic)
                && isOverdue(key, committed, groupChange: group.changeTimestamp, isEmpty: group.isEmpty, now)
        }
        for (key, _) in expired { effects.records.append(.offset(key, nil)) }
        guard expired.count == all.count, group.isEmpty, !offsets.hasPending(of: group.id) else {
            return
        }
        effects.records += group.deletion
    }

    // MARK: Deleted topics

    /// Whether an offset's topic no longer exists, or has been recreated with the same name.
    func isOfDeletedTopic(_ name: String, _ committed: CommittedOffset) -> Bool {
        guard let topic = environment.topic(named: name) else { return true }
        return isOfAnother(topic, committed)
    }

    /// Whether an offset was committed for an earlier topic with the same name and a different ID.
    func isOfAnother(_ topic: GroupTopic, _ committed: CommittedOffset) -> Bool {
        committed.topicID != .none && topic.id != committed.topicID
    }

    /// Deletes all groups' offsets of the named topics, if these were deleted or recreated. An offset
    /// without a topic ID belongs to the deleted topic, because later commits wait behind this request.
    func forgetTopics(_ names: NameSet, _ effects: inout Effects) {
        effects.isAtomic = false
        workCount += groupCount
        for id in committingGroupIDs.sorted() {
            let topics = offsets.topics(of: id)
            let deleted = topics.keys(among: names).sorted()
            // `sweep` recognizes the others by their topic IDs, a group at a time.
            let leavesRest = effects.records.count >= Self.forgottenAtOnceCount
            if leavesRest, !deleted.isEmpty { unswept.append(id) }
            for name in deleted {
                let due = (topics[name] ?? [:]).filter {
                    $0.value.topicID == .none || !leavesRest && isOfDeletedTopic(name, $0.value)
                }
                for partition in due.keys.sorted() {
                    effects.records.append(
                        .offset(OffsetKey(group: id, topic: name, partition: partition), nil))
                }
            }
        }
    }

    private static let forgottenAtOnceCount = 500

    /// Whether an offset belongs to a deleted topic. Such offsets are normally removed with the topic, but
    /// they remain if their partition of `__consumer_offsets` had no leader at that time. Returns false for
    /// an offset without a topic ID, because it may have been committed for a topic that does not exist yet.
    func isLeftOver(_ key: OffsetKey, _ committed: CommittedOffset) -> Bool {
        committed.topicID != .none && isOfDeletedTopic(key.topic, committed)
    }

    /// Offsets in mirrored topics do not expire: a mirror cannot renew them while its source is away, which
    /// is when they are needed. Nor can consumers renew those of a deleted topic that may come back.
    private func neverExpires(_ key: OffsetKey) -> Bool {
        environment.isMirrored(topic: key.topic) || environment.isDeleted(topic: key.topic)
    }

    private func isExpired(
        _ key: OffsetKey, _ committed: CommittedOffset, _ group: ClassicGroup, _ now: CoordinatorMoment
    ) -> Bool {
        let isEmpty = group.state == .empty
        guard isEmpty || group.state == .stable && group.usesConsumerProtocol else { return false }
        let change = group.protocolType == nil ? nil : group.stateTimestamp
        return isOverdue(key, committed, groupChange: change, isEmpty: isEmpty, now)
            && !group.subscribedTopics.contains(key.topic)
    }

    /// How long a group with members must be unchanged before it loses offsets, unless the retention time is
    /// shorter. The only reader of a topic may just be restarting. With the whole retention time, a group
    /// that is deployed each week would never lose the offsets of topics that it has given up.
    private static let settlingMilliseconds: Int64 = 3_600_000

    /// Whether an offset has expired, provided that no member subscribes to its topic.
    /// - Parameter groupChange: when the group's members last changed; nil if that is unknown.
    private func isOverdue(
        _ key: OffsetKey, _ committed: CommittedOffset, groupChange: Int64?, isEmpty: Bool,
        _ now: CoordinatorMoment
    ) -> Bool {
        if neverExpires(key) { return false }
        if let own = committed.expireTimestamp { return now.hasExpired(own) }
        let retention = settings.offsetsRetention
        let wait = isEmpty ? retention : min(retention, Self.settlingMilliseconds)
        if let groupChange, !now.hasExpired(groupChange, after: wait) { return false }
        return now.hasExpired(committed.commitTimestamp, after: retention)
    }
}
