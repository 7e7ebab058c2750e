internal import Base
internal import SchemaFormat

/// Adds a version to a subject, unless the subject has the schema already.
struct Registration {
    private let view: RegistryView
    private let subject: String
    private let submitted: SubmittedSchema

    /// Later IDs are always higher, so a mistyped one could end all registrations.
    private static let usualImportedID: Int32 = 2_000_000_000

    static func decide(_ view: RegistryView) throws(RegistryError) -> RegistryOutcome {
        let subject = try view.subject()
        return try Registration(view: view, subject: subject, submitted: SubmittedSchema(view, subject))
            .decide()
    }

    private var state: RegistryState { view.state }
    private var versions: [SubjectVersion] { state.subjects[subject] ?? [] }
    private var isImport: Bool { state.mode(of: subject) == .importing }

    private func decide() throws(RegistryError) -> RegistryOutcome {
        // Producers register at each start, and must go on working while the registry is read-only.
        if let known = submitted.match(in: versions.filter { !$0.isDeleted }) {
            return .response(try view.describe(known, for: submitted))
        }
        let source = try submitted.source()
        try checkMode()
        guard let highestID = try view.highestIDOfWriter() else { return .needsWriter }
        if !isImport { try checkEvolution() }
        let schema = try schema(for: source, after: highestID)
        let isForeign = submitted.keepsText || state.foreignIDs.contains(schema.id)
        let version = SubjectVersion(
            key: VersionKey(subject, try number(for: schema)), schema: schema,
            origin: isForeign ? .foreign : .own)
        return try view.change([.version(version)], id: schema.id, view.describe(version, for: submitted))
    }

    private func checkMode() throws(RegistryError) {
        try view.checkMode(of: subject)
        switch (submitted.id != nil, isImport) {
        case (true, false):
            throw refusal("Subject '\(subject)' is not in import mode, so the registry chooses the ID.")
        case (false, true):
            throw refusal("Subject '\(subject)' is in import mode, so the request needs an ID.")
        // All subjects share the IDs.
        case (true, true): try view.access.require(.write, nil)
        case (false, false): break
        }
    }

    private func checkEvolution() throws(RegistryError) {
        if let setting = state.configuration(of: subject).unservedSetting {
            throw .notServed("the setting \(setting), which applies to this subject; set it to null")
        }
        for reference in submitted.compared.source.references
        where state[VersionKey(reference.subject, reference.version)]?.isDeleted == true {
            throw RegistryError(reference.absence)
        }
        let problems = try CompatibilityCheck(state, subject).problems(of: submitted)
        if problems.isEmpty { return }
        throw RegistryError(
            .incompatible,
            "Schema being registered is incompatible with an earlier schema for subject '\(subject)'.\n"
                + problems.joined(separator: "\n"))
    }

    private func schema(for source: SchemaSource, after highestID: Int32) throws(RegistryError)
        -> StoredSchema
    {
        if let id = submitted.id {
            guard id <= Self.usualImportedID || view.call.flag("force") else {
                throw refusal("The ID \(id) would leave few for later schemas. To import it, add force=true.")
            }
            guard let known = state.schemas[id] else { return StoredSchema(id: id, source) }
            let use = SubjectVersion(key: VersionKey(subject, submitted.version ?? 0), schema: known)
            if submitted.match(in: [use]) != nil { return known }
            throw refusal("The ID \(id) belongs to another schema.")
        }
        if let known = state.knownSchema(for: submitted.compared, storedAs: source) { return known }
        guard highestID < .max else {
            throw refusal("The highest ID is in use. Only imports can add schemas.")
        }
        return StoredSchema(id: highestID + 1, source)
    }

    private func number(for schema: StoredSchema) throws(RegistryError) -> Int32 {
        if isImport, let asked = submitted.version {
            if let known = state[VersionKey(subject, asked)], known.schema !== schema {
                throw refusal(
                    "Version \(asked) of the subject '\(subject)' exists, with the ID \(known.schema.id).")
            }
            return asked
        }
        let last = versions.last?.key.number ?? 0
        guard last < .max else { throw refusal("Subject '\(subject)' has the highest version number.") }
        guard submitted.version ?? last + 1 == last + 1 else {
            throw RegistryError(.invalidSchema("the subject's next version is \(last + 1)"))
        }
        return last + 1
    }

    private func refusal(_ message: String) -> RegistryError { RegistryError(.notPermitted, message) }
}
