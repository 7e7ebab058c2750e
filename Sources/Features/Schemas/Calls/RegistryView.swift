internal import Base
internal import SchemaFormat
internal import TextFormats

extension RegistryState {
    /// Decides a call. This may take seconds, so a lane must not do it.
    public func decide(_ call: RegistryCall, _ access: SubjectAccess, _ site: RegistrySite) -> RegistryOutcome
    {
        do throws(RegistryError) {
            return try call.route.run(RegistryView(state: self, call: call, access: access, site: site))
        } catch {
            return .refusal(error)
        }
    }
}

/// The registry as one call sees it, with the steps that routes share.
struct RegistryView {
    let state: RegistryState
    let call: RegistryCall
    let access: SubjectAccess
    let site: RegistrySite
    /// The Protobuf descriptor that the caller has sent.
    var descriptor: String?

    /// The subject that the path stands for, if the caller has the route's permission on it.
    func subject() throws(RegistryError) -> String {
        let subject = state.target(of: call.subject ?? "")
        try access.require(call.route.permission ?? .describe, subject)
        return subject
    }

    /// The subjects with the call's `subjectPrefix` that the caller may see, in order.
    func listed(_ subjects: [String]) throws(RegistryError) -> [String] {
        let prefix = try SubjectName.withoutContext(call.values("subjectPrefix").last ?? "")
        return subjects.filter {
            $0.utf8.starts(with: prefix.utf8) && access.allows(.describe, $0)
        }.sorted()
    }

    /// The versions of a subject that the call selects; at least one.
    func versions(of subject: String) throws(RegistryError) -> [SubjectVersion] {
        let (live, deleted) = (call.selects(isDeleted: false), call.selects(isDeleted: true))
        let versions = (state.subjects[subject] ?? []).filter { $0.isDeleted ? deleted : live }
        if versions.isEmpty { throw .missing(subject: subject) }
        return versions
    }

    /// The version in the path.
    func version(of subject: String, mayBeDeleted: Bool) throws(RegistryError) -> SubjectVersion {
        let number = try call.version()
        guard
            let latest = state.latestVersion(of: subject)
                ?? (mayBeDeleted ? state.subjects[subject]?.last : nil)
        else { throw .missing(subject: subject) }
        guard let number else { return latest }
        guard let version = state[VersionKey(subject, number)], mayBeDeleted || !version.isDeleted else {
            throw RegistryError(.versionNotFound, "Version \(number) not found.")
        }
        return version
    }

    // MARK: Responses

    /// A schema's text in the call's `format`.
    func text(of schema: StoredSchema) throws(RegistryError) -> String {
        let form: SchemaForm
        switch (call.values("format").last, schema.source.type) {
        case (nil, .protobuf):
            guard let descriptor else { return schema.source.text }
            return (try? state.parsed(schema))?.text(.serialized) ?? descriptor
        case ("serialized", .protobuf): form = .serialized
        case ("resolved", .avro): form = .resolved
        case ("ignore_extensions", .protobuf): throw .notServed("the format ignore_extensions")
        default: return schema.source.text
        }
        return try RegistryError.translating(try state.parsed(schema)).text(form)
    }

    func describe(_ schema: StoredSchema, as version: SubjectVersion?, aliases: [String]? = nil)
        throws(RegistryError)
        -> RegistryResponse
    {
        var source = schema.source
        source.text = try text(of: schema)
        var references: [ReferencedSchema] = []
        if call.flag(FetchedSchema.parameter.name) {
            references = try RegistryError.translating(try state.resolve(source.references))
        }
        return .object { json in
            if let version {
                json.field("subject", version.key.subject)
                json.field("version", version.key.number)
            }
            json.field("id", schema.id)
            json.field("guid", schema.guid.description)
            source.write(to: &json)
            if version?.isDeleted == true { json.field("deleted", true) }
            if let aliases { json.array("aliases") { json in for alias in aliases { json.value(alias) } } }
            if call.flag("fetchMaxId") { json.field("maxId", state.highestID) }
            if references.isEmpty { return }
            json.array(FetchedSchema.referencesField) { json in
                for reference in references {
                    json.object { json in
                        json.field("name", reference.name)
                        json.field("schema", reference.text)
                    }
                }
            }
        }
    }

    func describe(_ version: SubjectVersion) throws(RegistryError) -> RegistryResponse {
        try describe(version.schema, as: version)
    }

    /// A client that sends descriptors reads the schema in the response as one too.
    func describe(_ version: SubjectVersion, for submitted: SubmittedSchema) throws(RegistryError)
        -> RegistryResponse
    {
        var view = self
        if submitted.compared.isDescriptor { view.descriptor = submitted.compared.source.text }
        return try view.describe(version)
    }

    // MARK: Changes

    func checkMode(of subject: String?) throws(RegistryError) {
        guard [.readOnly, .readOnlyOverride].contains(state.mode(of: subject)) else { return }
        let scope = subject.map { "Subject '\($0)'" } ?? "The registry"
        throw RegistryError(.notPermitted, "\(scope) is in read-only mode. Set the mode READWRITE first.")
    }

    /// The highest ID that may be in use; nil unless this node is the writer.
    func highestIDOfWriter() throws(RegistryError) -> Int32? {
        if let reason = site.readOnlyReason { throw RegistryError(.notPermitted, reason) }
        return site.ids?.highestID(state)
    }

    /// - Parameter id: of a schema that the records register.
    func change(_ records: [RegistryRecord], id: Int32 = 0, _ response: RegistryResponse)
        throws(RegistryError) -> RegistryOutcome
    {
        guard let used = try highestIDOfWriter(), let writer = site.ids?.writer else { return .needsWriter }
        let all = records + [.mark(highestID: max(used, id), writer: writer)]
        return .change(
            RegistryChange(
                records: state.remains.completed(all), highestID: max(used, id), response: response))
    }
}
