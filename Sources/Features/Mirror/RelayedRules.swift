public import ClusterMetadata
public import KafkaProtocol
internal import RecordFormat
internal import Security

/// Decides which ACLs that this cluster's mirrors have copied are shown to a mirror of another cluster.
/// If clusters copied each other's copies, a revoked entry would come back from them.
public struct RelayedRules: Sendable {
    /// By `MirrorImage.ruleMark`: whether the denials are withheld too, besides the permissions.
    private var withheld: [UInt64: Bool] = [:]

    /// Nil unless the request comes from a mirror.
    public init?(_ request: DescribeACLsRequest, _ metadata: MetadataImage) {
        guard let names = MirroredTopicsField.text(in: request.unknownTaggedFields) else { return nil }
        let asking = AskingClusterField.text(in: request.unknownTaggedFields)
        // In a chain of mirrors, ACLs travel with their topics.
        let chained = NameSet(
            names.split(separator: ",").compactMap { name in
                metadata.topics.id(named: String(name)).flatMap { metadata.mirrors.topics[$0]?.mirror }
            })
        for mirror in metadata.mirrors.sorted where mirror.phase != .ended && !chained.contains(mirror.name) {
            // A third cluster needs the denials, because they also limit this cluster's own permissions.
            withheld[mirror.ruleMark] = mirror[.sourceClusterID] == asking
        }
    }

    /// Whether the response has this entry.
    public func includes(_ record: AccessControlEntryRecord) -> Bool {
        guard let withholdsDenials = withheld[record.id.high] else { return true }
        return !withholdsDenials && AccessControlEntry(record)?.isDenial == true
    }
}
