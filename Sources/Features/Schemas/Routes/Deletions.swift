internal import Base

/// Deletes subjects and versions: first softly, and with `permanent` for good.
enum Deletions {
    static func subject(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        let subject = try view.subject()
        guard let all = view.state.subjects[subject] else { throw .missing(subject: subject) }
        let live = all.filter { !$0.isDeleted }
        let name = "Subject '\(subject)'"
        if view.call.flag("permanent") {
            guard live.isEmpty else { throw RegistryError(.subjectNotSoftDeleted, name + notSoftDeleted) }
            return try view.change(removal(of: all, view), .list(all.map(\.key.number)))
        }
        guard let last = live.last else { throw RegistryError(.subjectSoftDeleted, name + softDeleted) }
        try check(live, view)
        return try view.change(
            [.softDeletion(subject: subject, lastVersion: last.key.number)], .list(live.map(\.key.number)))
    }

    static func version(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        var version = try view.version(of: view.subject(), mayBeDeleted: true)
        let name = "Version \(version.key.number) of the subject '\(version.key.subject)'"
        let response = RegistryResponse(body: Array("\(version.key.number)".utf8))
        if view.call.flag("permanent") {
            guard version.isDeleted else {
                throw RegistryError(.versionNotSoftDeleted, name + notSoftDeleted)
            }
            return try view.change(removal(of: [version], view), response)
        }
        if version.isDeleted { throw RegistryError(.versionSoftDeleted, name + softDeleted) }
        try check([version], view)
        version.isDeleted = true
        return try view.change([.version(version)], response)
    }

    private static let softDeleted = " was soft deleted. With permanent=true it is removed for good."
    private static let notSoftDeleted = " must be deleted without permanent=true first."

    /// The settings of a subject go with its last version.
    private static func removal(of versions: [SubjectVersion], _ view: RegistryView) throws(RegistryError)
        -> [RegistryRecord]
    {
        try check(versions, view)
        let subject = versions[0].key.subject
        var records: [RegistryRecord] = versions.reversed().map { .removal($0.key) }
        guard versions.count == view.state.subjects[subject]?.count else { return records }
        if view.state.ownMode(of: subject) != nil { records.append(.mode(subject: subject, nil)) }
        if view.state.ownConfiguration(of: subject) != nil {
            records.append(.configuration(subject: subject, nil))
        }
        return records
    }

    /// A soft-deleted schema still decodes records, so what it refers to cannot be removed for good.
    private static func check(_ versions: [SubjectVersion], _ view: RegistryView) throws(RegistryError) {
        try view.checkMode(of: versions[0].key.subject)
        let (leaving, isPermanent) = (Set(versions.map(\.key)), view.call.flag("permanent"))
        for key in versions.map(\.key) {
            let others = (view.state.referrers[key] ?? []).filter { !leaving.contains($0) }.compactMap {
                view.state[$0]
            }
            guard let id = others.filter({ isPermanent || !$0.isDeleted }).map(\.schema.id).min() else {
                continue
            }
            throw RegistryError(
                .stillReferenced,
                "Schema \(id) refers to version \(key.number) of '\(key.subject)'. Delete it first."
            )
        }
    }
}
