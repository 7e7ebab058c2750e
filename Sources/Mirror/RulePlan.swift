internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat
internal import Security

/// Adds the source's ACLs for a mirror's topics and groups and for transactional IDs, and removes those of
/// the mirror that the source no longer has.
struct RulePlan {
    private typealias Pattern = AccessControlEntry.Pattern

    private let view: MirrorView
    private let present: AccessControlImage
    private let following: NameSet
    private let promoted: NameSet
    /// The topics of this cluster that are not the mirror's.
    private let unrelated: NameSet

    /// Further ones come with the next plan.
    private static let rulesPerUpdate = 2_000

    init(_ view: MirrorView, adding new: [String], _ metadata: MetadataImage) {
        self.view = view
        present = metadata.accessControl
        following = NameSet(view.topics.filter(\.stage.follows).map(\.name) + new)
        promoted = NameSet(view.topics.filter { !$0.stage.follows }.map(\.name))
        unrelated = NameSet(metadata.topics.all.map(\.name).filter { InternalTopic(name: $0) == nil })
            .subtracting(view.topics.map(\.name))
    }

    func update(_ source: DescribeACLsResponse) -> UpdateMirrorRequest? {
        var added: [UpdateMirrorRequest.Rule] = []
        var wanted: Set<AccessControlEntry> = []
        for resource in source.resources {
            guard let type = ResourceType(rawValue: resource.resourceType),
                let kind = Pattern.Kind(rawValue: resource.patternType)
            else { continue }
            for pattern in copies(of: Pattern(type, resource.resourceName, kind)) {
                for described in resource.aCLs {
                    let rule = UpdateMirrorRequest.Rule(
                        resourceType: type.rawValue, resourceName: pattern.name,
                        patternType: pattern.kind.rawValue,
                        principal: described.principal, host: described.host, operation: described.operation,
                        permissionType: described.permissionType)
                    guard let entry = AccessControlEntry(rule.record), wanted.insert(entry).inserted else {
                        continue
                    }
                    if !present.list.contains(entry) { added.append(rule) }
                }
            }
        }
        let removed = present.records(markedWith: view.mirror.ruleMark).filter { record in
            guard let entry = AccessControlEntry(record), !wanted.contains(entry) else { return false }
            // The source may be cleaned up after some of its topics have moved.
            return Self.topics(promoted, under: entry.pattern).isEmpty
                || !Self.topics(following, under: entry.pattern).isEmpty
        }
        if added.isEmpty, removed.isEmpty { return nil }
        var update = view.update()
        // Denials first and removals last, so that no update allows more than before or after.
        update.addedRules = Array(
            added.sorted { $0.permissionType < $1.permissionType }.prefix(Self.rulesPerUpdate))
        if added.count <= Self.rulesPerUpdate {
            update.removedRules = removed.sorted { $0.permissionType > $1.permissionType }.prefix(
                Self.rulesPerUpdate
            ).map(\.id)
        }
        return update
    }

    /// A pattern that would also cover topics of this cluster's own becomes the names of the mirror's.
    private func copies(of pattern: Pattern) -> [Pattern] {
        switch pattern.type {
        case .topic:
            let names = Self.topics(following, under: pattern)
            if !names.isEmpty, Self.topics(unrelated, under: pattern).isEmpty { return [pattern] }
            return names.sorted().map { Pattern(.topic, $0) }
        case .group:
            let groups = view.mirror.groupFilter
            let isBroad = pattern.kind == .prefixed || pattern.name == Pattern.wildcard
            return (isBroad ? !groups.isEmpty : groups.includes(pattern.name)) ? [pattern] : []
        default: return pattern.type == .transactionalID ? [pattern] : []
        }
    }

    private static func topics(_ names: NameSet, under pattern: Pattern) -> NameSet {
        guard pattern.type == .topic else { return [] }
        if pattern.kind == .prefixed { return names.filter { $0.utf8.starts(with: pattern.name.utf8) } }
        if pattern.name == Pattern.wildcard { return names }
        return names.contains(pattern.name) ? [pattern.name] : []
    }
}
