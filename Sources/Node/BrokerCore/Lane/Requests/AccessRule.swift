package import Security

/// The permissions that an API checks. Without any, every caller may send the request.
///
/// `ServedAPI` checks rules about the cluster before the handler runs: the caller needs one of the
/// permissions. For topics, groups and transactional IDs the handler checks each resource that the request
/// names, because each has its own error.
package struct AccessRule: Sendable, Equatable {
    package struct Permission: Sendable, Equatable {
        package let operation: AccessOperation
        package let type: ResourceType
    }

    package private(set) var alternatives: [Permission]

    package static let everyone = AccessRule(alternatives: [])

    package static func cluster(_ operation: AccessOperation) -> AccessRule { one(operation, .cluster) }
    package static func topic(_ operation: AccessOperation) -> AccessRule { one(operation, .topic) }
    package static func group(_ operation: AccessOperation) -> AccessRule { one(operation, .group) }
    package static func transactionalID(_ operation: AccessOperation) -> AccessRule {
        one(operation, .transactionalID)
    }

    package static let describeConfigurations = cluster(.describeConfigurations)
        .or(topic(.describeConfigurations)).or(group(.describeConfigurations))
    package static let alterConfigurations = cluster(.alterConfigurations)
        .or(topic(.alterConfigurations)).or(group(.alterConfigurations))

    private static func one(_ operation: AccessOperation, _ type: ResourceType) -> AccessRule {
        AccessRule(alternatives: [Permission(operation: operation, type: type)])
    }

    package func or(_ other: AccessRule) -> AccessRule {
        AccessRule(alternatives: alternatives + other.alternatives)
    }

    /// Whether the rule is about the cluster only.
    var isOfCluster: Bool { !alternatives.isEmpty && alternatives.allSatisfy { $0.type == .cluster } }

    /// Whether the caller of a request has a permission on the cluster that the rule names.
    func allowsOnCluster(_ context: RequestContext) -> Bool {
        for permission in alternatives.dropLast()
        where context.allowsOnCluster(permission.operation, isNoted: false) { return true }
        return alternatives.last.map { context.allowsOnCluster($0.operation) } ?? true
    }
}
