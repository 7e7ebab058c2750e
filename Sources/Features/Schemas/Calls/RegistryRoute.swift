internal import Base
internal import SchemaFormat
internal import TextFormats

/// A route of Confluent's REST interface.
public struct RegistryRoute: Sendable {
    typealias Query = @Sendable (RegistryView) throws(RegistryError) -> RegistryResponse
    typealias Command = @Sendable (RegistryView) throws(RegistryError) -> RegistryOutcome

    let method: String
    let parts: [String]
    /// See `RegistryCall.hasLastingAnswer`.
    let isLasting: Bool
    /// What a change needs on its subject; nil for queries, which check what they show.
    public let permission: SubjectAccess.Permission?
    /// Routes that need no state answer even while `_schemas` has no leader.
    public private(set) var needsState = true
    let run: Command

    /// Whether a second attempt has the same response if the first one has succeeded.
    public var isRepeatable: Bool { method != "DELETE" }

    private static let all: [RegistryRoute] =
        [
            query("GET subjects", SubjectQueries.subjects),
            query("POST subjects {subject}", isLasting: true, SubjectQueries.lookUp),
            query("GET subjects {subject} metadata", SubjectQueries.latestWithMetadata),
            query("GET subjects {subject} versions", SubjectQueries.versions),
            query("GET subjects {subject} versions {item}", isLasting: true, SubjectQueries.version),
            query("GET subjects {subject} versions {item} schema", isLasting: true, SubjectQueries.text),
            query("GET subjects {subject} versions {item} referencedby", SubjectQueries.referrers),
            query("GET schemas", SchemaQueries.all),
            query("GET schemas ids {item}", isLasting: true, SchemaQueries.schema),
            query("GET schemas ids {item} schema", isLasting: true, SchemaQueries.text),
            query("GET schemas ids {item} subjects", SchemaQueries.subjects),
            query("GET schemas ids {item} versions", SchemaQueries.versions),
            query("GET schemas guids {item}", isLasting: true, SchemaQueries.schema),
            query("GET schemas guids {item} ids", SchemaQueries.ids),
            query("POST compatibility subjects {subject} versions", CompatibilityCheck.answer),
            query("POST compatibility subjects {subject} versions {item}", CompatibilityCheck.answer),
            RegistryRoute("POST subjects {subject} versions", .write, isLasting: true, Registration.decide),
            RegistryRoute("DELETE subjects {subject}", .delete, Deletions.subject),
            RegistryRoute("DELETE subjects {subject} versions {item}", .delete, Deletions.version),
            constant("GET schemas types") { _ in .list(SchemaType.allCases.map(\.rawValue)) },
            constant("GET contexts") { _ in .list(["."]) },
            constant("GET v1 metadata id", SchemaQueries.cluster),
            // Serializers ask for associations first, and name subjects after the topic if there are none.
            constant("GET associations resources {} {}") { _ in .list([String]()) },
            constant("GET associations {} {}") { _ in .list([String]()) },
        ] + settings(of: "") + settings(of: "{subject}")

    private static func settings(of scope: String) -> [RegistryRoute] {
        [
            query("GET config \(scope)", SettingCalls.configuration),
            RegistryRoute("PUT config \(scope)", .alterConfigurations, SettingCalls.configure),
            RegistryRoute("DELETE config \(scope)", .alterConfigurations, SettingCalls.resetConfiguration),
            query("GET mode \(scope)", SettingCalls.mode),
            RegistryRoute("PUT mode \(scope)", .alterConfigurations, SettingCalls.setMode),
            RegistryRoute("DELETE mode \(scope)", .alterConfigurations, SettingCalls.resetMode),
        ]
    }

    /// Features of Confluent's registry that are refused, by the first part of their paths.
    private static let unserved: [String: String] = [
        "contexts": "contexts", "associations": "associations", "associations:batch": "associations",
        "associations:batchGet": "associations", "associations:batchMutate": "associations",
        "exporters": "exporters", "dek-registry": "encryption keys", "catalog": "the catalog",
    ]

    /// Whether paths with this first part belong to the registry.
    public static func isRoot(_ part: String) -> Bool {
        unserved[part] != nil || all.contains { $0.parts[0] == part }
    }

    static func find(_ method: String, _ path: [String]) throws(RegistryError) -> RegistryRoute {
        let matches = all.filter { route in
            route.parts.count == path.count
                && zip(route.parts, path).allSatisfy { $0.hasPrefix("{") || $0 == $1 }
        }
        if let route = matches.first(where: { $0.method == method }) { return route }
        if let feature = unserved[path.first ?? ""] { throw .notServed(feature) }
        if path.count == 5, path[4] == "tags" { throw .notServed("the editing of tags") }
        let shown = quotedText("/" + path.joined(separator: "/"))
        if matches.isEmpty {
            throw RegistryError(.unknownPath, "The schema registry has nothing at \(shown).")
        }
        throw RegistryError(
            .wrongMethod, "\(shown) accepts \(matches.map(\.method).joined(separator: ", ")).")
    }

    /// - Parameter pattern: the method and the parts of the path.
    private init(
        _ pattern: String, _ permission: SubjectAccess.Permission?, isLasting: Bool = false,
        _ run: @escaping Command
    ) {
        let words = pattern.split(separator: " ").map { String($0) }
        method = words[0]
        parts = Array(words[1...])
        self.permission = permission
        self.isLasting = isLasting
        self.run = run
    }

    private static func query(_ pattern: String, isLasting: Bool = false, _ run: @escaping Query)
        -> RegistryRoute
    {
        RegistryRoute(pattern, nil, isLasting: isLasting) { view throws(RegistryError) in
            .response(try run(view))
        }
    }

    private static func constant(
        _ pattern: String, _ run: @escaping @Sendable (RegistryView) -> RegistryResponse
    ) -> RegistryRoute {
        var route = RegistryRoute(pattern, nil) { .response(run($0)) }
        route.needsState = false
        return route
    }
}
