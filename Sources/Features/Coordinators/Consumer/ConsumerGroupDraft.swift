internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// Collects the changes that one request makes to a consumer group: the records to write, and the group's
/// state as it will be afterwards. The group itself changes only when the records are appended. A crash may
/// keep only the first few records, so they are ordered such that the state is valid after each one.
struct ConsumerGroupDraft {
    let group: ConsumerGroup
    private(set) var records: [GroupRecord]
    private(set) var epoch: Int32
    private(set) var targetEpoch: Int32
    private(set) var topics: NameDictionary<GroupTopic>
    private(set) var patterns: NameDictionary<NameSet>
    private(set) var isBumped = false
    private var changed: NameDictionary<ConsumerMember> = [:]
    private var removed: NameSet = []
    private var newTargets: NameDictionary<PartitionSet> = [:]
    private var nameCounts: NameDictionary<Int>
    private(set) var patternCounts: NameDictionary<Int>
    private var assignorCounts: NameDictionary<Int>

    /// - Parameter records: initial records, such as those that convert a classic group into this one.
    init(_ group: ConsumerGroup, _ records: [GroupRecord] = []) {
        self.group = group
        self.records = records
        epoch = group.epoch
        targetEpoch = group.targetEpoch
        topics = group.topics
        patterns = group.patterns
        nameCounts = group.nameCounts
        patternCounts = group.patternCounts
        assignorCounts = group.assignorCounts
    }

    private mutating func add(_ record: ConsumerGroupRecord) { records.append(.consumer(record)) }

    // MARK: Members

    subscript(id: String) -> ConsumerMember? {
        removed.contains(id) ? nil : changed[id] ?? group.members[id]
    }

    /// The members with the draft's changes applied, sorted by member ID.
    var members: [ConsumerMember] {
        var all = group.members
        for id in removed { all[id] = nil }
        for (id, member) in changed { all[id] = member }
        return all.sortedByID
    }

    /// Adds or updates a member's metadata and subscription, with a record if anything has changed.
    /// - Returns: whether the member is new or its subscription has changed.
    mutating func set(_ member: ConsumerMember) -> Bool {
        let old = self[member.id]
        changed[member.id] = member
        removed.remove(member.id)
        if let old, old.metadata == member.metadata { return false }
        if let old { count(old, -1) }
        count(member, 1)
        add(.member(group: group.id, member: member.id, member.metadata))
        guard let old else { return true }
        return old.topicNames != member.topicNames || old.pattern != member.pattern
    }

    /// Records a member's current assignment, epoch and state.
    mutating func setCurrent(_ member: ConsumerMember) {
        changed[member.id] = member
        add(.current(group: group.id, member: member.id, member.current))
    }

    mutating func remove(_ id: String) {
        guard let old = self[id] else { return }
        count(old, -1)
        changed[id] = nil
        removed.insert(id)
        add(.current(group: group.id, member: id, nil))
        add(.target(group: group.id, member: id, nil))
        add(.member(group: group.id, member: id, nil))
    }

    /// Replaces a static member by its rejoined instance, which usually has a new member ID. The new member
    /// takes over the old member's target assignment.
    mutating func replace(_ old: ConsumerMember, by new: ConsumerMember) {
        let target = target(of: old.id)
        if old.id != new.id { remove(old.id) }
        _ = set(new)
        if newTargets[new.id] != target || old.id != new.id { setTarget(new.id, target) }
        setCurrent(new)
    }

    private mutating func count(_ member: ConsumerMember, _ change: Int) {
        for name in member.topicNames { Self.add(change, to: &nameCounts, name) }
        if let pattern = member.pattern { Self.add(change, to: &patternCounts, pattern) }
        if let assignor = member.assignor { Self.add(change, to: &assignorCounts, assignor) }
    }

    private static func add(_ change: Int, to counts: inout NameDictionary<Int>, _ name: String) {
        let left = (counts[name] ?? 0) + change
        counts[name] = left > 0 ? left : nil
    }

    // MARK: Epochs and topics

    /// Increments the group epoch. Further calls on the same draft do nothing. As in Kafka, epoch 1 stands
    /// for a new group without members, so the first assignment has epoch 2.
    mutating func bump() {
        if isBumped { return }
        isBumped = true
        epoch = SerialNumber.next(after: max(epoch, 1))
        add(.group(group.id, ConsumerGroupMetadataValue(epoch: epoch)))
    }

    /// Whether the target assignment is of an earlier group epoch.
    var needsAssignment: Bool { SerialNumber.precedes(targetEpoch, epoch) }

    /// Records the topics that a regular expression matches.
    /// - Parameter names: the matching topics; nil deletes an expression that no member uses any more.
    mutating func setPattern(_ pattern: String, _ names: NameSet?, version: Int64, timestamp: Int64) {
        patterns[pattern] = names
        add(
            .pattern(
                group: group.id, pattern: pattern,
                names.map {
                    ConsumerGroupRegularExpressionValue(
                        topics: $0.sorted(), version: version, timestamp: timestamp)
                }))
    }

    /// Looks up the subscribed topics in the cluster metadata, and records them if they have changed.
    /// - Returns: whether the set of topics, their IDs or their partition counts have changed.
    mutating func updateTopics(_ environment: any GroupEnvironment) -> Bool {
        var names = NameSet(nameCounts.keys)
        for pattern in patternCounts.keys { names.formUnion(patterns[pattern] ?? []) }
        var next: NameDictionary<GroupTopic> = [:]
        for name in names { next[name] = environment.assignableTopic(named: name) }
        if next == topics { return false }
        topics = next
        typealias Topic = ConsumerGroupPartitionMetadataValue.TopicMetadata
        add(
            .topics(
                group.id,
                ConsumerGroupPartitionMetadataValue(
                    topics: next.values.sorted { $0.name < $1.name }.map {
                        Topic(topicID: $0.id, topicName: $0.name, numPartitions: $0.partitionCount)
                    })))
        return true
    }

    // MARK: Target assignment

    func target(of id: String) -> PartitionSet {
        newTargets[id] ?? group.targets[id] ?? PartitionSet()
    }

    /// The target without the topics that were hidden from the member after it was computed.
    func permittedTarget(of member: ConsumerMember) -> PartitionSet {
        guard let hidden = group.matches.hidden[member.id] else { return target(of: member.id) }
        let ids = Set(hidden.subtracting(NameSet(member.topicNames)).compactMap { topics[$0]?.id })
        return target(of: member.id).filter { topic, _ in !ids.contains(topic) }
    }

    private mutating func setTarget(_ id: String, _ target: PartitionSet) {
        newTargets[id] = target
        typealias Topic = ConsumerGroupTargetAssignmentMemberValue.TopicPartition
        add(
            .target(
                group: group.id, member: id,
                ConsumerGroupTargetAssignmentMemberValue(
                    topicPartitions: target.sorted.map {
                        Topic(topicID: $0.topic, partitions: $0.partitions)
                    })))
    }

    /// The assignor that most members request. Ties go to the name that sorts first.
    var preferredAssignor: String? {
        assignorCounts.max { ($0.value, ExactName($1.key)) < ($1.value, ExactName($0.key)) }?.key
    }

    /// Computes a new target assignment for the current group epoch, and records the targets that changed.
    mutating func assign(_ assignors: [ConsumerAssignor]) {
        let preferred = preferredAssignor.flatMap(ConsumerAssignor.init(rawValue:))
        let assignor = preferred.flatMap { assignors.contains($0) ? $0 : nil } ?? assignors.first ?? .uniform
        let members = members
        let subject = AssignmentSubject(members, topics, patterns, hidden: group.matches.hidden) {
            target(of: $0)
        }
        for (member, target) in zip(members, assignor.assign(subject))
        where newTargets[member.id] ?? group.targets[member.id] != target {
            setTarget(member.id, target)
        }
        targetEpoch = epoch
        add(.targetEpoch(group.id, ConsumerGroupTargetAssignmentMetadataValue(assignmentEpoch: epoch)))
    }

    // MARK: Conversion from a classic group

    /// Sets the initial group epoch and target epoch of a group that is converted from a classic group.
    mutating func begin(epoch: Int32) {
        self.epoch = epoch
        targetEpoch = epoch
        add(.group(group.id, ConsumerGroupMetadataValue(epoch: epoch)))
        add(.targetEpoch(group.id, ConsumerGroupTargetAssignmentMetadataValue(assignmentEpoch: epoch)))
    }

    /// Adds a member of the converted classic group, with its current assignment as its target.
    mutating func adopt(_ member: ConsumerMember) {
        _ = set(member)
        setTarget(member.id, member.assigned)
        setCurrent(member)
    }

    // MARK: Reconciliation

    /// Moves a member one step towards its target assignment, and records the change.
    ///
    /// - Parameter owned: the partitions that the member reports as owned; nil if it has not reported them.
    mutating func reconcile(_ member: ConsumerMember, owned: PartitionSet?) -> ConsumerMember {
        let next = Reconciliation(
            target: permittedTarget(of: member), epoch: targetEpoch, owned: owned,
            isFree: { [group, removed] topic, partition in
                group.owner(topic, partition).map { $0 == member.id || removed.contains($0) } ?? true
            }
        ).next(member)
        if next != member { setCurrent(next) }
        return next
    }
}
