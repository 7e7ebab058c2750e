internal import Base
internal import SchemaFormat
public import TextFormats

/// Holds a state against the answers of another registry, through routes that all registries have.
public struct RegistryComparison {
    /// Makes a GET request, with a parameter that is true. Returns nil for the status 404.
    public typealias Query = (_ path: [String], _ flag: String?) throws -> OrderedJSON?

    private let state: RegistryState
    private let ask: Query

    public init(_ state: RegistryState, asking ask: @escaping Query) {
        self.state = state
        self.ask = ask
    }

    /// Makes one request for each version, and three for each subject.
    public func differences() throws -> [RegistryFinding] {
        guard let listed = try ask(["subjects"], "deleted")?.array, let global = try level(of: []) else {
            throw SchemaError.invalidData("that is no schema registry: it lacks /subjects or /config")
        }
        let ownGlobal = state.configuration(of: nil).level.rawValue
        var found: [RegistryFinding] = []
        if global != ownGlobal {
            found.append(
                RegistryFinding(
                    .different, nil,
                    "the level is \(global) there and \(ownGlobal) here; --level \(global) keeps it"))
        }
        for subject in NameSet(listed.compactMap(\.text) + state.subjects.keys + state.configuredSubjects)
            .sorted()
        {
            var texts = try differences(of: subject)
            let (theirs, own) = (
                try level(of: [subject]) ?? global, state.ownConfiguration(of: subject)?.statedLevel
            )
            let ours = own?.rawValue ?? ownGlobal
            // A difference of the global levels is named only once.
            if theirs != ours, own != nil || theirs != global {
                texts.append("the level is \(theirs) there and \(ours) here")
            }
            found += texts.map { RegistryFinding(.different, subject, $0) }
        }
        return found
    }

    private func isSame(_ source: SchemaSource, as version: SubjectVersion) -> Bool {
        let (theirs, ours) = (ComparedSchema(submitted: source, state), ComparedSchema(version.schema, state))
        if theirs.isEquivalent(to: ours) { return true }
        // Karapace loses escapes in Protobuf's options once more when it reads its own record.
        guard version.origin == .karapace, source.type == .protobuf, theirs.hasReferences(of: ours) else {
            return false
        }
        return source.text.filter { $0 != "\\" } == ours.source.text.filter { $0 != "\\" }
    }

    private func level(of scope: [String]) throws -> String? {
        try ask(["config"] + scope, nil)?["compatibilityLevel"]?.text
    }

    private func differences(of subject: String) throws -> [String] {
        let (path, target) = (["subjects", subject, "versions"], state.target(of: subject))
        func numbers(_ flag: String?) throws -> Set<Int32> {
            Set(try ask(path, flag)?.array?.compactMap(\.int32) ?? [])
        }
        let live = try numbers(nil)
        let all = try numbers("deleted").union(live)
        return try all.union(state.subjects[target]?.map(\.key.number) ?? []).sorted().compactMap { number in
            let name = "version \(number)"
            guard let own = state[VersionKey(target, number)] else { return "\(name) is missing here" }
            guard all.contains(number), let other = try ask(path + ["\(number)"], "deleted") else {
                return "\(name) is missing there"
            }
            if own.isDeleted == live.contains(number) {
                return "\(name) is deleted only \(own.isDeleted ? "here" : "there")"
            }
            guard other["id"]?.int32 == own.schema.id else {
                return "\(name) has the ID \(other["id"]?.printed ?? "null") there and \(own.schema.id) here"
            }
            return isSame(try SchemaSource(other), as: own)
                ? nil : "\(name) with the ID \(own.schema.id) is another schema there"
        }
    }
}
