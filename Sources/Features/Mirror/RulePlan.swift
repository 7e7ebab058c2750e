internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat
internal import Security

/// Adds the source's ACLs for a mirror's topics and groups and for transactional IDs, and removes those of
/// the mirror that the source has revoked. A permission always comes with the denials that limit it.
struct RulePlan {
    private typealias Pattern = AccessControlEntry.Pattern

    private let view: MirrorView
    private let present: AccessControlImage
    private let topicFilter: NameFilter
    private let groupFilter: NameFilter
    private let following: NameSet
    private let promoted: NameSet
    /// The topics of this cluster that are not the mirror's.
    private let unrelated: NameSet

    /// Further ones come with the next plan.
    private static let rulesPerUpdate = 2_000

    init(_ view: MirrorView, adding new: [String], _ metadata: MetadataImage) {
        self.view = view
        present = metadata.accessControl
        (topicFilter, groupFilter) = (view.mirror.topicFilter, view.mirror.groupFilter)
        following = NameSet(view.topics.filter(\.stage.follows).map(\.name) + new)
        promoted = NameSet(view.topics.filter { !$0.stage.follows }.map(\.name))
        unrelated = NameSet(metadata.topics.all.map(\.name).filter { InternalTopic(name: $0) == nil })
            .subtracting(view.topics.map(\.name))
    }

    func update(_ response: DescribeACLsResponse) -> UpdateMirrorRequest? {
        let source = SourceRules(response)
        var wanted: [AccessControlEntry] = []
        for (pattern, entries) in source.resources {
            for copy in copies(of: pattern) { wanted += entries.map { $0.moved(to: copy) } }
        }
        let (kept, removed) = sortCopies(source, wanted: Set(wanted))
        wanted += denials(source, limiting: (wanted + kept).filter { !$0.isDenial })
        var seen: Set<AccessControlEntry> = []
        let added = wanted.filter { !present.list.contains($0) && seen.insert($0).inserted }
        if added.isEmpty, removed.isEmpty { return nil }
        var update = view.update()
        // Denials first and removals last, so that no update allows more than before or after.
        update.addedRules = (added.filter(\.isDenial) + added.filter { !$0.isDenial })
            .prefix(Self.rulesPerUpdate).map(\.rule)
        if added.count <= Self.rulesPerUpdate {
            update.removedRules = Array(removed.prefix(Self.rulesPerUpdate))
        }
        return update
    }

    /// Divides the entries that the mirror has added. Among the removed ones, permissions come first.
    private func sortCopies(_ source: SourceRules, wanted: Set<AccessControlEntry>)
        -> (kept: [AccessControlEntry], removed: [UniqueID])
    {
        var (kept, removed): ([AccessControlEntry], [UniqueID]) = ([], [])
        var lifted: [(id: UniqueID, pattern: Pattern)] = []
        var outliving: [Pattern] = []
        for record in present.records(markedWith: view.mirror.ruleMark) {
            guard let entry = AccessControlEntry(record), !wanted.contains(entry) else { continue }
            if source.implies(entry), !isReplacedByNames(entry) {
                kept.append(entry)
            } else if hasMoved(entry.pattern) {
                // The source may be cleaned up after an application has moved.
                kept.append(entry)
                if !entry.isDenial { outliving.append(entry.pattern) }
            } else if entry.isDenial {
                lifted.append((record.id, entry.pattern))
            } else {
                removed.append(record.id)
            }
        }
        let allowed = PatternSet(outliving)
        return (kept, removed + lifted.filter { allowed.parts(of: $0.pattern).isEmpty }.map(\.id))
    }

    /// The parts of the source's denials that the permissions reach.
    private func denials(_ source: SourceRules, limiting permissions: [AccessControlEntry])
        -> [AccessControlEntry]
    {
        let all = PatternSet(permissions.map(\.pattern).filter { $0.isBroad || !hasMoved($0) })
        let new = PatternSet(permissions.filter { !present.list.contains($0) }.map(\.pattern))
        return source.resources.flatMap { (pattern, entries) -> [AccessControlEntry] in
            let denials = entries.filter(\.isDenial)
            if denials.isEmpty || copies(of: pattern) == [pattern] { return [] }
            // A denial that keeps forgotten producers from a promoted topic is meant for the source only.
            let reached = pattern.type == .topic && hasMoved(pattern) ? new : all
            return reached.parts(of: pattern).flatMap { part in denials.map { $0.moved(to: part) } }
        }
    }

    /// An entry for all topics must not reach those that this cluster has created for other purposes.
    private func isReplacedByNames(_ entry: AccessControlEntry) -> Bool {
        entry.pattern == Pattern(.topic, Pattern.wildcard) && !unrelated.isEmpty && promoted.isEmpty
    }

    /// Whether the pattern is about resources that no longer follow, and about none that do.
    private func hasMoved(_ pattern: Pattern) -> Bool {
        if pattern.type == .group { return copies(of: pattern).isEmpty }
        return !Self.topics(promoted, under: pattern).isEmpty
            && Self.topics(following, under: pattern).isEmpty
    }

    /// A pattern that would also cover topics of this cluster's own becomes the names of the mirror's.
    private func copies(of pattern: Pattern) -> [Pattern] {
        switch pattern.type {
        case .topic:
            let names = Self.topics(following, under: pattern)
            // Applications may create the topics of a pattern only after they have moved.
            let isMirrored = !names.isEmpty || (topicFilter.includes(pattern.name) && !hasMoved(pattern))
            if isMirrored, Self.topics(unrelated, under: pattern).isEmpty { return [pattern] }
            return names.sorted().map { Pattern(.topic, $0) }
        case .group:
            return (pattern.isBroad ? !groupFilter.isEmpty : groupFilter.includes(pattern.name))
                ? [pattern] : []
        default: return pattern.type == .transactionalID ? [pattern] : []
        }
    }

    private static func topics(_ names: NameSet, under pattern: Pattern) -> NameSet {
        guard pattern.type == .topic else { return [] }
        if pattern.isBroad { return names.filter { pattern.covers(Pattern(.topic, $0)) } }
        return names.contains(pattern.name) ? [pattern.name] : []
    }
}
