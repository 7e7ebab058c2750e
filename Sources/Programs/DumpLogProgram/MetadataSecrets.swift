import ClusterMetadata
import KafkaProtocol
import RecordFormat

extension MetadataRecord {
    /// Parts of the names of secret broker settings. Kafka also stores those of plug-ins, which no table has.
    private static let secretWords = [
        "password", "secret", "jaas", "keystore.key", "session.token", "headers",
    ]

    /// The record as it may be printed; nil if it has no secret.
    var withoutSecrets: MetadataRecord? {
        switch self {
        case .configuration(var entry) where entry.value != nil:
            let isOfMirror =
                entry.resourceType == MirrorsImage.resourceType
                && entry.name.hasPrefix(MirrorImage.clientPrefix)
            let isOfBroker =
                entry.resourceType == ConfigurationResourceType.broker.rawValue
                && Self.secretWords.contains { entry.name.contains($0) }
            entry.value = "(hidden)"
            return isOfMirror || isOfBroker ? .configuration(entry) : nil
        case .userScramCredential(var credential):
            // They would allow guessing the password without asking a broker.
            (credential.salt, credential.storedKey, credential.serverKey) = ([], [], [])
            return .userScramCredential(credential)
        default: return nil
        }
    }
}

extension Record {
    /// Whether this is a metadata record with a secret. The content decides, because the path of a copied
    /// file does not tell its topic.
    var hasMetadataSecret: Bool {
        guard key == nil, let value else { return false }
        return (try? MetadataRecord(decoding: value.span.bytes))?.withoutSecrets != nil
    }
}
