internal import Base
internal import SchemaFormat
internal import TextFormats

/// Compares a schema with the versions of a subject, as the subject's level demands.
struct CompatibilityCheck {
    private let state: RegistryState
    private let subject: String
    private let configuration: SubjectConfiguration

    init(_ state: RegistryState, _ subject: String) {
        self.state = state
        self.subject = subject
        configuration = state.configuration(of: subject)
    }

    /// The routes below `/compatibility`.
    static func answer(_ view: RegistryView) throws(RegistryError) -> RegistryResponse {
        let subject = try view.subject()
        var versions: [SubjectVersion]?
        if !view.call.item.isEmpty {
            let isLatest = try view.call.version() == nil
            let found = try? view.version(of: subject, mayBeDeleted: false)
            if found == nil, !isLatest {
                throw RegistryError(.versionNotFound, "Version \(view.call.item) not found.")
            }
            versions = found.map { [$0] } ?? []
        }
        let isVerbose = view.call.flag("verbose")
        var messages: [String]
        do throws(RegistryError) {
            messages = try CompatibilityCheck(view.state, subject).problems(
                of: SubmittedSchema(view, subject), with: versions)
        } catch {
            guard isVerbose, error.code == .invalidSchema else { throw error }
            messages = [error.message]
        }
        return .object { json in
            json.field("is_compatible", messages.isEmpty)
            if isVerbose {
                json.array("messages") { json in for message in messages { json.value(message) } }
            }
        }
    }

    /// The problems with the newest version that has any.
    /// - Parameter versions: nil for all of the subject.
    func problems(of new: SubmittedSchema, with versions: [SubjectVersion]? = nil) throws(RegistryError)
        -> [String]
    {
        let (level, source, parsed) = (configuration.level, try new.source(), try new.parsed())
        do throws(SchemaError) {
            if configuration.validatesNewSchemas { try parsed.checkAsNew() }
        } catch {
            guard hasFlawedVersion || state.knownSchema(for: new.compared, storedAs: source) != nil else {
                throw RegistryError(error)
            }
        }
        if level == .unchecked { return [] }
        // Normalizing can drop a default of Avro, which readers then lack.
        let reparsed = source.type == .avro ? try? ComparedSchema(submitted: source, state).parsed() : nil
        let stored = reparsed ?? parsed
        for version in (versions ?? state.subjects[subject] ?? []).reversed() where !version.isDeleted {
            if let group = configuration.group,
                version.schema.source.property(group) != source.property(group)
            {
                continue
            }
            let found = try compare(stored, with: version)
            if !found.isEmpty || !level.isTransitive { return found }
        }
        return []
    }

    /// A subject from earlier times must be able to evolve, and removing its flaw may be incompatible.
    private var hasFlawedVersion: Bool {
        guard let latest = state.latestVersion(of: subject), let parsed = try? state.parsed(latest.schema)
        else { return false }
        return (try? parsed.checkAsNew()) == nil
    }

    private func compare<Format: ParsedSchema>(_ new: Format, with version: SubjectVersion)
        throws(RegistryError) -> [String]
    {
        let (level, policy, name) = (
            configuration.level, configuration.policy, "version \(version.key.number)"
        )
        let way = "Use another subject, or the level NONE."
        let parsed: any ParsedSchema
        do throws(SchemaError) {
            parsed = try state.parsed(version.schema)
        } catch {
            return ["The stored \(name) cannot be compared: \(error). \(way)"]
        }
        guard let old = parsed as? Format else {
            return [
                "SCHEMA_TYPE_CHANGED: \(name) has the type \(version.schema.source.type.rawValue). \(way)"
            ]
        }
        func problems(_ reader: Format, _ writer: Format, _ roles: String) throws(RegistryError) -> [String] {
            try RegistryError.translating(try reader.incompatibilities(reading: writer, policy: policy)).map {
                "\($0.rule) at \($0.path) (\(level.rawValue): \(roles)): \($0.problem) \($0.remedy)"
            }
        }
        var found: [String] = []
        if level.newReadsOld {
            found += try problems(new, old, "the new schema is the reader, \(name) the writer")
        }
        if level.oldReadsNew {
            found += try problems(old, new, "\(name) is the reader, the new schema the writer")
        }
        return found
    }
}
