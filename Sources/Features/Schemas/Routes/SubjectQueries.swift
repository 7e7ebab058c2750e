internal import Base
internal import SchemaFormat
internal import TextFormats

/// The routes below `/subjects` that change nothing.
enum SubjectQueries {
    static func subjects(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let names = try view.listed(view.state.subjects.keys).filter {
            view.call.selects(isDeleted: view.state.latestVersion(of: $0) == nil)
        }
        return .list(try view.call.page(names))
    }

    static func versions(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        .list(try view.call.page(view.versions(of: view.subject()).map(\.key.number)))
    }

    static func version(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        try view.describe(visibleVersion(view))
    }

    static func text(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        RegistryResponse(body: Array(try view.text(of: visibleVersion(view).schema).utf8))
    }

    static func referrers(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let key = try view.version(of: view.subject(), mayBeDeleted: true).key
        let versions = (view.state.referrers[key] ?? []).compactMap { view.state[$0] }.filter {
            !$0.isDeleted
        }
        return .list(try view.call.page(Set(versions.map(\.schema.id)).sorted()))
    }

    static func lookUp(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let subject = try view.subject()
        let versions = try view.versions(of: subject)
        let submitted = try SubmittedSchema(view, subject)
        guard let found = submitted.match(in: versions, isLookUp: true) else {
            // An invalid schema has an error of its own.
            _ = try submitted.source()
            throw RegistryError(.schemaNotFound, "Schema not found under the subject '\(subject)'.")
        }
        return try view.describe(found)
    }

    static func latestWithMetadata(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let wanted = zip(view.call.values("key"), view.call.values("value"))
        let found = try view.versions(of: view.subject()).last { version in
            wanted.allSatisfy { version.schema.source.property($0) == $1 }
        }
        guard let found else { throw RegistryError(.schemaNotFound, "Schema not found with this metadata.") }
        return try view.describe(found)
    }

    private static func visibleVersion(_ view: RegistryView) throws(RegistryError) -> SubjectVersion {
        let subject = view.state.target(of: view.call.subject ?? "")
        let asked: Set<VersionKey> = try view.call.version().map { [VersionKey(subject, $0)] } ?? []
        if !view.access.maySee(anyOf: asked, in: view.state) { try view.access.require(.describe, subject) }
        return try view.version(of: subject, mayBeDeleted: view.call.flag("deleted"))
    }
}
