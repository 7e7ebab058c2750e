// Stored as ConfigRecords with resource type 108, which Kafka does not use, and the group as resource name.
//
//   name         value
//   "principal"  such as User:alice
//   "former"     the former spelling of a certificate's principal, if it has one
//   "host"       the address from which the user has connected
//   "mirror"     the mirror that copies the group's settings

internal import KafkaProtocol

/// The user that has last set the dead letters of a share group. Records are copied with that user's rights.
public struct DeadLetterAuthor: Equatable, Sendable {
    public let principal: String
    public let formerPrincipal: String?
    public let host: String

    fileprivate static let resourceType: Int8 = 108

    public init(principal: String, formerPrincipal: String?, host: String) {
        self.principal = principal
        self.formerPrincipal = formerPrincipal
        self.host = host
    }

    /// Nil for settings of a super user, and for those that were made without this check.
    public init?(group: String, in image: MetadataImage) {
        let values = image.configurations.foreignValues(ofType: Self.resourceType, named: group)
        guard let principal = values["principal"] else { return nil }
        self.init(principal: principal, formerPrincipal: values["former"], host: values["host"] ?? "")
    }

    /// The form in which mirrors copy it: host, former principal and principal, separated by zero bytes.
    public var text: String { "\(host)\0\(formerPrincipal ?? "")\0\(principal)" }

    /// Unreadable text becomes a principal without rights.
    public init(text: String) {
        let parts = text.utf8.split(separator: 0, omittingEmptySubsequences: false).map {
            String(decoding: $0, as: UTF8.self)
        }
        let known = parts.count == 3 ? parts : ["", "", "unknown"]
        self.init(principal: known[2], formerPrincipal: known[1].isEmpty ? nil : known[1], host: known[0])
    }

    /// The records that replace or remove the author of a group.
    public static func records(_ author: DeadLetterAuthor?, group: String) -> [MetadataRecord] {
        let values: [(String, String?)] = [
            ("principal", author?.principal), ("former", author?.formerPrincipal), ("host", author?.host),
        ]
        return values.map {
            .configuration(ConfigRecord(resourceType: resourceType, resourceName: group, name: $0, value: $1))
        }
    }
}

/// Tells the settings that a mirror has given to a share group from those of this cluster's users.
public enum MirroredGroup {
    private static let key = "mirror"

    /// Whether this mirror has copied the settings of the group before.
    public static func isOwned(_ group: String, by mirror: String, in image: MetadataImage) -> Bool {
        image.configurations.foreignValues(ofType: DeadLetterAuthor.resourceType, named: group)[key] == mirror
    }

    /// The record that hands the settings of a group to a mirror.
    public static func record(_ group: String, mirror: String) -> MetadataRecord {
        .configuration(
            ConfigRecord(
                resourceType: DeadLetterAuthor.resourceType, resourceName: group, name: key, value: mirror))
    }
}
