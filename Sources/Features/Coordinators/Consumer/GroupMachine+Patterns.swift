internal import Base
internal import KafkaProtocol

/// Subscriptions by regular expression (KIP-848). The coordinator resolves them, so that all members agree on
/// the matching topics.
extension GroupMachine {
    /// Finds and records the topics that match a regular expression, unless the group already knows it.
    /// Throws if the expression is invalid or too costly.
    func resolve(
        _ pattern: String, _ draft: inout ConsumerGroupDraft, _ now: CoordinatorMoment
    ) throws(GroupRefusal) {
        if draft.patterns[pattern] != nil { return }
        do throws(PatternError) {
            var compiled = try TopicPattern(pattern)
            let names = try compiled.matches(among: countedTopicNames())
            draft.setPattern(
                pattern, names, version: environment.version, timestamp: now.wallClockMilliseconds)
        } catch {
            throw GroupRefusal(
                .invalidRegularExpression,
                "SubscribedTopicRegex `\(pattern)` is not a valid regular expression: \(error).")
        }
    }

    private func countedTopicNames() -> [String] {
        let names = environment.topicNames
        workCount += names.count
        return names
    }

    /// Matches the group's regular expressions against the topics that have changed, and deletes the
    /// expressions that no member uses.
    func updatePatterns(_ draft: inout ConsumerGroupDraft, _ now: CoordinatorMoment) {
        for pattern in draft.patterns.keys.sorted() where draft.patternCounts[pattern] == nil {
            draft.setPattern(pattern, nil, version: 0, timestamp: 0)
        }
        if draft.group.changedNames?.isEmpty == true { return }
        for pattern in draft.patternCounts.keys.sorted() {
            // Skip an expression that does not compile. If Kafka ran this cluster before, it may have stored
            // an expression with syntax that dmq does not support.
            guard var compiled = try? TopicPattern(pattern) else { continue }
            let known = draft.patterns[pattern]
            var names = known ?? []
            if known != nil, let changed = draft.group.changedNames {
                for name in changed.joined() {
                    workCount += 1
                    let matches = environment.topic(named: name) != nil && compiled.matches(name)
                    if matches { names.insert(name) } else { names.remove(name) }
                }
            } else {
                guard let all = try? compiled.matches(among: countedTopicNames()) else { continue }
                names = all
            }
            guard names != known else { continue }
            draft.setPattern(
                pattern, names, version: environment.version, timestamp: now.wallClockMilliseconds)
        }
    }
}
