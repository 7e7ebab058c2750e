internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// The state of a consumer group, with Kafka's names. It is derived from the group's epochs and members.
enum ConsumerGroupState: String, CaseIterable, Sendable {
    /// There are no members.
    case empty = "Empty"
    /// The group epoch is ahead of the target assignment, which has to be computed again.
    case assigning = "Assigning"
    /// Some members have not reached their target assignment yet.
    case reconciling = "Reconciling"
    case stable = "Stable"
}

/// A consumer group of the KIP-848 protocol, in which the coordinator assigns the partitions. The group's
/// persistent state changes only through records. A request builds the records in a `ConsumerGroupDraft`, and
/// they are applied to the group once they are appended to the log.
///
/// There are three kinds of epoch. The group epoch increases when members, subscriptions or topics change.
/// The target epoch is the group epoch for which the target assignment was computed. A member's epoch is the
/// target epoch that the member has reached.
final class ConsumerGroup {
    let id: String
    private(set) var epoch: Int32 = 0
    /// The group epoch for which the target assignment was computed.
    private(set) var targetEpoch: Int32 = 0
    var changeTimestamp: Int64 = 0
    private(set) var members: NameDictionary<ConsumerMember> = [:]
    /// IDs of static members by their instance IDs.
    private(set) var staticMembers: NameDictionary<String> = [:]
    /// The target assignment of each member, by member ID.
    private(set) var targets: NameDictionary<PartitionSet> = [:]
    /// The subscribed topics as last recorded, by name. The target assignment is computed from them.
    private(set) var topics: NameDictionary<GroupTopic> = [:]
    /// The topic names that each subscribed regular expression matches.
    private(set) var patterns: NameDictionary<NameSet> = [:]
    /// The number of members that subscribe to each regular expression. `nameCounts` holds the same numbers
    /// for topic names.
    private(set) var patternCounts: NameDictionary<Int> = [:]
    private(set) var nameCounts: NameDictionary<Int> = [:]
    private(set) var assignorCounts: NameDictionary<Int> = [:]
    private(set) var classicCount = 0
    /// The number of classic members that support each protocol (client-side assignor).
    private(set) var classicProtocolCounts: NameDictionary<Int> = [:]
    /// The ID of the member that owns each partition, including partitions that it is still revoking.
    private var owners: [TopicID: [Int32: String]] = [:]

    // The following state is kept only in memory, not in records.

    /// Whether subscribed topics may have changed since the group last looked them up.
    var hasStaleTopics = true
    /// The topics that were created, deleted or changed since the group's regular expressions were last
    /// matched. Only these names need to be matched again. Nil means that all topics must be matched.
    /// Each change has one set, whose storage all groups share.
    var changedNames: [NameSet]?
    var matches = PatternMatches()

    init(_ id: String) { self.id = id }

    /// When the target assignment was last computed, in monotonic milliseconds; nil if unknown.
    var lastAssignment: Int64?

    /// Makes the next heartbeat look up the subscribed topics and check the assignment again. Called when the
    /// group's records could not be appended, because the results of the last check were lost with them.
    func forgetDecisions() {
        hasStaleTopics = true
        changedNames = nil
        matches = PatternMatches()
        lastAssignment = nil
    }

    var state: ConsumerGroupState {
        if members.isEmpty { return .empty }
        if SerialNumber.precedes(targetEpoch, epoch) { return .assigning }
        return members.values.allSatisfy { $0.isReconciled(to: targetEpoch) } ? .stable : .reconciling
    }

    /// The ID of the member that owns a partition or is still revoking it; nil if the partition is free.
    func owner(_ topic: TopicID, _ partition: Int32) -> String? { owners[topic]?[partition] }

    /// Whether any member subscribes to the topic, by name or by regular expression.
    func isSubscribed(to topic: String) -> Bool {
        nameCounts[topic] != nil
            || patterns.contains { patternCounts[$0.key] != nil && $0.value.contains(topic) }
    }

    /// The assignor that most members request. Ties go to the name that sorts first.
    var preferredAssignor: String? {
        assignorCounts.max { ($0.value, ExactName($1.key)) < ($1.value, ExactName($0.key)) }?.key
    }

    // MARK: Records

    func apply(_ record: ConsumerGroupRecord) {
        switch record {
        case .group(_, let value): epoch = value?.epoch ?? 0
        case .topics(_, let value):
            topics = [:]
            for topic in value?.topics ?? [] {
                topics[topic.topicName] = GroupTopic(
                    name: topic.topicName, id: topic.topicID, partitionCount: topic.numPartitions)
            }
        case .member(_, let id, let value): set(id, value)
        case .targetEpoch(_, let value): targetEpoch = value?.assignmentEpoch ?? 0
        case .target(_, let id, let value):
            targets[id] = value.map { PartitionSet($0.topicPartitions.map { ($0.topicID, $0.partitions) }) }
        case .current(_, let id, let value): setCurrent(id, value)
        case .pattern(_, let pattern, let value): patterns[pattern] = value.map { NameSet($0.topics) }
        }
    }

    private func set(_ id: String, _ value: ConsumerGroupMemberMetadataValue?) {
        let old = members[id]
        if let old { count(old, -1) }
        guard let value else {
            if let old {
                release(old)
                forgetInstance(old)
            }
            members[id] = nil
            matches.forget(id)
            return
        }
        var member = old ?? ConsumerMember(id: id)
        member.applyMetadata(value)
        count(member, 1)
        if let old, old.instanceID != member.instanceID { forgetInstance(old) }
        if let instance = member.instanceID { staticMembers[instance] = id }
        members[id] = member
    }

    private func forgetInstance(_ member: ConsumerMember) {
        guard let instance = member.instanceID, staticMembers[instance] == member.id else { return }
        staticMembers[instance] = nil
    }

    private func setCurrent(_ id: String, _ value: ConsumerGroupCurrentMemberAssignmentValue?) {
        // A tombstone for a member that is already removed needs no action.
        guard var member = members[id] else {
            guard let value else { return }
            // The member is not known yet, so create it. After log compaction, a member's assignment record
            // can come before its metadata record.
            var early = ConsumerMember(id: id)
            early.applyAssignment(value)
            count(early, 1)
            members[id] = early
            return claim(early)
        }
        release(member)
        member.applyAssignment(value)
        members[id] = member
        claim(member)
    }

    private func claim(_ member: ConsumerMember) {
        for (topic, partitions) in member.held.topics {
            for partition in partitions { owners[topic, default: [:]][partition] = member.id }
        }
    }

    private func release(_ member: ConsumerMember) {
        for (topic, partitions) in member.held.topics {
            for partition in partitions where owners[topic]?[partition] == member.id {
                owners[topic]?[partition] = nil
            }
            if owners[topic]?.isEmpty == true { owners[topic] = nil }
        }
    }

    private func count(_ member: ConsumerMember, _ change: Int) {
        for name in member.topicNames { Self.add(change, to: &nameCounts, name) }
        if let pattern = member.pattern { Self.add(change, to: &patternCounts, pattern) }
        if let assignor = member.assignor { Self.add(change, to: &assignorCounts, assignor) }
        guard let classic = member.classic else { return }
        classicCount += change
        for name in NameSet(classic.supportedProtocols.map(\.name)) {
            Self.add(change, to: &classicProtocolCounts, name)
        }
    }

    private static func add(_ change: Int, to counts: inout NameDictionary<Int>, _ name: String) {
        let left = (counts[name] ?? 0) + change
        counts[name] = left > 0 ? left : nil
    }

    // MARK: Deletion

    /// The tombstones that delete all of this group's records. They are written when the group is deleted or
    /// converted to a classic group.
    var tombstones: [ConsumerGroupRecord] {
        let ids = members.keys.sorted()
        let targeted: [String] = NameSet(ids).union(targets.keys).sorted()
        let expressions: [String] = patterns.keys.sorted()
        return ids.map { .current(group: id, member: $0, nil) }
            + targeted.map { .target(group: id, member: $0, nil) }
            + [.targetEpoch(id, nil)] + ids.map { .member(group: id, member: $0, nil) }
            + [.topics(id, nil)] + expressions.map { .pattern(group: id, pattern: $0, nil) }
            + [.group(id, nil)]
    }
}
