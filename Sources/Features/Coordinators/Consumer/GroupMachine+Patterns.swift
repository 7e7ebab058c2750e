internal import Base
internal import KafkaProtocol

/// Subscriptions by regular expression (KIP-848). The group records the matching topics that any subscriber
/// may describe, and each member is assigned only those that it may describe itself.
extension GroupMachine {
    /// Finds the topics that match a regular expression, unless a member uses it already. Throws if the
    /// expression is invalid or too costly.
    func resolve(_ pattern: String, _ draft: ConsumerGroupDraft) throws(GroupRefusal) {
        if draft.patternCounts[pattern] != nil { return }
        do throws(PatternError) {
            var compiled = try TopicPattern(pattern)
            draft.group.matches.topics[pattern] = try matchAllTopics(&compiled)
        } catch {
            throw GroupRefusal(
                .invalidRegularExpression,
                "SubscribedTopicRegex `\(pattern)` is not a valid regular expression: \(error).")
        }
    }

    private func matchAllTopics(_ pattern: inout TopicPattern) throws(PatternError) -> NameSet {
        let names = environment.topicNames
        workCount += names.count
        return try pattern.matches(among: names, costLimit: patternCostLimit)
    }

    /// Reports a change of ACLs. Each member's next heartbeat checks its permissions again.
    public func permissionsChanged() {
        for group in consumerGroups.values { group.matches.checkedMembers = [] }
    }

    /// Records the matching topics that a member may describe, and hides the others from it.
    /// - Returns: whether the group needs a new assignment.
    func checkPermissions(
        of member: ConsumerMember, _ caller: GroupCaller, _ draft: inout ConsumerGroupDraft,
        _ now: CoordinatorMoment
    ) -> Bool {
        guard let pattern = member.pattern else { return false }
        let group = draft.group
        matchChangedTopics(draft)
        if group.matches.checkedMembers.contains(member.id) { return false }
        let recorded = draft.patterns[pattern]
        let matching = group.matches.topics[pattern] ?? recorded ?? []
        workCount += matching.count
        let permitted: NameSet = caller.mayDescribeTopic.map { matching.filter($0) } ?? matching
        let hidden = (recorded ?? []).subtracting(permitted).intersection(matching)
        let names = permitted.union(hidden)
        if names != recorded {
            record(names, of: pattern, &draft, now)
            group.matches.checkedMembers = []
        }
        let regained = group.matches.hidden[member.id]?.subtracting(hidden) ?? []
        group.matches.setHidden(hidden, from: member.id)
        group.matches.checkedMembers.insert(member.id)
        return names != recorded || !regained.isEmpty
            || draft.permittedTarget(of: member) != draft.target(of: member.id)
    }

    /// Deletes the expressions that no member uses, and their topics that no subscriber may describe.
    func prunePatterns(_ draft: inout ConsumerGroupDraft, _ now: CoordinatorMoment) {
        let group = draft.group
        for pattern in draft.patterns.keys.sorted() where draft.patternCounts[pattern] == nil {
            draft.setPattern(pattern, nil, version: 0, timestamp: 0)
            group.matches.topics[pattern] = nil
        }
        var restricted: NameDictionary<[String]> = [:]
        for id in group.matches.hidden.keys {
            if let pattern = draft[id]?.pattern { restricted[pattern, default: []].append(id) }
        }
        for pattern in restricted.keys.sorted() {
            guard let ids = restricted[pattern], ids.count == draft.patternCounts[pattern] else { continue }
            let unused = group.matches.removeHidden(fromAll: ids)
            guard !unused.isEmpty, let names = draft.patterns[pattern] else { continue }
            record(names.subtracting(unused), of: pattern, &draft, now)
        }
    }

    private func record(
        _ names: NameSet, of pattern: String, _ draft: inout ConsumerGroupDraft, _ now: CoordinatorMoment
    ) {
        draft.setPattern(pattern, names, version: environment.version, timestamp: now.wallClockMilliseconds)
    }

    /// Matches the group's regular expressions against the topics that have changed.
    private func matchChangedTopics(_ draft: ConsumerGroupDraft) {
        let group = draft.group
        if group.changedNames?.isEmpty == true { return }
        for pattern in draft.patternCounts.keys {
            // Skip an expression that does not compile. If Kafka ran this cluster before, it may have stored
            // an expression with syntax that dmq does not support.
            guard var compiled = try? TopicPattern(pattern) else { continue }
            let known = group.matches.topics[pattern]
            var names = known ?? []
            if known != nil, let changed = group.changedNames {
                for name in changed.joined() {
                    workCount += 1
                    let matches = environment.topic(named: name) != nil && compiled.matches(name)
                    if matches { names.insert(name) } else { names.remove(name) }
                }
            } else {
                let all = try? matchAllTopics(&compiled)
                names = all ?? known ?? draft.patterns[pattern] ?? []
            }
            guard names != known else { continue }
            group.matches.topics[pattern] = names
            group.matches.checkedMembers = []
        }
        group.changedNames = []
    }
}
