internal import KafkaProtocol
internal import Security

/// The ACLs in a response of the source, without those that this release cannot interpret.
struct SourceRules {
    typealias Pattern = AccessControlEntry.Pattern

    private(set) var resources: [(pattern: Pattern, entries: [AccessControlEntry])] = []
    /// The patterns of entries that are equal in all other parts.
    private var patterns: [AccessControlEntry: PatternSet] = [:]

    init(_ response: DescribeACLsResponse) {
        for resource in response.resources {
            let entries = resource.aCLs.compactMap {
                AccessControlEntry(
                    resourceType: resource.resourceType, resourceName: resource.resourceName,
                    patternType: resource.patternType, principal: $0.principal, host: $0.host,
                    operation: $0.operation, permissionType: $0.permissionType)
            }
            guard let pattern = entries.first?.pattern else { continue }
            resources.append((pattern, entries))
            for entry in entries { patterns[Self.key(entry), default: PatternSet()].insert(pattern) }
        }
    }

    /// Whether the source has the entry, with its pattern or a wider one.
    func implies(_ entry: AccessControlEntry) -> Bool {
        patterns[Self.key(entry)]?.covers(entry.pattern) ?? false
    }

    private static func key(_ entry: AccessControlEntry) -> AccessControlEntry {
        entry.moved(to: Pattern(entry.pattern.type, Pattern.wildcard))
    }
}

extension AccessControlEntry {
    func moved(to pattern: Pattern) -> AccessControlEntry {
        AccessControlEntry(principal, from: host, isDenial: isDenial, operation, on: pattern)
    }

    var rule: UpdateMirrorRequest.Rule {
        UpdateMirrorRequest.Rule(
            resourceType: pattern.type.rawValue, resourceName: pattern.name,
            patternType: pattern.kind.rawValue,
            principal: "\(principal)", host: host.text, operation: operationCode,
            permissionType: permissionCode)
    }
}
