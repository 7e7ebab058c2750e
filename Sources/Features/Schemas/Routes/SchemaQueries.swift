internal import Base
internal import SchemaFormat
internal import TextFormats

/// The routes below `/schemas`, and the one that names the cluster.
enum SchemaQueries {
    /// Confluent's limit for one page of schemas.
    private static let pageCount = 1_000
    /// A page of the largest schemas would take a gigabyte.
    private static let pageByteCount = 32 << 20

    static func all(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        if view.call.values("ruleType").contains(where: { !$0.isEmpty }) {
            throw .notServed("the search by ruleType")
        }
        let count: Int = view.call.flag("latestOnly") ? 1 : .max
        let aliases = view.call.flag("aliases") ? try aliases(view) : [:]
        let subjects = NameSet(try view.listed(view.state.subjects.keys) + aliases.keys)
        let versions = subjects.sorted().flatMap {
            ((try? view.versions(of: $0)) ?? []).suffix(count)
        }
        var items: [String] = []
        var byteCount = 0
        for version in try view.call.page(versions, atMost: pageCount) {
            let body = try view.describe(version.schema, as: version, aliases: aliases[version.key.subject])
                .body
            byteCount += body.count
            guard byteCount <= pageByteCount else {
                throw RegistryError(
                    .tooLarge, "These schemas exceed \(pageByteCount) bytes. Ask with limit=\(items.count).")
            }
            items.append(String(decoding: body, as: UTF8.self))
        }
        return .list(items) { $0.value(rawJSON: $1) }
    }

    /// The aliases with the call's prefix, by their subjects, which need not have it.
    private static func aliases(_ view: RegistryView) throws(RegistryError) -> NameDictionary<[String]> {
        var aliases: NameDictionary<[String]> = [:]
        for name in try view.listed(view.state.configuredSubjects) {
            let subject = view.state.target(of: name)
            if subject != name, view.access.allows(.describe, subject) {
                aliases[subject, default: []].append(name)
            }
        }
        return aliases
    }

    static func schema(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        try view.describe(visibleSchemas(view)[0], as: nil)
    }

    static func text(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        RegistryResponse(body: Array(try view.text(of: visibleSchemas(view)[0]).utf8))
    }

    static func subjects(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        .list(try view.call.page(NameSet(uses(view).map(\.subject)).sorted()))
    }

    static func versions(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        .list(try view.call.page(uses(view).sorted())) { json, key in
            json.object { json in
                json.field("subject", key.subject)
                json.field("version", key.number)
            }
        }
    }

    static func ids(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        .list(try visibleSchemas(view)) { json, schema in
            json.object { json in
                json.field("context", ".")
                json.field("id", schema.id)
            }
        }
    }

    static func cluster(_ view: RegistryView) -> RegistryResponse {
        .object { json in
            json.object("scope") { json in
                json.array("path") { _ in }
                json.object("clusters") { json in
                    json.field("kafka-cluster", view.site.clusterID)
                    json.field("schema-registry-cluster", "schema-registry")
                }
            }
        }
    }

    private static func uses(_ view: RegistryView) throws(RegistryError) -> [VersionKey] {
        Array(view.state.uses[try visibleSchemas(view)[0].id] ?? []).filter {
            view.call.selects(isDeleted: view.state[$0]?.isDeleted ?? true)
                && view.access.allows(.describe, $0.subject)
        }
    }

    /// The schemas with the path's ID or GUID; at least one.
    private static func visibleSchemas(_ view: RegistryView) throws(RegistryError) -> [StoredSchema] {
        // The subject selects a context, where the same ID would mean another schema.
        _ = try SubjectName.withoutContext(view.call.values("subject").last ?? "")
        let item = view.call.item
        guard let id = SchemaGUID(item).map(SchemaID.guid) ?? Int32(item).map(SchemaID.number) else {
            throw RegistryError(
                .schemaNotFound, "Schema \(quotedText(item)) not found: that is no ID or GUID.")
        }
        let found = view.state.schemas(named: id)
        if found.isEmpty { throw RegistryError(.schemaNotFound, "Schema \(id) not found") }
        let visible = found.filter { view.access.maySee(anyOf: view.state.uses[$0.id] ?? [], in: view.state) }
        if visible.isEmpty { throw view.access.denial(of: id) }
        return visible
    }
}
