internal import Base
internal import RecordFormat
internal import SchemaFormat

/// What a caller may do with subjects. Kafka's ACLs know no subjects, so those of topics decide:
/// `orders-key` and `orders-value` follow the topic `orders`, and any other subject follows the topic of its
/// own name. Global settings and imports follow `_schemas`.
public struct SubjectAccess: Sendable {
    /// The operations on a topic, by their names in ACLs.
    public enum Permission: String, Sendable {
        case describe = "Describe", write = "Write", delete = "Delete"
        case alterConfigurations = "AlterConfigs"
    }

    private let user: String
    private let allowsOnTopic: @Sendable (Permission, String) -> Bool

    public static let unlimited = SubjectAccess(user: "") { _, _ in true }

    public init(user: String, allowsOnTopic: @escaping @Sendable (Permission, String) -> Bool) {
        self.user = user
        self.allowsOnTopic = allowsOnTopic
    }

    /// - Parameter subject: nil for the registry as a whole.
    public static func topic(of subject: String?) -> String {
        guard let subject else { return SchemaTopic.name }
        let suffix = ["-key", "-value"].first { subject.hasSuffix($0) }
        return String(subject.dropLast(suffix?.count ?? 0))
    }

    func allows(_ permission: Permission, _ subject: String?) -> Bool {
        allowsOnTopic(permission, Self.topic(of: subject))
    }

    func require(_ permission: Permission, _ subject: String?) throws(RegistryError) {
        if allows(permission, subject) { return }
        let (topic, purpose) = (Self.topic(of: subject), subject.map { " for the subject '\($0)'" } ?? "")
        var error = RegistryError(
            .denied, "\(user) needs the permission \(permission.rawValue) on the topic '\(topic)'\(purpose).")
        error.denial = (permission, topic)
        throw error
    }

    /// A reader of a schema may also see its references, which decoding needs.
    func maySee(anyOf versions: Set<VersionKey>, in state: RegistryState) -> Bool {
        var (seen, open) = (versions, versions)
        while !open.isEmpty {
            if open.contains(where: { allows(.describe, $0.subject) }) { return true }
            open = Set(open.flatMap { state.referrers[$0] ?? [] }).subtracting(seen)
            seen.formUnion(open)
        }
        return false
    }

    /// The denial names none of the schema's subjects, which the caller may not know.
    func denial(of id: SchemaID) -> RegistryError {
        var error = RegistryError(
            .denied, "\(user) needs the permission Describe for a subject of schema \(id).")
        error.denial = (.describe, SchemaTopic.name)
        return error
    }
}
