// Stored as ConfigRecords with resource type 108, which Kafka does not use, and the group as resource name.
//
//   name         value
//   "principal"  such as User:alice
//   "former"     the former spelling of a certificate's principal, if it has one
//   "host"       the address from which the user has connected

internal import KafkaProtocol

/// The user that has last set the dead letters of a share group. Records are copied with that user's rights.
public struct DeadLetterAuthor: Equatable, Sendable {
    public let principal: String
    public let formerPrincipal: String?
    public let host: String

    private static let resourceType: Int8 = 108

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
